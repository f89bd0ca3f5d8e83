package broker

import (
	"context"
	"sort"
	"time"

	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// A cluster that was restored from a backup uses old indexes for new messages. A client that learned
// its position before the restore would miss those. So it sends the consensus time that it got with
// the position. That is the time of the message, or for a progress message that of a later transaction.

// lastRead returns the last index of which a client has seen anything, and the time that it has sent.
// Ok is false if it cannot have missed anything, or has sent no time.
func lastRead(from *command.Start, seen string) (read uint64, at time.Time, ok bool) {
	at, err := time.Parse(time.RFC3339Nano, seen)
	read = from.Index - 1
	if from.Number > 0 {
		read++
	}
	return read, at, err == nil && from.Index >= 2
}

// resumeAfterRestore changes *from if the position is not of this stream. If the state knows the
// restore, the clocks do not matter.
func (c *client) resumeAfterRestore(from *command.Start, seen string) error {
	read, at, ok := lastRead(from, seen)
	if !ok {
		return nil
	}

	restored, err := c.restoreBefore(read, at)
	switch {
	case err != nil:
		return err
	case restored.Index == 0:
		return followRestore(c.broker.config.History, from, seen)
	}
	*from = command.Start{Index: restored.Index + 1}
	return nil
}

// followRestore is resumeAfterRestore by times alone: the new messages are those with later ones.
func followRestore(store *history.Store, from *command.Start, seen string) error {
	read, at, ok := lastRead(from, seen)
	if !ok {
		return nil
	}

	last := store.Last()
	before, err := store.Entry(min(read, last))
	switch {
	case err == nil && orderTime(before.Time).After(at) && !isOfStream(store, read, at):
		*from = startAt(at.Add(time.Nanosecond))
	case read > last: // the position is ahead of this node, which cannot tell whether it lags or was restored
		return errLagging
	}
	return nil
}

// restoreBefore returns the last restore if that has undone a position, and times do not show where
// the new messages begin. Otherwise its index is 0.
func (c *client) restoreBefore(read uint64, seen time.Time) (none command.Restored, _ error) {
	var restored command.Restored
	if err := c.withState(func(m *replica.Machine) { restored = m.Corrections().LastRestore().Restored }); err != nil {
		return none, err
	}

	store := c.broker.config.History
	byEarlierRestore := seen.UnixNano() < restored.Time
	if restored.Index == 0 || read <= restored.Index || byEarlierRestore || isOfStream(store, read, seen) {
		return none, nil
	}

	// The client may come from a node that is further.
	ctx, cancel := context.WithTimeout(c.ctx, startCheckTimeout)
	defer cancel()
	if err := c.broker.CatchUp(ctx); err != nil {
		return none, errLagging
	}

	// Without the entry nobody can tell, and the client meets a gap or loses nothing.
	e, err := store.Entry(min(read, store.Last()))
	if err != nil || isOfStream(store, read, seen) {
		return none, nil
	}

	// A client may have rounded its time up.
	earlier := seen.Sub(orderTime(e.Time)) > time.Second
	if earlier || wentBackAfter(store, restored.Index) {
		return restored, nil
	}
	return none, nil
}

// wentBackAfter reports whether an operator has set the time back after an index.
func wentBackAfter(store *history.Store, index uint64) bool {
	steps := store.Corrections()
	return steps.Last().Lead > steps.Event(index, 0)
}

// isOfStream reports whether the history has a transaction with that consensus time, at the index
// read or later. A client may have dropped the time's last digits.
func isOfStream(store *history.Store, read uint64, seen time.Time) bool {
	last := store.Last()
	if read > last {
		return false
	}

	precision := time.Second
	for seen.Nanosecond()%int(precision) != 0 {
		precision /= 1000
	}
	hasTime := func(index uint64) bool {
		e, err := store.Entry(index)
		return err == nil && orderTime(e.Time).Truncate(precision).Equal(seen)
	}
	if hasTime(read) {
		return true
	}

	// Times rise, except at a correction.
	search := func(first, end uint64) bool {
		offset := sort.Search(int(min(end-first, 1<<31-1)), func(i int) bool {
			e, err := store.Entry(first + uint64(i))
			return err != nil || !orderTime(e.Time).Before(seen)
		})
		return hasTime(first + uint64(offset))
	}
	first := read
	for _, c := range store.Corrections() {
		if c.Index > first && c.To < c.From {
			if search(first, c.Index) {
				return true
			}
			first = c.Index
		}
	}
	return first <= last && search(first, last+1)
}
