package bridge

import (
	"errors"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/util/container"
)

// windowRewind is the window's part of a rewind.
type windowRewind struct {
	end     uint64        // the position before the rewind; 0 if there is none
	missing history.Range // see confirmed.missingAfter
	skipped uint64        // bridges.Bridge.Lost at its beginning
}

// lostIn returns the missing indexes from first up to before end, or zero.
func (rw *windowRewind) lostIn(first, end uint64) history.Range {
	lost := history.Range{First: max(first, rw.missing.First), Last: min(end-1, rw.missing.Last)}
	if lost.First > lost.Last {
		return history.Range{}
	}
	return lost
}

// rewind empties the window, and makes reading continue at an earlier record. No batch may be
// in flight.
func (w *window) rewind(from connector.RecordID, missing history.Range, s *bridges.Bridge) {
	w.mu.Lock()
	defer w.mu.Unlock()

	// An Advance with the present position may be on its way.
	w.rewound = windowRewind{end: max(w.rewound.end, w.position(), s.Position), missing: missing, skipped: s.Lost}

	w.next = from.Index
	w.floor = from
	w.fresh = container.FIFO[*connector.Record]{}
	clear(w.lanes)
	w.gaps = nil
	w.count = 0
	w.bytes = 0
	w.beyond = recordCounter{}
	w.freed.Raise()
}

// reached returns the highest position that the window has had.
func (w *window) reached() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(w.rewound.end, w.position())
}

// rewoundTo returns the first index that has yet to be sent again, or 0 if no rewind is under way.
func (w *window) rewoundTo() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rewoundToLocked()
}

func (w *window) rewoundToLocked() uint64 {
	if w.rewound.end == 0 {
		return 0
	}
	if position := w.position(); position < w.rewound.end {
		return position
	}

	w.rewound = windowRewind{}
	return 0
}

// follow forgets the records before a bridge's position, except during a rewind. If an operator or the
// limit skips the backlog, that ends the rewind, and follow returns what is lost by that.
func (w *window) follow(s *bridges.Bridge) (lost history.Range) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if position := w.rewoundToLocked(); position > 0 {
		if s.Lost <= w.rewound.skipped {
			return history.Range{}
		}
		lost = w.rewound.lostIn(position, min(w.rewound.end, s.Position))
		w.rewound.skipped = s.Lost
	}
	w.skipLocked(connector.RecordID{Index: s.Position})
	return lost
}

// passLost makes a rewind continue after a part of the history that could not be read. It returns
// what is lost by that, and false if the index is not part of a rewind.
func (w *window) passLost(from uint64, cause error) (lost history.Range, passed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if from >= w.rewound.end {
		return history.Range{}, from > w.next // a rewind has begun since the read
	}
	if from != w.next {
		return history.Range{}, true
	}

	w.next = w.rewound.end
	if gap, ok := errors.AsType[*history.GapError](cause); ok && gap.Next > from {
		w.next = min(w.next, gap.Next)
	}
	return w.rewound.lostIn(from, w.next), true
}
