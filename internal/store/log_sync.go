package store

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// LogStats describes a log.
type LogStats struct {
	Bytes        int64         // size of all segments
	Segments     int           // number of segments
	Tail         int64         // part of Bytes that is kept for readers of the log after a checkpoint (see Tail)
	Segment      uint64        // number of the newest segment; 0: none
	Unsynced     int64         // bytes that a power loss could destroy
	LastSync     time.Duration // duration of the last sync
	Errors       uint64        // failed appends and syncs since the log was opened
	FailingSince time.Time     // when Append began to fail; zero: the last Append succeeded

	// A sync failed, so data may be missing on disk; cleared once a checkpoint covers that segment.
	Unsafe bool
}

// Stats describes the log.
func (l *Log) Stats() LogStats {
	l.mu.Lock()
	defer l.mu.Unlock()
	st := l.stats
	if first := l.oldestTail(math.MaxUint64); first < math.MaxUint64 {
		st.Tail, _ = l.since(first)
	}
	for _, s := range l.segments {
		st.Bytes += s.size
		st.Unsynced += s.size - s.synced
		st.Unsafe = st.Unsafe || s.failed
		if s.size > 0 {
			st.Segments++
			st.Segment = s.number
		}
	}
	return st
}

// syncActive syncs the segment being written, up to the offset end; the new data becomes valid only
// afterwards. After a failure the segment is not used any more: the kernel may have dropped data,
// and a later sync would not report it.
func (l *Log) syncActive(end int64) error {
	s := l.active
	start := time.Now()
	err := s.file.Sync()
	took := time.Since(start)
	if err == nil && !s.named {
		err = l.cfg.FS.SyncDir(l.cfg.Dir)
	}
	if err != nil {
		l.seal()
		return fmt.Errorf("sync: %w", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.synced, s.named = end, true
	l.stats.LastSync = took
	return nil
}

// run syncs new data every FlushInterval until ctx ends. Failures are retried, and reported
// by Stats.
func (l *Log) run(ctx context.Context) error {
	var record <-chan time.Time // fires when it is time to write down how far the log is synced; nil: nothing to write
	for {
		select {
		case <-ctx.Done():
			_ = l.flush() // reported by Stats
			return nil
		case <-record:
			l.recordSynced()
			record = nil
			continue
		case <-l.written:
		}
		pace.Sleep(ctx, l.cfg.FlushInterval)
		if l.flush() != nil {
			l.written.Raise()
		} else if !l.cfg.Replicated && record == nil {
			record = time.After(max(recordEvery, recordAfterSyncs*l.cfg.FlushInterval))
		}
	}
}

// flush syncs all data.
func (l *Log) flush() error { return l.SyncThrough(math.MaxUint64) }

// SyncThrough syncs all segments with a number below the given one. It may run during Append.
func (l *Log) SyncThrough(segment uint64) (err error) {
	defer annotate(&err, "sync the log")
	l.syncing <- struct{}{}
	defer func() { <-l.syncing }()
	open, unnamed := l.unsynced(segment)
	for _, w := range open {
		err = errors.Join(err, l.sync(w))
	}
	if len(unnamed) > 0 {
		err = errors.Join(err, l.syncNames(unnamed))
	}
	return err
}

// syncJob is a segment to be synced, with a copy of its state from before the sync.
type syncJob struct {
	live *segment
	segment
}

// unsynced examines the segments before the given one. It returns as open the segments that
// have unsynced data or a file to close, and as unnamed the segments whose directory entries
// are not synced.
func (l *Log) unsynced(before uint64) (open []syncJob, unnamed []*segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segments {
		if s.number >= before || s.size == 0 {
			continue
		}
		if s.file != nil && (s.synced < s.size || s.sealed) {
			open = append(open, syncJob{s, *s})
		}
		if !s.named {
			unnamed = append(unnamed, s)
		}
	}
	return open, unnamed
}

// sync syncs a segment without holding mu, and closes its file if it is complete.
func (l *Log) sync(w syncJob) error {
	start := time.Now()
	if w.synced < w.size {
		if err := w.file.Sync(); err != nil {
			l.markFailed(w.live)
			return fmt.Errorf("%s: %w", segmentName(w.number), err)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.synced < w.size {
		w.live.synced = max(w.live.synced, w.size)
		l.stats.LastSync = time.Since(start)
	}
	if w.sealed {
		w.live.file = nil
		return w.file.Close()
	}
	return nil
}

// syncNames syncs the directory entries of these segments.
func (l *Log) syncNames(unnamed []*segment) error {
	if err := l.cfg.FS.SyncDir(l.cfg.Dir); err != nil {
		l.markFailed(unnamed...)
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range unnamed {
		s.named = true
	}
	return nil
}

// markFailed marks segments that could not be synced. A later successful sync does not remove
// the mark.
func (l *Log) markFailed(segments ...*segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stats.Errors++
	for _, s := range segments {
		s.failed = true
	}
}
