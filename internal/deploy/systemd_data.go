package deploy

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/foxmq/foxmq/internal/config"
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
func (s *systemd) CheckWithoutData(ctx context.Context, dir string) error {
	args := slices.Concat([]string{"check"}, relocate(s.args, dir), []string{"--data-dir", NoData(s.DataDir())})
	if _, err := runProgram(s.asService(ctx, dir, args...)); err != nil {
		return errors.New("foxmq check refuses the new files:" + quoteLog(err.Error()))
	}
	return nil
}

// CheckBackup implements Data.
func (s *systemd) CheckBackup(ctx context.Context, backup io.Reader) error {
	cmd := s.asService(ctx, packagedDir, "restore", "--check", "-")
	cmd.Stdin = backup
	if _, err := runProgram(cmd); err != nil {
		return errors.New("its foxmq refuses the backup:" + quoteLog(err.Error()))
	}
	return nil
}

// Restore implements Data.
func (s *systemd) Restore(ctx context.Context, backup io.Reader, dir string, as RestoreOptions) (string, error) {
	cmd := s.asService(ctx, dir, "restore", "-", dir, "--data-dir", s.DataDir(), "--"+IgnoreDataFlag)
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

// asService returns a command of the node's program, with the service's user and variables. These name
// dir as the configuration directory.
func (s *systemd) asService(ctx context.Context, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.program, args...)
	cmd.Env = relocate(s.env, dir)
	cmd.Dir = s.workingDir
	runAs(cmd, s.owner, s.groups)
	return cmd
}
