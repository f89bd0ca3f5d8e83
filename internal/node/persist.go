package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/store"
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

// logWriter writes events to the log, and decides where in it a checkpoint begins. Only the loop uses it.
type logWriter struct {
	node          *Node
	records       []store.Record // reused buffer for the events being written
	logged        int            // bytes written since the last checkpoint
	checkpointed  int64          // when the last checkpoint was asked for
	segment       uint64         // the log segment begun for a checkpoint of the driver's pending output; 0: none
	syncedForSeal bool           // the log was synced after recovery began to sign the next epoch's first state
}

// persist writes the events in the driver's output r to the log, in a new segment if a checkpoint
// is due.
func (w *logWriter) persist(d *driver.Driver, r *driver.Ready) error {
	if why := w.node.checkpointer.failure.Load(); why != nil && w.logged >= maxLogWithoutCheckpoint {
		return fmt.Errorf("log reached its size limit without a checkpoint: %w", *why)
	}

	if w.segment == 0 {
		var err error
		w.segment, err = w.rotate(r)
		if err != nil {
			return err
		}
	}
	return w.write(d, r.Persist)
}

// takeSegment returns the segment that persist has begun for a checkpoint, or 0, and forgets it.
func (w *logWriter) takeSegment() uint64 {
	segment := w.segment
	w.segment = 0
	return segment
}

// noteCheckpoint starts the interval until the next checkpoint.
func (w *logWriter) noteCheckpoint(now int64) {
	w.checkpointed = now
	w.logged = 0
}

// write appends events to the log. Own events must be durable at once, because no other node has
// them yet. So must all earlier events, since own events refer to them. Events received after the
// last own one may be lost in a crash, as if they had never arrived: a supermajority has them, and
// the same rounds are decided again. But while recovery is signing a state as the start of the next
// epoch, all events that lead to that state must be durable, because no peer will send them again.
func (w *logWriter) write(d *driver.Driver, events []*event.Event) error {
	sealing := w.node.recovery.Sealing()
	if len(events) == 0 && sealing == w.syncedForSeal {
		return nil
	}
	urgent, err := w.urgent(d, events)
	if err != nil {
		return err
	}

	w.records = w.records[:0]
	size := 0
	for _, e := range events {
		w.records = append(w.records, w.node.logRecord(e))
		size += e.Size()
	}

	begun := w.node.cfg.Now()
	w.node.writingSince.Store(begun)
	defer w.node.writingSince.Store(0)
	if err := w.node.cfg.Disk.Append(w.records, urgent); err != nil {
		return fmt.Errorf("write events: %w", err)
	}

	w.syncedForSeal = sealing
	clear(w.records)
	if w.node.cfg.Now()-begun > slowWrite {
		w.node.reportStarved()
	}
	w.logged += size
	w.node.loggedBytes.Add(uint64(size))
	return nil
}

// urgent reports whether the events must be durable at once. That is not needed for own events that
// the disk had lost and a peer has sent back. But before those are written, the epoch.Notes on disk
// must record that this node had forgotten them.
func (w *logWriter) urgent(d *driver.Driver, events []*event.Event) (urgent bool, err error) {
	own := slices.ContainsFunc(events, func(e *event.Event) bool { return e.Creator == w.node.cfg.Self })
	if own && !d.Started() && d.Status().Memory == driver.Forgotten {
		err = w.node.recovery.Forgot()
	}
	return own && d.Started() || w.node.recovery.Sealing(), err
}

// slowWrite is the duration, in ns, above which a write counts as slow. With a slow disk, putting
// more transactions into each write raises the throughput.
const slowWrite = int64(5 * time.Millisecond)

// slowDisk reports whether the loop waits for a slow write, or for a checkpoint to be written.
func (n *Node) slowDisk() bool {
	since := n.writingSince.Load()
	return since != 0 && n.cfg.Now()-since > slowWrite || n.awaitsDisk()
}

// rotate begins a new log segment if a checkpoint is due, and returns its number, or 0. The events
// in r go into the new segment, although the snapshot already has some of them. The segment must
// not stay empty, because the next checkpoint would then get the same segment number. Snapshots are
// stored by that number, so this checkpoint's snapshot would be overwritten before the next
// checkpoint is complete.
func (w *logWriter) rotate(r *driver.Ready) (uint64, error) {
	n := w.node
	now := n.cfg.Now()
	urgent := n.checkpointer.urgent()
	long := w.logged >= int(n.fitLog(checkpointBytes, checkpointFraction))
	old := now >= w.checkpointed+n.checkpointer.pause()
	due := urgent || long || old && (n.checkpointer.wanted.Load() || !n.role.putsOffCheckpoints())
	if n.recovery.Sealing() || len(r.Snapshots) == 0 || len(r.Persist) == 0 || !due || n.checkpointer.busy.Load() {
		return 0, nil
	}

	base := baseSize(r)
	if n.checkpointer.wanted.Load() && base < heavyBase {
		base = 0
	}
	worthwhile := w.logged >= min(baseShare*base, int(n.fitLog(maxLogWithoutCheckpoint, overdueFraction)))
	if !urgent && !worthwhile && now < w.checkpointed+n.checkpointer.longestPause() {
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
	w.noteCheckpoint(now)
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
