package removed

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// File is the file in the data directory that has the node's own marks.
const File = "user-rules.json"

func path(dataDir string) string { return filepath.Join(dataDir, File) }

// read returns the marks of a data directory, or nil if it has no File.
func read(dataDir string) (map[string]*mark, error) {
	var stored map[string]*mark
	data, err := os.ReadFile(path(dataDir))
	if err == nil {
		stored, err = parse(data)
	}
	if files.UnlessMissing(err) != nil {
		return nil, hint.With(fmt.Errorf("read the rules of removed users in %s: %w", path(dataDir), err),
			"delete the file; the node then has the rules that the cluster keeps")
	}
	return stored, nil
}

func parse(data []byte) (map[string]*mark, error) {
	all := map[string]*mark{}
	err := json.Unmarshal(data, &all)
	maps.DeleteFunc(all, func(_ string, m *mark) bool { return m == nil })
	return all, err
}

// partial is the suffix of an empty file beside the File, which exists until the members have answered.
const partial = ".partial"

func markPartial(dataDir string) error {
	return files.Write(files.File{Path: path(dataDir) + partial, Mode: 0o600})
}

// Save writes the own marks to the File, and reports whether that has them.
func (u *Users) Save() bool {
	u.changing.Lock()
	defer u.changing.Unlock()

	var err error
	informed := u.informed.Err() != nil // first, since the answers are in own by then
	own := u.own.Load()
	if !informed && len(own.byName) > 0 {
		err = markPartial(u.config.DataDir)
	}
	if own != u.saved {
		err = cmp.Or(err, write(u.config.DataDir, own.byName))
	}
	if err != nil {
		u.config.Log.Error("rules of users cannot be saved; a removed user may gain rights at the next start",
			zap.Error(err), zap.String("hint", "free some disk space before you stop the node; it keeps trying"))
		return false
	}

	u.saved = own
	return !informed || files.UnlessMissing(os.Remove(path(u.config.DataDir)+partial)) == nil
}

// write writes the File, if that differs.
func write(dataDir string, all map[string]*mark) error {
	old, _ := os.ReadFile(path(dataDir)) // a file that cannot be read is replaced
	data, err := json.Marshal(all)
	if err != nil || bytes.Equal(data, old) || len(all) == 0 && len(old) == 0 {
		return err
	}
	return files.Write(files.File{Path: path(dataDir), Data: data, Mode: 0o600})
}

// Names returns the removed users in the File of a data directory, in no particular order.
func Names(dataDir string) ([]string, error) {
	stored, err := read(dataDir)
	return slices.DeleteFunc(slices.Collect(maps.Keys(stored)), func(n string) bool { return !stored[n].Removed }), err
}

// Copy gives a new data directory the marks of an old one, and its wait for the members' answers.
func Copy(from, to string) error {
	data, err := os.ReadFile(path(from))
	if err != nil {
		return files.UnlessMissing(err)
	}

	if _, err := os.Stat(path(from) + partial); err == nil {
		if err := cmp.Or(os.MkdirAll(to, 0o700), markPartial(to)); err != nil {
			return err
		}
	}
	return Restore(to, data)
}

// Restore adds the marks of a saved File to those of a data directory. The directory's own come first,
// since they are newer.
func Restore(dataDir string, saved []byte) error {
	if len(saved) == 0 {
		return nil
	}
	merged, err := parse(saved)
	if err != nil || merged == nil {
		return errors.New("the saved rules of removed users are damaged")
	}

	stored, err := read(dataDir)
	if err := cmp.Or(err, os.MkdirAll(dataDir, 0o700)); err != nil {
		return err
	}
	maps.Copy(merged, stored)
	return write(dataDir, merged)
}
