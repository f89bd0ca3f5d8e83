package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/files"
)

// fullBelow is the free space below which a disk counts as full, even if no write has failed yet.
const fullBelow = 1 << 20

// IsFull reports whether an error says that there is no space on the disk.
func IsFull(err error) bool { return files.IsFull(err) }

// Full reports whether the disk has been full since the last MakeRoom. It does not block.
func (s *Store) Full() bool { return s.usage.full.Load() }

// noteFull also enforces the budget, or clients would fill the room that MakeRoom gains.
func (s *Store) noteFull() {
	s.usage.full.Store(true)
	s.usage.enforced.Store(true)
}

// MakeRoom removes what failed commits and abandoned fetches have left. With oldLog, it also removes
// the log before the last checkpoint, even if peers read it. Unlike Purge, it is safe after a failed
// Commit. It must not run during one.
func (s *Store) MakeRoom(oldLog bool) {
	if s.installed.Load() {
		return
	}
	s.usage.full.Store(false)
	before := s.Free()

	err := s.dropUncommitted()
	if oldLog {
		err = errors.Join(err, s.log.purge(s.segment.Load()))
	}
	if exists(s.path(nameFetch)) {
		_ = s.dropImport() // it stays while it is in use
	}

	if freed := s.Free() - before; freed >= fullBelow {
		s.cfg.Logger.Warn("disk is full; removed old log and unfinished checkpoints",
			zap.Int64("freed_bytes", freed), zap.Error(err))
	}
}

// dropUncommitted removes the bases and the pages of checkpoints that were not committed.
func (s *Store) dropUncommitted() error {
	tx, h, err := s.state.begin()
	if err != nil {
		return err
	}
	extent := tx.Size()
	_ = tx.Rollback() // ends the read transaction; cannot fail
	if h.Segment != s.segment.Load() {
		return nil // a commit failed in its last step, so a crash may leave either checkpoint
	}

	dir := s.path(nameLog)
	bases, err := listNumbered(s.cfg.FS, dir, baseSuffix)
	for _, number := range bases {
		if number > h.Segment {
			err = errors.Join(err, removeIfThere(s.cfg.FS, filepath.Join(dir, baseName(number))))
		}
	}
	if s.state.size() > extent {
		err = errors.Join(err, s.state.file.Truncate(extent))
	}
	return err
}

// checkRoom keeps a commit that lacked space from being repeated while it cannot fit. Each attempt
// would fill the disk, and so stop the log.
func (s *Store) checkRoom(records, base int) error {
	if !s.commitLackedSpace {
		return nil
	}

	reusable := max(allocated(s.state.path)-s.state.used.Load(), 0)
	needed := max(int64(records)-reusable, 0) + int64(base)
	if free := s.Free(); free >= 0 && free < needed {
		return fmt.Errorf("it needs %d bytes, and %d are free: %w", needed, free, syscall.ENOSPC)
	}
	return nil
}
