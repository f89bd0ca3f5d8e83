package deploy

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/foxmq/foxmq/internal/util/container"
)

// check judges a copy of the configuration directory that has the change. The node itself would
// reload some files as soon as they are in place.
func (s *session) check(ctx context.Context, c *change) ([]string, error) {
	return s.withStage(c, func(stage string) ([]string, error) { return s.Service.Check(ctx, stage) })
}

// withStage calls use with a copy of the configuration directory that has the change. The texts that
// it returns name the real directory instead.
func (s *session) withStage(c *change, use func(stage string) ([]string, error)) ([]string, error) {
	stage, err := os.MkdirTemp(s.Scratch, "foxmq-deploy-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(stage) //nolint:errcheck // it goes when the machine restarts
	if err := s.stage(stage, c); err != nil {
		return nil, err
	}

	texts, err := use(stage)
	inPlace := func(text string) string { return strings.ReplaceAll(text, stage, s.Dir) }
	if err != nil {
		err = errors.New(inPlace(err.Error()))
	}
	return container.Map(texts, inPlace), err
}

func (s *session) stage(dir string, c *change) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	stage := directory{root, s.dir.owner}
	defer stage.Close() //nolint:errcheck // its files are closed

	contents := c.contents()
	maps.Copy(contents, c.Keys)
	if err := s.stageUnchanged(stage, contents); err != nil {
		return err
	}
	for name, data := range contents {
		if err := s.stageFile(stage, name, data); err != nil {
			return err
		}
	}

	// Only now may the service's user enter.
	return os.Chown(dir, stage.owner.UID, stage.owner.GID)
}

// stageUnchanged copies the files, since the service takes over those that root has put there when it
// starts. What cannot be copied becomes a link, which only the service's user follows.
func (s *session) stageUnchanged(stage directory, changed map[string][]byte) error {
	return fs.WalkDir(s.dir.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		if _, changes := changed[name]; err != nil || changes || name == recordFile || e.Name() == temporaryFile {
			return err
		}
		if e.IsDir() && name != "data" && name != ".git" {
			return stage.makeParents(name + "/")
		}
		if data, err := s.dir.read(name); err == nil {
			return s.stageFile(stage, name, data)
		}

		err = stage.Symlink(filepath.Join(s.Dir, name), name)
		if err == nil && e.IsDir() {
			return fs.SkipDir
		}
		return err
	})
}

// stageFile makes the settings that name the configuration directory name the copy.
func (s *session) stageFile(stage directory, name string, data []byte) error {
	if data == nil {
		return nil
	}
	if strings.HasSuffix(name, ".toml") {
		for _, quote := range []string{`"`, `'`} {
			data = bytes.ReplaceAll(data, []byte(quote+s.Dir+"/"), []byte(quote+stage.Name()+"/"))
		}
	}
	return stage.write(name, data)
}
