package store

import (
	"errors"
	"io"
	"io/fs"
	"slices"
)

// ErrTailDropped means that the log after a checkpoint is no longer kept.
var ErrTailDropped = errors.New("the log after this checkpoint is no longer kept")

// maxTailBytes limits the log that is kept for a Tail. That log may also take at most half of the
// free disk space.
const maxTailBytes = 2 << 30

// maxTailSegments limits that log too. A segment may begin each second, and a thin link
// needs hours.
const maxTailSegments = 8 * maxKept

// Tail lets a peer read a checkpoint's base and all later segments, and keeps these files even when
// newer checkpoints exist. They stay until Close, unless they exceed maxTailBytes or
// maxTailSegments. It is safe for concurrent use.
type Tail struct {
	log     *Log
	segment uint64
}

// Tail returns a Tail for the View's checkpoint. The caller must close it before the Store.
// The error is ErrTailDropped if later checkpoints have already removed some of the log after
// that checkpoint.
func (v *View) Tail() (*Tail, error) { return v.log.keep(v.segment) }

func (l *Log) keep(segment uint64) (*Tail, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if segment < l.trimmed {
		return nil, ErrTailDropped
	}
	t := &Tail{log: l, segment: segment}
	l.tails[t] = struct{}{}
	return t, nil
}

// OldTail returns a Tail without a base that begins before the View's checkpoint, and the bytes up
// to that checkpoint. It looks for the newest segment whose first record is old enough, and begins
// one segment earlier, since records are only roughly in order. The error is ErrTailDropped if the
// log does not go back that far.
func (v *View) OldTail(oldEnough func(record []byte) bool) (t *Tail, bytes int64, err error) {
	l := v.log
	found := false
	for _, s := range slices.Backward(l.extents(v.segment)) {
		if found {
			t = &Tail{log: l, segment: s.number}
			break
		}

		bytes += s.size
		_, err := l.walk(s.number, headerSize, s.size, func(record []byte) error {
			found = oldEnough(record)
			return io.EOF
		})
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, 0, err
		}
	}

	// Trim must not be removing segments that it has chosen without knowing of this Tail.
	l.syncing <- struct{}{}
	defer func() { <-l.syncing }()
	l.mu.Lock()
	defer l.mu.Unlock()
	if t == nil || len(l.segments) == 0 || t.segment < l.segments[0].number {
		return nil, 0, ErrTailDropped
	}
	l.tails[t] = struct{}{}
	return t, bytes, nil
}

// extents returns the numbers and sizes of the segments before the given one, except empty ones.
func (l *Log) extents(before uint64) (list []segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segments {
		if s.number < before && s.size > 0 {
			list = append(list, segment{number: s.number, size: s.size})
		}
	}
	return list
}

// Close releases the Tail's segments. The next checkpoint removes them unless they are needed for
// another reason.
func (t *Tail) Close() {
	t.log.mu.Lock()
	defer t.log.mu.Unlock()
	delete(t.log.tails, t)
}

// Base returns the base of the checkpoint.
func (t *Tail) Base() ([]byte, error) {
	base, err := t.log.ReadBase(t.segment)
	return base, t.explain(err)
}

// Records calls f with every record after the checkpoint, oldest first, including those that are
// appended meanwhile, up to the end of the log. A record is valid until f returns; an error of f is
// returned. It may run during Append. The error is ErrTailDropped if the log is removed meanwhile.
func (t *Tail) Records(f func(record []byte) error) error {
	number, at := t.segment, int64(headerSize)
	for {
		end, more, err := t.extent(number)
		switch {
		case err != nil:
			return err
		case at < end:
			at, err = t.log.walk(number, at, end, f)
			if err != nil {
				return t.explain(err)
			}
		case more:
			number, at = number+1, headerSize
		default:
			return nil
		}
	}
}

// extent returns the number of valid bytes in a segment, and whether another segment follows.
func (t *Tail) extent(number uint64) (end int64, more bool, err error) {
	l := t.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, kept := l.tails[t]; !kept {
		return 0, false, ErrTailDropped
	}
	for _, s := range l.segments {
		switch s.number {
		case number:
			end = s.size
		case number + 1:
			more = s.size > 0
		}
	}
	return end, more, nil
}

// explain turns the error about a missing file into ErrTailDropped.
func (t *Tail) explain(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return ErrTailDropped
	}
	return err
}

func (l *Log) limitTails(bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tailBytes = bytes
}

// oldestTail returns the oldest segment that a Tail needs, or the given segment if that is older.
// The caller holds mu.
func (l *Log) oldestTail(before uint64) uint64 {
	for t := range l.tails {
		before = min(before, t.segment)
	}
	return before
}

// isKept reports whether a tail needs the base of a segment.
func (l *Log) isKept(segment uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for t := range l.tails {
		if t.segment == segment {
			return true
		}
	}
	return false
}

// since returns the size of the log from a segment on. The caller holds mu.
func (l *Log) since(segment uint64) (bytes int64, segments int) {
	for _, s := range l.segments {
		if s.number >= segment {
			bytes += s.size
			segments++
		}
	}
	return bytes, segments
}
