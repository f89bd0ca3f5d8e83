package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"

	"go.etcd.io/bbolt"
)

// namePurged is the file that stores the mark (a number that the caller chooses) of the last
// complete Purge. It is in the log's directory, so that it is removed when the data is replaced.
const namePurged = "PURGED"

// ErrBusy means that Purge or Compact has to wait until a checkpoint is no longer being read (View),
// fetched (Import) or verified (Scrub).
var ErrBusy = errors.New("a checkpoint is being read or fetched")

// use keeps Purge and Compact from changing the state file and a fetched checkpoint until done is
// called. Calling done again has no effect.
func (s *Store) use() (done func()) {
	s.inUse.RLock()
	return sync.OnceFunc(s.inUse.RUnlock)
}

// Purged returns the mark of the last complete Purge, or 0.
func (s *Store) Purged() uint64 {
	b, err := readSummed(s.cfg.FS, s.path(nameLog, namePurged))
	if err != nil || len(b) != 8 {
		return 0 // purging again does no harm
	}
	return binary.BigEndian.Uint64(b)
}

// Purge erases the data from before the last checkpoint: older segments and bases, even if a peer
// still reads them through a Tail; deleted records in the free pages of the state file; and any
// abandoned, partly fetched checkpoint. Then it stores mark, a nonzero number by which the caller
// identifies this purge. It must not run during a Commit, nor after a failed one. After an error it
// may be called again.
func (s *Store) Purge(ctx context.Context, mark uint64) error {
	if s.installed.Load() {
		return ErrInstalled
	}

	// Remove the log only once, so that a retry does not close the readers (Tails) that peers
	// opened since.
	if s.logPurged != mark {
		if err := s.log.purge(s.segment.Load()); err != nil {
			return err
		}
		s.logPurged = mark
	}
	if err := s.dropImport(); err != nil {
		return err
	}
	if err := s.state.zeroFreePages(ctx); err != nil {
		return err
	}
	return writeSummed(s.cfg.FS, s.path(nameLog, namePurged), binary.BigEndian.AppendUint64(nil, mark))
}

// purge removes all segments and bases before the given segment.
func (l *Log) purge(segment uint64) error {
	l.dropOld = true
	return errors.Join(l.Trim(segment), l.cfg.FS.SyncDir(l.cfg.Dir))
}

// dropImport removes a partly fetched checkpoint. It fails if any checkpoint is in use, so after
// success nobody reads an old one.
func (s *Store) dropImport() error {
	if !s.inUse.TryLock() {
		return ErrBusy
	}
	defer s.inUse.Unlock()
	if s.installed.Load() {
		return ErrInstalled
	}
	return errors.Join(os.RemoveAll(s.path(nameFetch)), syncDirs(s.cfg.Dir))
}

// zeroFreePages overwrites the pages that the last transaction does not use, since bbolt leaves old
// data in free pages until it reuses them. No older transaction may be open, and no transaction may
// write meanwhile.
func (s *state) zeroFreePages(ctx context.Context) error {
	tx, _, err := s.begin()
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	size := s.db.Info().PageSize
	page, zeros := make([]byte, size), make([]byte, size)
	for id := range int(s.size() / int64(size)) {
		free, err := s.isFree(tx, id)
		at := int64(id) * int64(size)
		if free {
			_, err = s.file.ReadAt(page, at)
		}
		if free && err == nil && !bytes.Equal(page, zeros) {
			_, err = s.file.WriteAt(zeros, at)
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return fmt.Errorf("overwrite free pages: %w", err)
		}
	}
	return s.file.Sync()
}

// isFree reports whether a page is in the free list or after the last page in use, where a failed
// transaction may have left data.
func (s *state) isFree(tx *bbolt.Tx, id int) (free bool, err error) {
	err = s.guard("read", func() error {
		info, err := tx.Page(id)
		free = err == nil && (info == nil || info.Type == "free")
		return err
	})
	return free, err
}

// Aside returns the directories with data that were set aside for an operator. Purge leaves them,
// since they may have the only copy of acknowledged messages.
func (s *Store) Aside() []string {
	found := ListAside(s.cfg.Dir)
	if corrupt := s.path(nameLog, asideDir); exists(corrupt) {
		found = append(found, corrupt)
	}
	return found
}
