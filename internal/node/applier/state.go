package applier

import (
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// Adopt replaces the state machine. The parameter round is the last round that m has applied; the
// parameter time is the consensus time of that round's last transaction.
func (a *Applier) Adopt(m *replica.Machine, round uint64, time int64) {
	a.machine = m
	a.round = round
	a.time = time
	a.finished = m.Index()
	a.hashed = m.Index()

	m.VerifyPromises(a.cfg.Signed)
	m.Lend(a.loans[:])
	m.SetMembers(a.cfg.List)
}

// Machine returns the replicated state.
func (a *Applier) Machine() *replica.Machine { return a.machine }

// Round returns the last round that was applied, and the consensus time of the last transaction up
// to there.
func (a *Applier) Round() (round uint64, time int64) { return a.round, a.time }

// changeOverhead is the memory that one changed record takes in addition to its key and value,
// in bytes.
const changeOverhead = 96

// Collect updates the state machine's hash, and adds the records that have changed to the map that
// Changes returns.
func (a *Applier) Collect() {
	outer := a.phase
	a.phase = hashing
	a.records = longLivedRecords(new(a.machine.Counts()))

	a.machine.Flush(func(key, value []byte) {
		old, known := a.changes[string(key)]
		a.changed += len(value) - len(old)
		if !known {
			a.changed += len(key) + changeOverhead
		}
		a.changes[string(key)] = value
	})
	a.estimateUnsaved()

	a.hashed = a.finished
	a.phase = outer
}

// manyRecords is by how much the number of long-lived records may change before they are collected.
// That many take a few milliseconds.
const manyRecords = 1024

// collectIfMany collects between two votes, so that the next vote does not hold up all clients
// while it hashes many new or deleted records.
func (a *Applier) collectIfMany() {
	grown := longLivedRecords(a.cfg.Progress.Counts.Load()) - a.records
	if max(grown, -grown) >= manyRecords {
		a.Collect()
	}
}

// longLivedRecords leaves out queued messages: most of them are gone before the next vote, and then
// need no hashing at all.
func longLivedRecords(c *limit.Counts) int {
	return c.Connections + c.Sessions + c.Subscriptions + c.Retained + c.Entries + c.OnceIDs + c.Timers +
		c.ClaimsHeld + c.ClaimsWaiting + c.ClaimsVacant
}

// Position returns the description of the state on which members vote after the round of the
// consensus snapshot base. Call Collect first, unless the state machine has just been loaded.
func (a *Applier) Position(epoch uint64, base *driver.Snapshot) *checkpoint.Position {
	return &checkpoint.Position{
		Epoch: epoch,
		Level: a.machine.Level(),
		Round: base.Round,
		Chain: *a.cfg.Progress.Chain.Load(),
		State: a.machine.Hash(),
		Base:  base.Anchor(),
		Tree:  a.machine.TreeHead(),
	}
}

// Changes returns the records of the state machine that have changed between the last TakeChanges
// and the last Collect. A nil value means that the record was deleted. The caller may add entries
// to the map.
func (a *Applier) Changes() map[string][]byte { return a.changes }

// ChangedBytes returns how much memory the map of changed records takes (see Changes).
func (a *Applier) ChangedBytes() int { return a.changed }

// TakeChanges returns the changed records for a checkpoint, and starts a new, empty map of changes.
func (a *Applier) TakeChanges() map[string][]byte {
	taken := a.changes
	a.changes = map[string][]byte{}
	a.changed = 0
	a.estimateUnsaved()
	return taken
}

// While a checkpoint is written, a changed record is in memory three times, and so is the page of
// the state file that it is on.
const (
	savedCopies = 3
	savedPage   = 4 << 10
)

// estimateUnsaved updates Progress.Unsaved.
func (a *Applier) estimateUnsaved() {
	records := int64(len(a.changes) + a.machine.Unflushed())
	a.cfg.Progress.Unsaved.Store(savedCopies*int64(a.changed) + savedPage*records)
}

// Progress says how far the stream has been applied. It is handed from one Applier to the next, and
// any goroutine may read it.
type Progress struct {
	Chain  atomic.Pointer[checkpoint.Chain] // identifies the stream up to the last applied event
	Index  atomic.Uint64                    // index of the last transaction that the Consumer has seen
	Time   atomic.Int64                     // steady time of that transaction
	Gaps   atomic.Int64                     // Machine.Gaps at that time: the cluster's long pauses, in ns
	Counts atomic.Pointer[limit.Counts]     // Machine.Counts at that time

	BanGaps  atomic.Int64 // Machine.BanGaps at that time
	Counted  atomic.Int64 // Machine.CountedBytes at that time
	Volatile atomic.Int64 // Machine.VolatileBytes at that time
	Unsaved  atomic.Int64 // the bytes of memory that a checkpoint would take now

	Skipped [event.MaxMembers]atomic.Uint64 // by member number: events that exceeded the member's budget

	Followers atomic.Pointer[replica.FollowerTable] // Machine.Followers at Index, or slightly later
	Trust     atomic.Pointer[replica.Trust]         // Machine.Trust, likewise
	Unordered atomic.Pointer[keyvalue.Unordered]    // Machine.Unordered, likewise
	Batches   BatchCounts
}

// NewProgress returns the Progress of an empty stream.
func NewProgress() *Progress {
	p := &Progress{}
	p.Chain.Store(&checkpoint.Chain{})
	p.Counts.Store(&limit.Counts{})
	p.Followers.Store(&replica.FollowerTable{})
	return p
}

// Update updates all fields except Chain, Unsaved, Skipped and Batches from the state machine.
func (p *Progress) Update(m *replica.Machine) {
	p.Followers.Store(m.Followers())
	p.Trust.Store(m.Trust())
	p.Unordered.Store(m.Unordered())
	p.Time.Store(m.Time())
	p.Gaps.Store(m.Gaps())
	p.BanGaps.Store(m.BanGaps())
	p.Index.Store(m.Index())
	p.Volatile.Store(m.VolatileBytes())
	p.Counted.Store(m.CountedBytes())
	p.Counts.Store(new(m.Counts()))
}
