package store

import (
	"errors"
	"os"
	"path/filepath"
)

// nameInode is a file that contains its own inode number and creation time. In a copy of the directory the content does not match, so
// a node restored from a backup knows that it may have appended more since. The file is rewritten after every start, so that a backup
// copied over the original files does not match either.
const nameInode = "PLACE"

func (s *Store) inodePath() string { return filepath.Join(s.cfg.Dir, nameInode) }

// copied reports whether the directory is a copy of the one in which the node last appended urgent records, as far as the system can
// tell.
func (s *Store) copied() bool {
	f, err := os.Open(s.inodePath())
	if err != nil {
		return false
	}
	defer f.Close()
	id := inodeID(f)
	stored, err := os.ReadFile(s.inodePath())
	return err == nil && id != "" && id != string(stored)
}

// markInode is called before urgent records are appended, and does nothing after its first success.
func (s *Store) markInode() error {
	if s.inodeMarked {
		return nil
	}
	err := s.writeInode()
	s.inodeMarked = err == nil
	return err
}

func (s *Store) writeInode() error {
	f, err := os.Create(s.inodePath() + ".new")
	if err != nil {
		return err
	}
	_, err = f.WriteString(inodeID(f))
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), s.inodePath())
	}
	return err
}
