package store

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// segmentBytes is the default size at which a segment ends.
	segmentBytes = 64 << 20
	// keptBuffer is the size of the largest write buffer that is reused.
	keptBuffer = 10 << 20
	// defaultFlush is the default interval between syncs.
	defaultFlush = 100 * time.Millisecond
)

// LogConfig configures a log. FS and Dir must be set.
type LogConfig struct {
	FS            FS
	Dir           string        // directory of the segments; created if necessary
	Sync          bool          // sync before Append returns
	KeepBytes     int64         // total size of the old segments that are kept for peers that lag
	FlushInterval time.Duration // interval between syncs; 0: 100 ms
	Replicated    bool          // peers have the data too, so OpenLog may cut a log that is damaged in its middle
	SegmentBytes  int64         // size at which a new segment is started; 0: 64 MiB
	Boot          string        // ID that changes whenever the computer restarts; "": unknown
	// Unsure means that the computer has restarted while the end of the log was not synced, as
	// after a power loss. OpenLog can also detect a restart from the file SYNCED, but that file is
	// first written about a second after the first append.
	Unsure bool
	// Ours reports whether the first record of a segment belongs to this log's cluster. OpenLog
	// removes the first segment for which it returns false, and all later ones. If Ours is nil,
	// every segment belongs.
	Ours func(record []byte) bool
}

// segment is one file of the log.
type segment struct {
	number uint64
	file   File  // nil once the segment is complete and synced; clearing it requires both Log.syncing and Log.mu
	size   int64 // bytes of valid data; written by the appender with Log.mu held
	synced int64 // part of size that is synced; guarded by Log.mu
	named  bool  // the file's directory entry is synced; guarded by Log.mu
	sealed bool  // no more records will be appended; guarded by Log.mu
	failed bool  // a sync failed, so that its data cannot be trusted; guarded by Log.mu
}

// Log is an append-only log of opaque records in numbered files (segments). It also stores each
// checkpoint's base, the consensus snapshot from which the log is replayed. docs/internals/disk.md
// describes the files.
//
// # Concurrency
//
// One goroutine, the appender, calls Append and Rotate. Another, the checkpointer, calls
// SyncThrough, WriteBase, WriteFirstBase and Trim. The method run, which syncs in the background,
// has its own goroutine. Call Replay and Old before all of these. Stats, ReadBase and the methods
// of a Tail may be called from any goroutine.
type Log struct {
	cfg LogConfig

	// The sizes in cfg, or less on a small disk.
	segmentBytes, keepBytes atomic.Int64

	// Used by the appender:
	buf        []byte
	active     *segment // segment to which the next batch is written; nil: a new one must be created
	next       uint64   // number of the next segment
	prior      int64    // valid bytes of the segment before active, or before the next one if active is nil
	checkpoint uint64   // first segment after the checkpoint that was current when the log was opened; 0: none
	dirtyEnd   bool     // a failed write left data that could not be truncated

	dropOld bool // the next Trim removes all segments before the checkpoint; used by the checkpointer

	written pace.Signal // raised when there is unsynced data
	// syncing is a lock, held while files are synced, closed or removed; the appender does not take
	// it. It is a channel because virtual time (testing/synctest) stands still while a goroutine
	// waits for a mutex.
	syncing chan struct{}

	mu           sync.Mutex
	segments     []*segment         // oldest first; guarded by mu
	stats        LogStats           // guarded by mu; the method Stats computes the remaining fields
	tails        map[*Tail]struct{} // readers for which old segments are kept; guarded by mu
	tailBytes    int64              // limit on the bytes of log that are kept for one Tail; guarded by mu
	tailSegments int                // a Tail is dropped if it keeps more segments
	trimmed      uint64             // segment number given to the last Trim; guarded by mu
}

// Record is an immutable record of a log.
type Record interface {
	Append(dst []byte) []byte // appends the record's bytes
	Size() int                // approximate number of bytes
}

// UnsignedRecord is a Record that does not show its cluster (see LogConfig.Ours), because that
// takes time. If it begins a segment, the log writes the result of Signed instead.
type UnsignedRecord interface {
	Record
	Signed() Record
}

// Append writes a batch of records with one write. Each must have 1 byte to 18 MiB. After an error
// none of the batch is in the log, and Append may be called again, with the same batch or another.
// If LogConfig.Sync is set, the batch is synced when Append returns. Append keeps no reference to
// the records.
func (l *Log) Append(records []Record) error {
	if len(records) == 0 {
		return nil
	}
	err := l.append(records)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.stats.Errors++
		if l.stats.FailingSince.IsZero() {
			l.stats.FailingSince = time.Now()
		}
		return fmt.Errorf("append to the log: %w", err)
	}
	l.stats.FailingSince = time.Time{}
	return nil
}

func (l *Log) append(records []Record) error {
	if err := l.ensureSegment(); err != nil {
		return err
	}
	if err := l.encodeBatch(records); err != nil {
		return err
	}
	s := l.active
	if _, err := s.file.WriteAt(l.buf, s.size); err != nil {
		l.truncateFailed()
		return err
	}
	end := s.size + int64(len(l.buf))
	if l.cfg.Sync {
		if err := l.syncActive(end); err != nil {
			return err
		}
	}
	l.mu.Lock()
	s.size = end
	l.mu.Unlock()
	if cap(l.buf) > keptBuffer {
		l.buf = nil
	}
	l.written.Raise()
	return nil
}

// ensureSegment ensures that there is a segment to write to, without remains of a failed write.
func (l *Log) ensureSegment() error {
	if l.dirtyEnd && !l.truncateFailed() {
		l.seal()
	}
	if l.active != nil && l.active.size >= l.segmentBytes.Load() {
		l.seal()
	}
	if l.active == nil {
		return l.beginSegment()
	}
	return nil
}

// truncateFailed cuts off the remains of a failed batch, and reports whether it could.
func (l *Log) truncateFailed() bool {
	l.dirtyEnd = l.active.file.Truncate(l.active.size) != nil
	return !l.dirtyEnd
}

// beginSegment creates the next segment. Its header is written with the first batch.
func (l *Log) beginSegment() error {
	f, err := l.cfg.FS.Open(l.cfg.path(l.next), os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	l.active = &segment{number: l.next, file: f}
	l.next++
	l.mu.Lock()
	l.segments = append(l.segments, l.active)
	l.mu.Unlock()
	return nil
}

// seal ends the active segment. Its valid size will be stored in the next segment's header. If it
// is empty, its number is used again.
func (l *Log) seal() {
	s := l.active
	l.active, l.dirtyEnd = nil, false
	if s.size > 0 {
		l.prior = s.size
		l.mu.Lock()
		s.sealed = true
		l.mu.Unlock()
		return
	}
	l.next = s.number
	l.mu.Lock()
	l.segments = l.segments[:len(l.segments)-1]
	l.mu.Unlock()
	_ = s.file.Close() // it has no valid data
}

// encodeBatch builds the batch in buf, preceded by a header if it is the first of its segment.
func (l *Log) encodeBatch(records []Record) error {
	s := l.active
	size := headerSize
	for _, r := range records {
		size += frameSize + r.Size()
	}
	l.buf = slices.Grow(l.buf[:0], size)
	if s.size == 0 {
		l.buf = appendHeader(l.buf, s.number, l.prior)
	}

	for i, r := range records {
		if unsigned, ok := r.(UnsignedRecord); ok && i == 0 && s.size == 0 {
			r = unsigned.Signed()
		}

		start := len(l.buf)
		l.buf = appendRecord(l.buf, s.number, s.size+int64(start), r)
		if n := len(l.buf) - start - frameSize; n == 0 || n > maxRecord {
			return fmt.Errorf("a record of %d bytes is empty or too large", n)
		}
	}
	return nil
}

// Rotate starts a new segment, if necessary, and returns its number. Everything appended so far
// is in earlier segments. The result is never the segment of the last checkpoint: bases are
// stored by segment number, and that checkpoint's base must not be overwritten before the next
// checkpoint is committed.
func (l *Log) Rotate() (segment uint64, err error) {
	if l.checkpoint > 0 && l.emptySegment() == l.checkpoint {
		if err := l.append(nil); err != nil { // write only a header, so that the segment numbers have no gap
			return 0, fmt.Errorf("begin a segment of the log: %w", err)
		}
	}
	if l.emptySegment() == 0 {
		l.seal()
	}
	return l.emptySegment(), nil
}

// emptySegment returns the number of the segment that the next Append writes to if that segment is
// empty, or else 0.
func (l *Log) emptySegment() uint64 {
	switch {
	case l.active == nil:
		return l.next
	case l.active.size == 0:
		return l.active.number
	}
	return 0
}

// Close syncs and closes the files. No other method may be called afterwards.
func (l *Log) Close() error {
	if l.active != nil {
		l.seal()
	}
	err := l.flush()
	l.recordSynced()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segments {
		if s.file != nil {
			err = errors.Join(err, s.file.Close())
			s.file = nil
		}
	}
	return err
}
