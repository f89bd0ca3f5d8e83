package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
)

// ReadNotes returns what SetNotes last wrote into a data directory, or nil. A store may have the directory open.
func ReadNotes(dir string) ([]byte, error) {
	path := filepath.Join(dir, nameNotes)
	notes, err := readSummed(OS(), path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		// This is not a *CorruptError, because the node would then set the directory aside and start without its notes.
		return nil, fmt.Errorf("%s; move %s away, and this node fetches its state from the others", err.Error(), dir)
	}
	return notes, nil
}

// SetNotes replaces and syncs the notes: opaque bytes that outlive checkpoints and installs. It also resets Recovered.Copied for the
// next Open, so the notes must record whether the directory is a copy. It is called by one goroutine at a time.
func (s *Store) SetNotes(notes []byte) error {
	err := writeSummed(OS(), filepath.Join(s.cfg.Dir, nameNotes), notes)
	if err == nil && s.recovered.Copied {
		err = s.writeInode()
	}
	if err != nil {
		return fmt.Errorf("set notes: %w", err)
	}
	return nil
}
