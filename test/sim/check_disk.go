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
func (e *expected) done(synced bool) {
	e.written = append(e.written, e.begun...)
	e.begun = e.begun[:0]
	if synced {
		e.safe = len(e.written)
	}
}

// flushed records the result of a sync.
func (e *expected) flushed(err error) {
	e.doubtful = e.doubtful || err != nil
	if !e.doubtful {
		e.safe = len(e.written)
	}
}

func (e *expected) powerLost() { e.unsure(e.safe) }

// corrupted records that any byte may have been corrupted, so that the entries of written from the
// given index on may be lost.
func (e *expected) corrupted(from int) {
	e.unsure(from)
	e.kept = 0
}

// unsure moves the records from the given index on out of e.written into e.begun, because they may
// have been lost.
func (e *expected) unsure(from int) {
	e.begun = slices.Concat(e.written[from:], e.begun)
	e.written = e.written[:from]
}

// reopened checks the events found in a log that was opened, and expects those from now on. The
// argument from is the index in written at which the checkpoint's segment starts, and oldest is the
// number of the log's oldest segment.
func (e *expected) reopened(f *diskEvents, from int, oldest uint64) error {
	wanted := slices.Concat(e.written[from:], e.begun)
	older := e.written[:from]
	switch {
	case len(f.tail) < len(e.written)-from:
		return fmt.Errorf("%d events were written since the checkpoint, but the log has only %d",
			len(e.written)-from, len(f.tail))
	case len(f.tail) > len(wanted) || !slices.EqualFunc(f.tail, wanted[:len(f.tail)], isEvent):
		return fmt.Errorf("the %d events after the checkpoint are not a prefix of the %d written",
			len(f.tail), len(wanted))
	case len(f.older) > len(older) || !slices.EqualFunc(f.older, older[len(older)-len(f.older):], isEvent):
		return fmt.Errorf("the %d events before the checkpoint are not a suffix of the %d written",
			len(f.older), len(older))
	case e.kept > 0 && oldest > e.kept:
		return fmt.Errorf("the oldest segment is %d, but segment %d should still exist", oldest, e.kept)
	}
	e.written = append(e.written[:from:from], wanted[:len(f.tail)]...)
	e.begun = nil
	e.safe = len(e.written)
	e.doubtful = false
	return nil
}

func isEvent(e *event.Event, id event.ID) bool { return e.ID() == id }
