package sim

import (
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// expected tracks which events a log must contain when it is opened: all that were appended since
// the start, without a gap, at least up to the last one that no fault can have removed.
type expected struct {
	written []event.ID // events that must be in the log, except for those in removed segments

	// Events after those in written that may or may not be in the log; any prefix of them
	// is allowed.
	begun []event.ID

	safe     int    // how many entries of written survive a power failure
	kept     uint64 // number of the first segment that was not removed; 0: unknown
	doubtful bool   // a sync has failed, so later syncs prove nothing
}

// done records that the events in begun have been appended.
func (l *expected) done(synced bool) {
	l.written = append(l.written, l.begun...)
	l.begun = l.begun[:0]
	if synced {
		l.safe = len(l.written)
	}
}

// flushed records the result of a sync.
func (l *expected) flushed(err error) {
	l.doubtful = l.doubtful || err != nil
	if !l.doubtful {
		l.safe = len(l.written)
	}
}

func (l *expected) powerLost() { l.unsure(l.safe) }

// corrupted records that any byte may have been corrupted, so that the entries of written from the
// given index on may be lost.
func (l *expected) corrupted(from int) {
	l.unsure(from)
	l.kept = 0
}

// unsure moves the records from the given index on out of l.written into l.begun, because they may
// have been lost.
func (l *expected) unsure(from int) {
	l.begun = slices.Concat(l.written[from:], l.begun)
	l.written = l.written[:from]
}

// reopened checks the events found in a log that was opened, and expects those from now on. The
// argument from is the index in written at which the checkpoint's segment starts, and oldest is the
// number of the log's oldest segment.
func (l *expected) reopened(f *diskEvents, from int, oldest uint64) error {
	wanted := slices.Concat(l.written[from:], l.begun)
	older := l.written[:from]
	switch {
	case len(f.tail) < len(l.written)-from:
		return fmt.Errorf("%d events were written since the checkpoint, but the log has only %d",
			len(l.written)-from, len(f.tail))
	case len(f.tail) > len(wanted) || !slices.EqualFunc(f.tail, wanted[:len(f.tail)], isEvent):
		return fmt.Errorf("the %d events after the checkpoint are not a prefix of the %d written",
			len(f.tail), len(wanted))
	case len(f.older) > len(older) || !slices.EqualFunc(f.older, older[len(older)-len(f.older):], isEvent):
		return fmt.Errorf("the %d events before the checkpoint are not a suffix of the %d written",
			len(f.older), len(older))
	case l.kept > 0 && oldest > l.kept:
		return fmt.Errorf("the oldest segment is %d, but segment %d should still exist", oldest, l.kept)
	}
	l.written = append(l.written[:from:from], wanted[:len(f.tail)]...)
	l.begun = nil
	l.safe = len(l.written)
	l.doubtful = false
	return nil
}

func isEvent(e *event.Event, id event.ID) bool { return e.ID() == id }
