package bridge

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A remote system with Traits.Commits may return from a snapshot, with an older position than it has
// confirmed. The owner then "rewinds": it reads its own history from that position on, and so sends
// the missing records before all new ones. What the history lacks is reported as lost.
//
// The replicated position never goes back, and confirmed stays until the rewind is over. So if the
// owner fails meanwhile, the next one finds the same difference, and continues.

// rewind is the state of a rewind. Only the goroutine that sends uses it.
type rewind struct {
	present confirmed // what the remote system has by now
	end     uint64    // all before this index had been finished

	// These were not sent the first time either.
	skipped     []bridges.Loss
	deadLetters map[string]bool // by ID
	resent      resentOriginals

	inspected map[string]bool // the targets that this connection has asked about
}

// omits reports whether a record is left out of the rewind, which may be nil.
func (rw *rewind) omits(r *connector.Record) bool {
	if rw == nil {
		return false
	}

	covers := func(l bridges.Loss) bool { return l.First <= r.ID.Index && r.ID.Index <= l.Last }
	refused := rw.resent.ids[r.ID] || len(rw.deadLetters) > 0 && rw.deadLetters[r.ID.String()]
	return refused || slices.ContainsFunc(rw.skipped, covers)
}

// synchronize makes the window continue where a new connection's remote system has stopped.
func (o *owner) synchronize(ctx context.Context, conn connector.Conn) error {
	o.committed = o.loadTargetPositions(conn)
	if o.plan.Traits.Commits {
		if err := o.compare(ctx, conn); err != nil {
			return err
		}
	}
	o.resume(conn.Committed())

	if o.rewind == nil {
		return nil
	}
	return o.findResent(ctx, &o.rewind.resent)
}

// compare compares what the remote system has now with what it has confirmed.
func (o *owner) compare(ctx context.Context, conn connector.Conn) error {
	var targets targetPositions
	if committer, ok := conn.(connector.PartialCommitter); ok {
		targets = committer.TargetPositions()
	}
	present := presentAt(conn.Committed(), targets, o.rules)
	isNew := o.adoptIfNew(present)

	if last := o.lastInStream(present.Position); last != present.Position {
		present = presentAt(last, o.committed, o.rules)
	}
	if o.rewind != nil {
		o.rewind.present = present
		clear(o.rewind.inspected)
	}

	if !isNew {
		if err := o.rewindIfBehind(ctx, conn, present); err != nil {
			return err
		}
	}
	o.confirmFound(present.Position)
	return nil
}

// confirmFound raises confirmed to the positions of a new connection. They are ahead of it if the
// answer to a commit was lost, or its owner has died. The window passes these records without a Send.
func (o *owner) confirmFound(position connector.RecordID) {
	confirm := func(id, through connector.RecordID) {
		if r, _ := o.recordAt(id); r != nil {
			o.confirmations.update(func(c *confirmed) { c.add(r, through, o.rules) })
		}
	}

	confirm(position, position)
	for _, id := range o.committed {
		confirm(id, connector.RecordID{})
	}
}

// recordAt returns the record that the bridge makes of an ID in this node's history, or nil.
func (o *owner) recordAt(id connector.RecordID) (*connector.Record, error) {
	e, err := o.cfg.History.Entry(id.Index)
	if err != nil {
		return nil, err
	}
	return container.Find(o.appendRecords(nil, id.Index, e), func(r *connector.Record) bool { return r.ID == id }), nil
}

// adoptIfNew makes confirmed describe a store that the operator has exchanged, and reports whether
// this is one. Such a store gets only the backlog.
func (o *owner) adoptIfNew(present confirmed) bool {
	store := fmt.Sprintf("%.8x", sha256.Sum256([]byte(o.cfg.Cluster+o.plan.Traits.Store)))
	if o.plan.Traits.Moves {
		o.confirmations.update(func(c *confirmed) { c.moveIfCopy(store, present.Position) })
	}
	if o.confirmations.get().Store == store {
		return false
	}

	present.Store = store
	present.First, _ = o.window.progress()
	present.ExemptLast = present.First - 1
	present.ExemptFirst = present.Position.Index

	// The position may be from before a restore of this cluster, whose indexes are used again.
	if present.Last.Index >= present.First {
		present.Position = connector.RecordID{}
		present.Last = connector.RecordID{}
	}
	o.confirmations.update(func(c *confirmed) { *c = present })
	return true
}

// rewindIfBehind begins a rewind if the remote system lacks something that it has confirmed.
func (o *owner) rewindIfBehind(ctx context.Context, conn connector.Conn, present confirmed) error {
	known := o.confirmations.get()

	// Under other rules, the connection does not return the positions of single targets.
	behind := before(present.Position, known.Position) || known.Rules == o.rules && before(present.Last, known.Last)
	if !behind {
		return nil
	}

	from, missing := known.missingAfter(present.Position)
	rw := &rewind{
		present:     present,
		end:         o.window.reached(),
		skipped:     o.state().Losses,
		deadLetters: o.deadLetterIDs(),
		resent:      o.rewind.resentFrom(from.Index),
		inspected:   map[string]bool{},
	}

	// If the newest record is still there, only the position has gone.
	if target := string(known.Target); target != "" {
		if err := o.inspect(ctx, conn, rw, target); err != nil {
			return err
		}
		if o.committed.has(&connector.Record{ID: known.Last, Target: target}) {
			missing = history.Range{}
		}
	}

	o.log.Warn("remote system is back at an older position; sending again what it lacks",
		zap.Uint64("remote_place", present.Position.Index), zap.Uint64("confirmed", known.Last.Index))
	o.rewind = rw
	o.window.rewind(from, missing, o.state())
	o.holdHistory()
	return nil
}

// missingAfter returns where to continue if the store has only a position, which may be zero. It also
// returns the indexes whose records are lost unless they are sent again.
func (c *confirmed) missingAfter(position connector.RecordID) (from connector.RecordID, missing history.Range) {
	from = position
	from.Number++
	missing = history.Range{First: min(position.Index+1, c.Last.Index), Last: c.Last.Index}
	if position == (connector.RecordID{}) {
		from = connector.RecordID{Index: c.First}
		missing.First = c.First
	}

	if c.ExemptFirst <= missing.First && missing.First <= c.ExemptLast {
		from = connector.RecordID{Index: c.ExemptLast + 1}
		missing.First = from.Index
	}
	return from, missing
}

func (o *owner) deadLetterIDs() map[string]bool {
	ids := map[string]bool{}
	prefix := bridges.RefusedTopics(o.spec.Name)
	_ = o.cfg.Node.Do(func(m *replica.Machine) { // fails only if the node has stopped
		m.Retained(prefix+"+", "", func(r replica.Retained) bool {
			ids[strings.TrimPrefix(r.Message.Topic, prefix)] = true
			return len(ids) < maxDeadLetters
		})
	})
	return ids
}

// inspectTargets finds out which records of a batch the remote system still has, during a rewind.
func (o *owner) inspectTargets(ctx context.Context, conn connector.Conn, batch []*connector.Record) error {
	if o.rewind == nil {
		return nil
	}

	for _, r := range batch {
		if err := o.inspect(ctx, conn, o.rewind, r.Target); err != nil {
			return err
		}
	}
	return nil
}

var errUndecided = errors.New("the bridge's position is gone, and the target may have lost messages")

// inspect asks for a target's newest record, and makes that the target's position.
func (o *owner) inspect(ctx context.Context, conn connector.Conn, rw *rewind, target string) error {
	inspector, ok := conn.(connector.Inspector)
	if !ok || rw.inspected[target] {
		return nil
	}

	newest, err := inspector.Newest(ctx, target, func(id connector.RecordID) bool { return o.mayHaveSent(id, target) })
	if errors.Is(err, connector.ErrUndecided) {
		if before(newest, o.confirmations.get().Last) {
			// Sending them again could break the promise of exactly once.
			newest = connector.RecordID{Index: rw.end - 1, Number: math.MaxUint32}
			o.reportUndecided(target)
		}
	} else if err != nil {
		return fmt.Errorf("look for the last message in %.80q: %w", target, err)
	}

	if len(rw.inspected) == maxRemembered {
		clear(rw.inspected)
	}
	rw.inspected[target] = true
	if before(o.committed[target], newest) {
		o.committed[target] = newest
	}
	return nil
}

// positionLife is the shortest default of Kafka's offsets.retention.minutes. It is a week since Kafka 2.0.
const positionLife = 24 * time.Hour

// reportUndecided reports a target that may have lost records. Kafka deletes the position and the
// records of an idle bridge in the ordinary course, so that is no problem of the bridge.
func (o *owner) reportUndecided(target string) {
	idle := time.Since(time.Unix(o.confirmations.get().Time, 0))
	if o.plan.Kafka != nil && idle > positionLife || o.showLoss(target, errUndecided) {
		o.log.Warn("cannot tell what the remote system has lost; sending nothing again",
			zap.String("part", printable(target)))
	}
}

// mayHaveSent reports whether a record in a target may be from this bridge, and not from another one
// of the cluster.
func (o *owner) mayHaveSent(id connector.RecordID, target string) bool {
	r, err := o.recordAt(id)
	if err != nil {
		return !errors.Is(err, history.ErrNotYet)
	}
	return r != nil && r.Target == target
}

// noteCommit records the outcomes of a Send. It must be called before the window finishes the
// records, so that no stored position is ahead of confirmed.
func (o *owner) noteCommit(records []connector.Record, outcomes []error, through connector.RecordID) {
	if !o.plan.Traits.Commits {
		return
	}

	var last *connector.Record
	for i := range records {
		if outcomes[i] != nil {
			through = connector.RecordID{}
		} else if last == nil || before(last.ID, records[i].ID) {
			last = &records[i]
		}
	}
	if last == nil {
		return
	}

	o.confirmations.update(func(c *confirmed) { c.add(last, through, o.rules) })
	if o.rewind != nil {
		o.rewind.present.add(last, through, o.rules)
	}
}

// endRewindIfDone lowers confirmed to what the remote system has, once nothing is left to send again.
func (o *owner) endRewindIfDone() {
	if o.rewind == nil || o.window.rewoundTo() > 0 {
		return
	}

	present := o.rewind.present
	o.rewind = nil
	o.confirmations.update(func(c *confirmed) {
		if before(present.Position, c.Position) {
			c.Position = present.Position
		}
		if before(present.Last, c.Last) {
			c.Last = present.Last
			c.Target = present.Target
			c.Rules = present.Rules
			c.Time = present.Time
		}
	})
}

// follow makes the window skip what is before the bridge's replicated position.
func (o *owner) follow(s *bridges.Bridge) { o.reportUnsent(o.window.follow(s)) }

var errUnsent = errors.New("the remote system has lost messages that the bridge cannot send again")

// reportUnsent reports indexes that the remote system has lost for good. The range may be zero.
func (o *owner) reportUnsent(lost history.Range) {
	if lost.Last == 0 {
		return
	}

	o.log.Warn("remote system has lost messages, and the bridge cannot send them again",
		zap.Uint64("first", lost.First), zap.Uint64("last", lost.Last),
		zap.String("remedy", "let that system sync its writes, or keep a history with --keep-stream"))
	o.recordLoss(loss.BridgeGap, lost.Last-lost.First+1)
	o.showLoss("sent messages", errUnsent)

	o.confirmations.update(func(c *confirmed) {
		adjacent := c.Lost && c.ExemptLast+1 == lost.First
		if !adjacent {
			c.ExemptFirst = lost.First
		}
		c.ExemptLast = lost.Last
		c.Lost = true
	})
}

// holdHistory keeps the history from deleting what this node still has to send again.
func (o *owner) holdHistory() {
	o.bridges.rewinds.set(o.spec.Name, o.window.rewoundTo())
}

// rewindHolds has the first index that each rewind on this node needs. It is safe for concurrent use.
type rewindHolds struct {
	first atomic.Uint64 // the lowest of them, or 0

	mu     sync.Mutex
	byName map[string]uint64
}

// set records the index of a bridge; 0 removes it.
func (h *rewindHolds) set(name string, index uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byName[name] == index {
		return
	}

	if h.byName == nil {
		h.byName = map[string]uint64{}
	}
	h.byName[name] = index
	if index == 0 {
		delete(h.byName, name)
	}

	var first uint64
	for _, held := range h.byName {
		first = min(cmp.Or(first, math.MaxUint64), held)
	}
	h.first.Store(first)
}
