package sim

import (
	"errors"
	"math"
	"math/rand/v2"
	"path"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/store/faultfs"
	"github.com/foxmq/foxmq/internal/util/container"
)

// disk is the disk of a simulated node. It holds a real store.Log, on simulated files with the
// faults of the scenario, and a checkpoint. The checkpoint's consensus snapshot (base) is stored in
// the log. The checkpoint's state, for which the real store has another file format, is only kept
// in memory and replaced as a whole.
type disk struct {
	files  *faultfs.FS
	synced bool       // each Append is synced before it returns
	bug    DiskBug    // the planted bug, if any
	log    *store.Log // nil until open
	checkpoint
	expected
	held   []*event.Event // events whose write is delayed until the next urgent write; see append
	full   bool           // writing fails now and then, or always
	buffer []byte         // reused for encoding snapshots
	late   []store.Record // records that the bug WritesLate has not written yet
}

// checkpoint is the data from which a node starts: the state after a round, the driver's snapshot
// of that round, and the segment with which the log continues.
type checkpoint struct {
	round   uint64 // 0 means no checkpoint: the log has all events since the beginning
	base    *driver.Snapshot
	read    bool // base has been read from the disk
	state   state
	segment uint64
	from    int // index in expected.written at which the segment begins
}

// The log's directory and size limits. A segment holds only a few events, and about 200 events from
// before the checkpoint are kept for peers that lag.
const (
	logDir       = "log"
	segmentBytes = 2 << 10
	keptBytes    = 64 << 10
)

// diskEvents holds the events that a process reads at the start: those before its checkpoint and
// those after it.
type diskEvents struct{ older, tail []*event.Event }

// open opens and reads the log, and checks that nothing is missing.
func (d *disk) open() (diskEvents, error) {
	log, what, err := store.OpenLog(store.LogConfig{
		FS: d.files, Dir: logDir, Sync: d.synced, Replicated: true, KeepBytes: keptBytes, SegmentBytes: segmentBytes,
	}, d.segment)
	if err != nil {
		return diskEvents{}, err
	}
	d.log = log
	if d.round > 0 {
		d.base, err = driver.DecodeSnapshot(what.Base, domain)
		if err != nil {
			return diskEvents{}, err
		}
		d.read = true
	}
	f, err := d.events()
	if err != nil {
		return diskEvents{}, err
	}
	return f, d.reopened(&f, d.from, d.oldest())
}

// events returns the events in the log.
func (d *disk) events() (f diskEvents, err error) {
	into := func(list *[]*event.Event) func([]byte) error {
		return func(record []byte) error {
			e, _, err := event.Decode(record, domain)
			*list = append(*list, e)
			return err
		}
	}
	err = d.log.Old(d.segment, into(&f.older))
	return f, errors.Join(err, d.log.Replay(d.segment, into(&f.tail)))
}

// oldest returns the number of the oldest segment, or of the next one if there is none.
func (d *disk) oldest() uint64 {
	s := d.log.Stats()
	if s.Segments == 0 {
		return max(d.segment, 1)
	}
	return s.Segment + 1 - uint64(s.Segments)
}

// append writes events to the log in one write. If each write is synced, it holds them back, as
// Store.Append does, until a call is urgent: it has an event that this node has just created and is
// about to send.
func (d *disk) append(events []*event.Event, urgent bool) error {
	if d.synced && !urgent {
		d.held = append(d.held, events...)
		return nil
	}
	err := d.write(slices.Concat(d.held, events))
	if err == nil {
		d.held = nil
	}
	return err
}

func (d *disk) write(events []*event.Event) error {
	d.begun = container.Map(events, (*event.Event).ID)
	records := container.Map(events, func(e *event.Event) store.Record { return e })
	if d.bug == WritesLate {
		records, d.late = d.late, records
	}
	err := d.log.Append(records)
	if err == nil {
		d.done(d.synced)
	}
	return err
}

// flush syncs the log, as the real store does periodically.
func (d *disk) flush() error {
	err := d.log.SyncThrough(math.MaxUint64)
	d.flushed(err)
	return err
}

// rotate begins a new segment, which continues the log after this snapshot.
func (d *disk) rotate(s *driver.Snapshot) (*checkpoint, error) {
	if len(d.held) > 0 {
		if err := d.append(nil, true); err != nil {
			return nil, err
		}
	}
	segment, err := d.log.Rotate()
	return &checkpoint{round: s.Round, base: s, segment: segment, from: len(d.written)}, err
}

// steps returns the steps that commit a checkpoint, in the order of Store.Commit.
func (d *disk) steps(c *checkpoint) []func() error {
	return []func() error{
		func() error { return d.writeBase(c) },
		func() error {
			if d.bug == CommitsUnsynced {
				return nil
			}
			return d.log.SyncThrough(c.segment)
		},
		func() error { d.commit(c); return nil },
		d.trim,
	}
}

func (d *disk) writeBase(c *checkpoint) error {
	d.buffer = c.base.Append(d.buffer[:0])
	return d.log.WriteBase(c.segment, d.buffer)
}

// commit makes c the checkpoint from which the node restarts.
func (d *disk) commit(c *checkpoint) {
	d.checkpoint = *c
	d.safe = max(d.safe, c.from)
}

// trim removes events that are too old to be needed.
func (d *disk) trim() error {
	d.kept = d.segment
	upTo := d.segment
	if d.bug == TrimsTooFar {
		upTo++
	}
	err := d.log.Trim(upTo)
	if err == nil && !d.doubtful {
		d.kept = min(d.oldest(), d.segment)
	}
	return err
}

// install replaces everything on the disk with another node's checkpoint. Package store tests
// crashes in the middle of this step.
func (d *disk) install(c checkpoint) error {
	if _, err := d.open(); err != nil {
		return err
	}
	c.segment = 1
	err := d.writeBase(&c)
	d.commit(&c)
	return err
}

// stop ends the process that uses the disk. If the argument power is true, the machine also
// loses power.
func (d *disk) stop(power bool) {
	d.files.Restart(power)
	d.late, d.held = nil, nil
	if power {
		d.powerLost()
	}
}

// corrupt corrupts a byte of a random file.
func (d *disk) corrupt(rng *rand.Rand) error {
	names, err := d.files.List(logDir)
	if err != nil {
		return err
	}
	for _, i := range rng.Perm(len(names)) {
		name := path.Join(logDir, names[i])
		if data, _ := d.files.ReadFile(name); len(data) > 0 {
			d.files.Flip(name, rng.Int64N(int64(len(data))), 1<<rng.IntN(8))
			break
		}
	}
	d.corrupted(d.from)
	return nil
}

// copied returns a copy of the disk, as a backup would have it.
func (d *disk) copied(seed uint64) disk {
	c := *d
	c.files = d.files.Clone(seed)
	c.state = d.state.clone()
	c.full = false
	c.log = nil
	c.buffer, c.held = nil, nil
	c.written, c.begun = slices.Clone(d.written), slices.Clone(d.begun)
	return c
}

// snapshot returns the snapshot of the checkpoint, as it is read from the disk, or an empty one.
func (d *disk) snapshot() *driver.Snapshot {
	switch {
	case d.round == 0:
		return &driver.Snapshot{}
	case !d.read:
		b, err := d.log.ReadBase(d.segment)
		if err != nil {
			panic(err) // this file is never corrupted
		}
		s, err := driver.DecodeSnapshot(b, domain)
		if err != nil {
			panic(err) // the node wrote it itself
		}
		d.base, d.read = s, true
	}
	return d.base
}

// all returns all events on the disk, parents first.
func (d *disk) all(f *diskEvents) []*event.Event {
	s := d.snapshot()
	return slices.Concat(s.Last, f.older, s.Events, f.tail)
}
