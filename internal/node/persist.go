package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A checkpoint is due at a round with a consensus snapshot if the last checkpoint is old enough, or
// if enough has been logged since. The interval is a multiple of the time that the last checkpoint
// took, so that checkpoints use little of the disk and the processor.
const (
	checkpointInterval      = int64(time.Second)      // shortest interval, in ns
	checkpointLongest       = int64(10 * time.Second) // longest interval, in ns
	checkpointShare         = 10                      // checkpoints take at most 1/checkpointShare of the time
	checkpointBytes         = 64 << 20
	maxLogWithoutCheckpoint = 4 * checkpointBytes // how much may be logged while checkpoints fail
)

// maxChangedBytes is the size of the changed records at which a checkpoint is due at once. They are
// copies of the state in memory, and writing them needs yet more memory.
const maxChangedBytes = 32 << 20

// On a small disk, these fractions of the log's part replace the sizes above.
const (
	checkpointFraction = 8 // for checkpointBytes and maxChangedBytes
	overdueFraction    = 4 // for maxLogWithoutCheckpoint, unless checkpoints fail: clients must then be able to delete
)

// persist writes the events in the driver's output r to the log, in a new segment if a checkpoint
// is due.
func (l *loop) persist(r *driver.Ready) error {
	if why := l.node.checkpointer.failure.Load(); why != nil && l.logged >= maxLogWithoutCheckpoint {
		return fmt.Errorf("log reached its size limit without a checkpoint: %w", *why)
	}
	if l.segment == 0 {
		var err error
		l.segment, err = l.rotate(r)
		if err != nil {
			return err
		}
	}
	if err := l.write(r.Persist); err != nil {
		return err
	}
	for _, e := range r.Persist {
		l.node.trackOwnEvent(e)
		if e.Creator == l.node.cfg.Self {
			l.node.firstOwn.add(e)
			l.newest = max(l.newest, e.Seq)
		}
	}
	return nil
}

// write appends events to the log. Own events must be durable at once, because no other node has
// them yet. So must all earlier events, since own events refer to them. Events received after the
// last own one may be lost in a crash, as if they had never arrived: a supermajority has them, and
// the same rounds are decided again. But while recovery is signing a state as the start of the next
// epoch, all events that lead to that state must be durable, because no peer will send them again.
func (l *loop) write(events []*event.Event) error {
	sealing := l.node.recovery.Sealing()
	if len(events) == 0 && sealing == l.syncedForSeal {
		return nil
	}
	urgent, err := l.urgent(events)
	if err != nil {
		return err
	}
	l.records = l.records[:0]
	size := 0
	for _, e := range events {
		l.records = append(l.records, e)
		size += e.Size()
	}
	begun := l.node.cfg.Now()
	l.node.writingSince.Store(begun)
	defer l.node.writingSince.Store(0)
	if err := l.node.cfg.Disk.Append(l.records, urgent); err != nil {
		return fmt.Errorf("write events: %w", err)
	}
	l.syncedForSeal = sealing
	clear(l.records)
	if l.node.cfg.Now()-begun > slowWrite {
		l.reportStarved()
	}
	l.logged += size
	return nil
}

// urgent reports whether the events must be durable at once. That is not needed for own events that
// the disk had lost and a peer has sent back. But before those are written, the epoch.Notes on disk
// must record that this node had forgotten them.
func (l *loop) urgent(events []*event.Event) (urgent bool, err error) {
	own := slices.ContainsFunc(events, func(e *event.Event) bool { return e.Creator == l.node.cfg.Self })
	if own && !l.driver.Started() && l.driver.Status().Memory == driver.Forgotten {
		err = l.node.recovery.Forgot()
	}
	return own && l.driver.Started() || l.node.recovery.Sealing(), err
}

// slowWrite is the duration, in ns, above which a write counts as slow. With a slow disk, putting
// more transactions into each write raises the throughput.
const slowWrite = int64(5 * time.Millisecond)

// rotate begins a new log segment if a checkpoint is due, and returns its number, or 0. The events
// in r go into the new segment, although the snapshot already has some of them. The segment must
// not stay empty, because the next checkpoint would then get the same segment number. Snapshots are
// stored by that number, so this checkpoint's snapshot would be overwritten before the next
// checkpoint is complete.
func (l *loop) rotate(r *driver.Ready) (uint64, error) {
	n := l.node
	now := n.cfg.Now()
	urgent := n.checkpointer.urgent()
	long := l.logged >= int(n.fitLog(checkpointBytes, checkpointFraction))
	due := urgent || long || now >= l.checkpointed+n.checkpointer.pause()
	if n.recovery.Sealing() || len(r.Snapshots) == 0 || len(r.Persist) == 0 || !due || n.checkpointer.busy.Load() {
		return 0, nil
	}

	base := baseSize(r)
	if n.checkpointer.wanted.Load() && base < heavyBase {
		base = 0
	}
	worthwhile := l.logged >= min(baseShare*base, int(n.fitLog(maxLogWithoutCheckpoint, overdueFraction)))
	if !urgent && !worthwhile && now < l.checkpointed+n.checkpointer.longestPause() {
		return 0, nil
	}
	if !n.recovery.BeginCheckpoint(r.Snapshots[len(r.Snapshots)-1].Round) {
		return 0, nil
	}

	segment, err := n.cfg.Disk.Rotate()
	if err != nil {
		return 0, fmt.Errorf("begin a segment: %w", err)
	}
	n.checkpointer.busy.Store(true)
	n.checkpointer.wanted.Store(false)
	l.checkpointed, l.logged = now, 0
	return segment, nil
}

// baseShare spaces out checkpoints: between two of them, the log must grow by this many times the
// size of the snapshot. A snapshot repeats the events of the latest rounds, so a node with large
// messages or few rounds would otherwise write nearly everything twice.
const baseShare = 8

// heavyBase is the size of a snapshot from which baseShare applies even if a checkpoint is wanted.
const heavyBase = 1 << 20

// baseSize returns the bytes of the events in the latest snapshot.
func baseSize(r *driver.Ready) int {
	return container.Sum(r.Snapshots[len(r.Snapshots)-1].Events, (*event.Event).Size)
}
