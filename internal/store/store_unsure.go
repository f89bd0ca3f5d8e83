package store

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
)

// nameUnsynced is a file that exists while the log may have unsynced urgent records. It holds the ID of the boot during which they
// were appended: after another boot they may be lost.
const nameUnsynced = "UNSYNCED"

// unsure reports whether a power loss may have destroyed urgent records appended with Flush.
func (s *Store) unsure() (bool, error) {
	boot, err := readFile(s.cfg.FS, s.unsyncedPath())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read %s: %w", nameUnsynced, err)
	}
	return s.cfg.Boot == "" || !bytes.Equal(boot, []byte(s.cfg.Boot)), nil
}

func (s *Store) unsyncedPath() string { return filepath.Join(s.cfg.Dir, nameUnsynced) }

// markUnsynced is called before urgent records are appended, and does nothing after its first success. Until then, the
// file still describes an earlier run.
func (s *Store) markUnsynced() (err error) {
	if s.marked {
		return nil
	}
	if s.cfg.Durability == Flush {
		err = writeFile(s.cfg.FS, s.unsyncedPath(), []byte(s.cfg.Boot))
	} else {
		err = s.removeUnsynced()
	}
	s.marked = err == nil
	return err
}

// unmarkUnsynced is called when the log has been synced and closed.
func (s *Store) unmarkUnsynced() error {
	if !s.marked {
		return nil
	}
	return s.removeUnsynced()
}

func (s *Store) removeUnsynced() error {
	if err := removeIfThere(s.cfg.FS, s.unsyncedPath()); err != nil {
		return err
	}
	return s.cfg.FS.SyncDir(s.cfg.Dir)
}
