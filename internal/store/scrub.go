package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// maxCorrupt limits the keys in a ScrubReport.
const maxCorrupt = 1000

// scrubRate is the speed of periodic scrubs, in bytes per second.
const scrubRate = 4 << 20

// ScrubReport is the result of reading all data once.
type ScrubReport struct {
	Started time.Time
	Took    time.Duration
	Records uint64 // records of the state that were read
	Bytes   int64  // bytes of the state and the log that were read
	// Corrupt has the keys of records with a wrong checksum, at most 1,000. A Commit that writes or
	// deletes these records repairs the state, and so does a Commit with Checkpoint.Full.
	Corrupt [][]byte
	// Err describes any other damage, or is nil. It wraps a *CorruptError for a damaged structure
	// of the state file, for a damaged segment of the log, or for a record whose key is unreadable.
	// Only a Commit with Checkpoint.Full repairs such a record.
	Err error
}

// Scrub reads all records and all complete segments of the log, and verifies their checksums. It
// reads at most rate bytes per second; 0 means no limit. If ctx ends, it returns the context's
// error. Data in the operating system's cache is not read from the disk again.
func (s *Store) Scrub(ctx context.Context, rate int64) (ScrubReport, error) {
	sc := &scrub{ctx: ctx, rate: rate, store: s, report: ScrubReport{Started: time.Now()}}
	err := errors.Join(sc.state(s.state), sc.log(s.log, s.segment.Load()))
	sc.report.Took = time.Since(sc.report.Started)
	if sc.report.state(s.state.path) != nil {
		s.damaged.Store(true)
	}
	if err == nil {
		s.mu.Lock()
		s.stats.Scrub = sc.report
		s.stats.Scrubs++
		s.mu.Unlock()
	}
	return sc.report, err
}

// Damaged reports whether a scrub has found the state damaged, and no full checkpoint was
// committed since.
func (s *Store) Damaged() bool { return s.damaged.Load() }

// scrub is a Scrub in progress.
type scrub struct {
	ctx    context.Context
	rate   int64
	store  *Store // nil when Verify reads a directory that no store has open
	report ScrubReport
}

// state reads the state in chunks. Each chunk has its own transaction, since an open transaction
// keeps commits from reusing pages.
func (sc *scrub) state(s *state) error {
	var last []byte
	for {
		read, err := sc.chunk(s, &last)
		if err != nil || read == 0 {
			return err
		}
		if err := sc.pause(read); err != nil {
			return err
		}
	}
}

// chunk reads the records after the key *last, advances *last, and returns the number of bytes
// read. It adds any damage to the report.
func (sc *scrub) chunk(s *state, last *[]byte) (read int, err error) {
	if sc.store != nil {
		defer sc.store.use()()
	}
	tx, _, err := s.begin()
	if err != nil {
		return 0, sc.damage(err)
	}
	defer func() { _ = tx.Rollback() }()
	c := &reader{state: s, tx: tx, last: *last}
	if err := c.next(); err != nil {
		return 0, sc.damage(err)
	}
	for _, rec := range c.records {
		sc.record(s, rec)
	}
	*last = bytes.Clone(c.last)
	return len(c.buf), nil
}

// log reads the base of the last checkpoint and the complete segments.
func (sc *scrub) log(l *Log, checkpoint uint64) error {
	if checkpoint > 0 {
		base, err := l.ReadBase(checkpoint)
		if err := sc.fileDone(len(base), err); err != nil {
			return err
		}
	}
	for _, s := range l.sealedSegments() {
		read := 0
		err := l.readSegment(&s, func(record []byte) (err error) {
			read += len(record)
			if read >= chunkBytes {
				err, read = sc.pause(read), 0
			}
			return err
		})
		if err := sc.fileDone(read, err); err != nil {
			return err
		}
	}
	return nil
}

// fileDone handles the result of reading a file of the log. A file that was removed meanwhile is
// not an error.
func (sc *scrub) fileDone(rest int, err error) error {
	if !errors.Is(err, fs.ErrNotExist) && sc.damage(err) != nil {
		return err
	}
	return sc.pause(rest)
}

// sealedSegments returns copies of the complete segments.
func (l *Log) sealedSegments() (all []segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segments {
		if s.sealed {
			all = append(all, *s)
		}
	}
	return all
}

func (sc *scrub) record(s *state, rec record) {
	sc.report.Records++
	switch {
	case rec.ok:
	case rec.key == nil:
		sc.report.Err = errors.Join(sc.report.Err, s.corruptRecord(rec))
	case len(sc.report.Corrupt) < maxCorrupt:
		sc.report.Corrupt = append(sc.report.Corrupt, bytes.Clone(rec.key))
	}
}

// damage adds a *CorruptError to the report and returns nil. It returns any other error unchanged.
func (sc *scrub) damage(err error) error {
	if !isCorrupt(err) {
		return err
	}
	sc.report.Err = errors.Join(sc.report.Err, err)
	return nil
}

// pause waits as long as reading the given number of bytes takes at the scrub's rate.
func (sc *scrub) pause(read int) error {
	sc.report.Bytes += int64(read)
	if sc.rate > 0 {
		pace.Sleep(sc.ctx, time.Duration(float64(read)/float64(sc.rate)*float64(time.Second)))
	}
	return sc.ctx.Err()
}

// scrubPeriodically scrubs until the context ends, which is not an error. With StopOnDamage it
// returns an error when the state is damaged. A damaged log is only reported, since the next
// checkpoint makes that part of the log unnecessary.
func (s *Store) scrubPeriodically(ctx context.Context) error {
	for pace.Sleep(ctx, s.cfg.ScrubInterval) {
		report, err := s.Scrub(ctx, scrubRate)
		if ctx.Err() != nil {
			return nil
		}
		if err == nil && report.Err == nil && len(report.Corrupt) == 0 {
			continue
		}
		s.cfg.Logger.Error("scrub found damaged data", zap.Error(errors.Join(err, report.Err)),
			zap.Int("corrupt_records", len(report.Corrupt)))
		if damage := report.state(s.state.path); damage != nil && s.cfg.StopOnDamage {
			return fmt.Errorf("scrub: %w", damage)
		}
	}
	return nil
}

// state returns the damage of the state file, or nil.
func (r *ScrubReport) state(path string) *CorruptError {
	if len(r.Corrupt) > 0 {
		return &CorruptError{
			Path: path,
			What: fmt.Sprintf("%d records are damaged; the first has key %q", len(r.Corrupt), brief(r.Corrupt[0])),
		}
	}
	if damage, ok := errors.AsType[*CorruptError](r.Err); ok && damage.Path == path {
		return damage // the state is scrubbed first, so its error would be the first
	}
	return nil
}
