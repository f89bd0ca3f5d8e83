package store

import (
	"os"
	"path/filepath"

	"go.uber.org/zap"
)

// logHasAll reports whether the log has everything that was ever appended, so that the state can be rebuilt from it.
// That is so until old segments are removed.
func (s *Store) logHasAll() bool {
	dir := filepath.Join(s.cfg.Dir, nameLog)
	all, err := inspectAll(s.cfg.FS, dir)
	if err != nil || len(all) == 0 || all[0].number != firstSegment || all[0].records == 0 || s.cfg.First == nil {
		return false
	}
	if lost, err := recordsFollow(s.cfg.FS, dir, all[firstFlawed(all):]); err != nil || lost {
		return false
	}
	record, err := firstRecord(s.cfg.FS, dir, firstSegment)
	return err == nil && s.cfg.First(record)
}

// replaceState replaces a damaged state by an empty one, and moves the old file to the log's asideDir.
func (s *Store) replaceState(damage error) (*state, error) {
	path, aside := filepath.Join(s.cfg.Dir, nameState), filepath.Join(s.cfg.Dir, nameLog, asideDir)
	if exists(path) {
		if err := os.MkdirAll(aside, 0o700); err != nil {
			return nil, err
		}
		if err := os.Rename(path, filepath.Join(aside, nameState)); err != nil {
			return nil, err
		}
	}
	s.cfg.Logger.Warn("state on disk is damaged; rebuilding it from the log, which is complete",
		zap.Error(damage), zap.String("kept_in", aside))
	return createState(path)
}
