package store

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// The file UNUSED marks a new directory until the node appends the first event that it created
// itself (an urgent record). A directory without that file, such as one written by an earlier
// release, counts as used.

func (s *Store) markUnused() error { return os.WriteFile(s.path(nameUnused), nil, 0o600) }

// markUsed removes the file UNUSED before urgent records are appended. It does nothing after its
// first success.
func (s *Store) markUsed() error {
	if s.used {
		return nil
	}
	switch err := os.Remove(s.path(nameUnused)); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	default:
		if err := syncDirs(s.cfg.Dir); err != nil {
			return err
		}
	}
	s.used = true
	return nil
}

// reportUsed calls Config.Used after urgent records were written. It does nothing after its first call.
// A new log is synced first: if a power loss left it empty, the caller would think that its data is gone.
func (s *Store) reportUsed() {
	if s.usedReported || s.cfg.Used == nil {
		return
	}
	if s.recovered.Empty {
		_ = s.log.flush() // the background sync tries again, and Stats reports the failure
	}
	s.cfg.Used()
	s.usedReported = true
}

// nameUnsynced is a file that exists while the log may have unsynced urgent records. It holds the
// computer's boot ID from the time when they were appended. If the boot ID has changed since, the
// computer has restarted, and the records may be lost.
const nameUnsynced = "UNSYNCED"

// unsure reports whether a power loss may have destroyed urgent records that were waiting for the
// background sync (durability Flush).
func (s *Store) unsure() (bool, error) {
	boot, err := readFile(s.cfg.FS, s.path(nameUnsynced))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read %s: %w", nameUnsynced, err)
	}
	return s.cfg.Boot == "" || !bytes.Equal(boot, []byte(s.cfg.Boot)), nil
}

// markUnsynced writes the file UNSYNCED, or removes it if every Append syncs. It is called before
// urgent records are appended, and does nothing after its first success. Until then, the file still
// describes an earlier run.
func (s *Store) markUnsynced() (err error) {
	if s.marked {
		return nil
	}
	if s.cfg.Durability == Flush {
		err = writeFile(s.cfg.FS, s.path(nameUnsynced), []byte(s.cfg.Boot))
	} else {
		err = s.removeUnsynced()
	}
	s.marked = err == nil
	return err
}

func (s *Store) removeUnsynced() error {
	if err := removeIfThere(s.cfg.FS, s.path(nameUnsynced)); err != nil {
		return err
	}
	return s.cfg.FS.SyncDir(s.cfg.Dir)
}

// nameInode is a file that contains its own inode number and creation time. In a copy of the
// directory they do not match the file. So a node can tell that it was restored from a backup, and
// lacks any records that it appended later. Copying a backup over the original files keeps their
// inode numbers. To detect that too, each run of the node creates the file anew, so that a backup
// from an earlier run holds outdated values.
const nameInode = "PLACE"

// copied reports whether the directory is a copy of the one in which the node last appended urgent
// records, as far as the system can tell.
func (s *Store) copied() bool {
	f, err := os.Open(s.path(nameInode))
	if err != nil {
		return false
	}
	defer f.Close()
	id := inodeID(f)
	stored, err := os.ReadFile(s.path(nameInode))
	return err == nil && id != "" && id != string(stored)
}

// markInode writes the file nameInode (PLACE) before urgent records are appended. It does nothing
// after its first success.
func (s *Store) markInode() error {
	if s.inodeMarked {
		return nil
	}
	err := s.writeInode()
	s.inodeMarked = err == nil
	return err
}

func (s *Store) writeInode() error {
	f, err := os.Create(s.path(nameInode) + ".new")
	if err != nil {
		return err
	}
	_, err = f.WriteString(inodeID(f))
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), s.path(nameInode))
	}
	return err
}

// nameBackupIndex is a file with the index and round of the backup that the directory was restored
// from. It exists until the node has done what a restore leaves to it.
const nameBackupIndex = "BACKUP-INDEX"

// SetBackupIndex records that the store has the state of a backup with that index and round.
func (s *Store) SetBackupIndex(index, round uint64) error {
	return writeFile(s.cfg.FS, s.path(nameBackupIndex), fmt.Appendln(nil, index, round))
}

// BackupIndex returns the arguments of SetBackupIndex, or zeros if there are none.
func (s *Store) BackupIndex() (index, round uint64, err error) {
	return readBackupIndex(s.cfg.FS, s.path(nameBackupIndex))
}

// ReadBackupIndex is BackupIndex for a data directory that is not open, or open in another process.
func ReadBackupIndex(dir string) (index, round uint64, err error) {
	return readBackupIndex(OS(), filepath.Join(dir, nameBackupIndex))
}

func readBackupIndex(files FS, path string) (index, round uint64, err error) {
	text, err := readFile(files, path)
	if err == nil {
		_, err = fmt.Sscan(string(text), &index, &round)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, 0, fmt.Errorf("read %s: %w; remove that file, or restore again", path, err)
	}
	return index, round, nil
}

// RemoveBackupIndex undoes SetBackupIndex. Any goroutine may call it.
func (s *Store) RemoveBackupIndex() error { return removeIfThere(s.cfg.FS, s.path(nameBackupIndex)) }
