package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// A checkpoint is due at a round with a snapshot, if the last one was long enough ago or enough was written to the log since. Long
// enough is a multiple of the time that the last one took, so that checkpoints leave the disk and the processor to the stream.
const (
	checkpointInterval = int64(time.Second)      // at least, in ns
	checkpointLongest  = int64(10 * time.Second) // at most, in ns
	checkpointShare    = 10                      // checkpoints take at most one part in so many of the time
	checkpointBytes    = 64 << 20
	unkeptBytes        = 4 * checkpointBytes // may be written to the log while a checkpoint fails
)

// unwrittenBytes is the size of the changed records at which a checkpoint is due at once. They are copies of the state, and writing
// them takes more.
const unwrittenBytes = 32 << 20

// persist writes the events in Ready to the log, in a new segment if a checkpoint is due.
func (l *loop) persist(r *driver.Ready) error {
	if why := l.node.unkept.Load(); why != nil && l.logged >= unkeptBytes {
		return fmt.Errorf("log reached its size limit without a checkpoint: %w", *why)
	}
	if l.segment == 0 {
		var err error
		if l.segment, err = l.rotate(r); err != nil {
			return err
		}
	}
	if err := l.write(r.Persist); err != nil {
		return err
	}
	for _, e := range r.Persist {
		l.node.note(e)
		if e.Creator == l.node.cfg.Self {
			l.newest = max(l.newest, e.Seq)
		}
	}
	return nil
}

// write appends the events to the log. Own events must be safe at once, because nobody else has them, and with them all earlier
// events, to which they refer. What was received since may be lost: it is as if it had not arrived. Rounds that it decided are
// decided again by the events of the peers, in the same way, and what they contain had to reach a supermajority first. If the
// members are about to begin an epoch with a state, everything that leads to the state must be safe, since nobody will send it
// again.
func (l *loop) write(events []*event.Event) error {
	settled := l.node.assembly.Settled()
	if l.node.cfg.Disk == nil || len(events) == 0 && settled == l.settled {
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
	if err := l.node.cfg.Disk.Append(l.records, urgent); err != nil {
		return fmt.Errorf("write events: %w", err)
	}
	l.settled = settled
	clear(l.records)
	if l.node.cfg.Now()-begun > slowWrite {
		l.starve()
	}
	l.logged += size
	return nil
}

// urgent reports whether events must be safe at once. Own events that a peer has returned after a start need not be, but the
// notes must say first that this node had forgotten them.
func (l *loop) urgent(events []*event.Event) (urgent bool, err error) {
	own := slices.ContainsFunc(events, func(e *event.Event) bool { return e.Creator == l.node.cfg.Self })
	if own && !l.driver.Started() && l.driver.Status().Memory == driver.Forgotten {
		err = l.node.assembly.Forgot()
	}
	return own && l.driver.Started() || l.node.assembly.Settled(), err
}

// slowWrite is the duration of a write, in ns, from which on the disk counts as slow. More transactions at a time then have a
// higher throughput.
const slowWrite = int64(5 * time.Millisecond)

// rotate begins a segment of the log if a checkpoint is due, and returns its number, or 0. The events in Ready go into the new
// segment, although the snapshot has some of them already. A segment must not stay empty: the next one would have the same
// number, and its base would replace this one's before the checkpoint is complete.
func (l *loop) rotate(r *driver.Ready) (uint64, error) {
	n := l.node
	now := n.cfg.Now()
	urgent := n.unwritten.Load()
	due := urgent || now >= l.checkpointed+n.checkpointPause() || l.logged >= checkpointBytes
	if n.cfg.Disk == nil || n.assembly.Settled() || len(r.Snapshots) == 0 || len(r.Persist) == 0 || !due || n.checkpointing.Load() {
		return 0, nil
	}
	if !urgent && l.logged < min(baseShare*heavyBase(r), unkeptBytes) && now < l.checkpointed+checkpointLongest {
		return 0, nil
	}
	segment, err := n.cfg.Disk.Rotate()
	if err != nil {
		return 0, fmt.Errorf("begin a segment: %w", err)
	}
	n.checkpointing.Store(true)
	l.checkpointed, l.logged = now, 0
	return segment, nil
}

// baseShare is how many times the payload of a heavy base is written to the log between two checkpoints. A base repeats the events
// of the latest rounds, so with large messages nearly all would be written twice otherwise.
const baseShare = 8

// heavyBase returns the bytes of payload in the latest snapshot, rounded down to whole MiB.
func heavyBase(r *driver.Ready) (bytes int) {
	for _, e := range r.Snapshots[len(r.Snapshots)-1].Events {
		bytes += len(e.Payload)
	}
	return bytes >> 20 << 20
}

// checkpointPause returns the time between two checkpoints, in ns.
func (n *Node) checkpointPause() int64 {
	return min(max(checkpointShare*n.checkpointTook.Load(), checkpointInterval), checkpointLongest)
}
