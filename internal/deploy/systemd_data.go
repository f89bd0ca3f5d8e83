package deploy

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// packagedData is the unit's StateDirectory.
const packagedData = "/var/lib/foxmq"

// IgnoreDataFlag makes foxmq restore replace the data of any cluster or node.
const IgnoreDataFlag = "ignore-data"

// NoData returns a data directory that does not exist, but is on the same disk as one that does.
func NoData(dataDir string) string { return filepath.Join(dataDir, "no-data") }

// DataDir implements Data.
func (s *systemd) DataDir() string {
	if filepath.IsAbs(s.dataDir) {
		return filepath.Clean(s.dataDir)
	}
	return filepath.Join(s.workingDir, s.dataDir)
}

// MakeDataDir implements Data. Root makes only the directory that systemd would make at the next start.
func (s *systemd) MakeDataDir(ctx context.Context) error {
	if s.DataDir() == packagedData {
		return errors.Join(os.MkdirAll(packagedData, 0o700), os.Chown(packagedData, s.owner.UID, s.owner.GID))
	}

	cmd := exec.CommandContext(ctx, "mkdir", "-p", "-m", "700", s.DataDir())
	runAs(cmd, s.owner, s.groups)
	_, err := runProgram(cmd)
	return err
}

// CheckWithoutData implements Data.
func (s *systemd) CheckWithoutData(ctx context.Context, dir string) ([]string, error) {
	if s.movesData(dir) {
		return nil, hint.With(errors.New("the site's data-dir is not the host's, so the node would start empty"),
			"give both the same data-dir, or name it in the ExecStart of %s", unitName)
	}

	args := slices.Concat([]string{"check"}, relocate(s.args, dir), []string{"--data-dir", NoData(s.DataDir())})
	said, err := runProgram(s.asService(ctx, s.program, dir, args...))
	if err != nil {
		return nil, errors.New("foxmq check refuses the new files:" + quoteLog(err.Error()))
	}
	return warningsIn(said), nil
}

// movesData reports whether the settings in a copy of the configuration change the data directory.
func (s *systemd) movesData(dir string) bool {
	if _, found := s.flag("data-dir"); found || s.getenv(config.Variable("data-dir")) != "" {
		return false
	}

	staged, _ := entriesOf(readWithin(dir, config.SettingsFile))["data-dir"].(string)
	staged = config.ExpandDir(filepath.Join(dir, config.SettingsFile), staged)
	return strings.Replace(staged, dir, packagedDir, 1) != s.dataDir
}

// CheckBackup implements Data.
func (s *systemd) CheckBackup(ctx context.Context, backup io.Reader) error {
	cmd := s.asService(ctx, s.program, packagedDir, "restore", "--check", "-")
	cmd.Stdin = backup
	if _, err := runProgram(cmd); err != nil {
		return errors.New("its foxmq refuses the backup:" + quoteLog(err.Error()))
	}
	return nil
}

// Restore implements Data.
func (s *systemd) Restore(ctx context.Context, backup io.Reader, dir string, as RestoreOptions) (string, error) {
	cmd := s.asService(ctx, s.program, dir, "restore", "-", dir, "--data-dir", s.DataDir(), "--"+IgnoreDataFlag)
	cmd.Stdin = backup
	if as.NewCluster {
		cmd.Args = append(cmd.Args, "--new-cluster")
	}
	if as.OldRights {
		cmd.Args = append(cmd.Args, "--allow-old-rights")
	}

	// Of the flags of foxmq run, the command takes only these.
	for _, name := range []string{"secret-key", "secret-key-file", "max-memory"} {
		if value, found := s.flag(name); found {
			cmd.Env = append(cmd.Env, relocate([]string{config.Variable(name) + "=" + value}, dir)...)
		}
	}

	said, err := runProgram(cmd)
	if err != nil {
		return "", errors.New("foxmq restore has failed:" + quoteLog(err.Error()))
	}
	return said, nil
}
