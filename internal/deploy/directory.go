package deploy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// temporaryFile has new content until it is renamed. The next write replaces one that a crash has left.
const temporaryFile = ".deploying"

// Owner is a user and a group.
type Owner struct{ UID, GID int }

// directory is one that the service's user may change while root works in it. No link leads out of it.
type directory struct {
	*os.Root
	owner Owner
}

// read returns the content of a regular file, or nil if there is no file.
func (d directory) read(name string) ([]byte, error) {
	full := filepath.Join(d.Name(), name)
	irregular := hint.With(fmt.Errorf("%s is a link, or no regular file", full), "move it away on the host")
	if info, err := d.Lstat(name); err != nil {
		return nil, d.describe(files.UnlessMissing(err))
	} else if !info.Mode().IsRegular() {
		return nil, irregular
	}

	f, err := d.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a pipe
	if err != nil {
		return nil, d.describe(err)
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, irregular
	}

	data, err := files.UsersLimit.ReadAll(full, f)
	return append([]byte{}, data...), err
}

// readWithin returns a file in a directory of the service's user, or nil if it cannot be read.
func readWithin(dir, name string) []byte {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil
	}
	defer root.Close() //nolint:errcheck // only read
	data, _ := directory{Root: root}.read(name)
	return data
}

// digest returns "" for a missing file.
func (d directory) digest(name string) (string, error) {
	data, err := d.read(name)
	if data == nil {
		return "", err
	}
	return setup.Digest(data), err
}

// write replaces a file atomically and durably. It removes the file if data is nil.
func (d directory) write(name string, data []byte) error {
	parent := path.Dir(name)
	var err error
	if data == nil {
		err = files.UnlessMissing(d.Remove(name))
	} else {
		err = d.replace(name, data)
	}
	if err != nil {
		return d.describe(err)
	}

	if f, err := d.OpenFile(parent, os.O_RDONLY|syscall.O_NONBLOCK, 0); err == nil {
		_ = f.Sync() // not all file systems can
		_ = f.Close()
	}
	return nil
}

func (d directory) replace(name string, data []byte) error {
	if err := d.makeParents(name); err != nil {
		return err
	}
	temp := path.Join(path.Dir(name), temporaryFile)
	_ = d.Remove(temp) // there is seldom one
	f, err := d.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	_, err = f.Write(data)
	if name == setup.CAFile || name == config.AddressBookFile {
		err = errors.Join(err, f.Chmod(0o644))
	}
	if err := errors.Join(err, f.Chown(d.owner.UID, d.owner.GID), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, d.Remove(temp))
	}
	return d.Rename(temp, name)
}

func (d directory) makeParents(name string) error {
	parts := strings.Split(name, "/")
	for i := 1; i < len(parts); i++ {
		parent := path.Join(parts[:i]...)
		if err := d.Mkdir(parent, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := d.Lchown(parent, d.owner.UID, d.owner.GID); err != nil {
			return err
		}
	}
	return nil
}

func (d directory) describe(err error) error {
	if err != nil {
		err = fmt.Errorf("%s: %w", d.Name(), err)
	}
	return hint.On(err, syscall.ENOSPC, "make room on that disk, and try again")
}
