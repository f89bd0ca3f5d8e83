package node

import (
	"time"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// tickInterval is the shortest time between two ticks (no-op commands that advance consensus time)
// of a node, in ns. It is also how long each node waits for the previous member in the list to
// submit a tick.
const tickInterval = int64(time.Second)

// The state machine's running clock times delayed messages, claims and the like. It leaves out
// pauses in which nothing was ordered, so it needs the next transaction within a short time, the
// beat. While something waits for that clock, these times replace tickInterval.
const (
	beatInterval = int64(20 * time.Millisecond)  // the shortest time between two ticks of a node
	beatStagger  = int64(200 * time.Millisecond) // how long each node waits for the one before it
)

// deadline is the steady time at which the state machine has something to do, and the node that
// is responsible for it.
type deadline struct {
	at   int64
	node int
	beat int64 // the running clock's beat in ns, at least 1; 0 if nothing waits for that clock
}

// watchDeadline copies the state machine's deadline for the consensus loop. The applier calls it
// before handleOwnResults, so that the loop does not submit a second tick for a deadline that has
// already passed.
func (n *Node) watchDeadline(m *replica.Machine) {
	var next *deadline
	if at, node, ok := m.Deadline(); ok {
		next = &deadline{at: at, node: node}
	}
	if beat, node, ok := m.Beat(); ok {
		if next != nil {
			beat = min(beat, next.at-m.Time())
		}
		next = &deadline{at: m.Time() + beat, node: node, beat: max(beat, 1)}
	}
	last := n.deadline.Load()
	if last == nil && next == nil || last != nil && next != nil && *last == *next {
		return
	}
	n.deadline.Store(next)
	n.wake()
}

// Kinds of effect.Token for the node's own commands.
const (
	tokenTick = iota
	tokenSuspect
	tokenProof
)

// handleOwnResults handles the results of transactions that this package has submitted itself.
func (n *Node) handleOwnResults(results []effect.Result) {
	if !n.ticking.Load() && n.suspecting.Load() == 0 && !n.proof.pending() && n.barriers.Load() == 0 {
		return
	}
	for i := range results {
		r := &results[i]
		if b, ok := r.Token.Owner.(*barrier); ok && r.Own {
			b.applied(r)
			r.Token = effect.Token{}
			n.barriers.Add(-1)
		}
		if !r.Own || r.Token.Owner != n.shared {
			continue
		}
		switch r.Token.Kind {
		case tokenTick:
			n.ticking.Store(false)
		case tokenSuspect:
			n.suspecting.Add(-1)
		case tokenProof:
			n.proof.applied.Add(1)
			n.noteOrdered()
		}
		r.Token = effect.Token{}
		n.wake()
	}
}

// nextTick returns when this node should submit a tick, on the clock Config.Now, or 0 for never.
//
// Without transactions consensus time stands still, and the state machine's deadlines never pass.
// So a node submits a tick when its own clock passes a deadline: first the responsible node, then
// the next member in the list, in case the first is down or late. If the tick's consensus time is
// still before the deadline, another tick follows, but only after the first is applied; otherwise
// ticks would pile up while there is no quorum.
//
// A node that is suspected to be dead also submits a tick, to prove that it is alive. A node that
// does not keep up submits none, so that the others take over its work.
func (l *loop) nextTick() int64 {
	d, p := l.node.deadline.Load(), l.node.driverStatus.Load()
	if p == nil || p.State != driver.Active || l.node.ticking.Load() || l.node.verdict.Load().Behind {
		return 0
	}
	suspected := l.node.suspected()
	if d == nil && suspected {
		return l.ticked + tickInterval
	}
	if d == nil {
		return 0
	}
	members := len(l.node.peers)
	rank := (l.node.cfg.Self - max(0, l.node.list.Slot(d.node)) + members) % members
	stagger, interval := tickInterval, tickInterval
	if d.beat > 0 { // the interval grows with the beat, or a node whose clock is ahead would tick all the time
		stagger, interval = beatStagger, min(max(d.beat/2, beatInterval), tickInterval)
	}
	at := max(d.at-l.node.cfg.Clock.SteadyAhead()+int64(rank)*stagger, l.ticked+interval)
	if suspected { // never later than without the suspicion, or a faulty member could slow the running clock
		return min(at, l.ticked+tickInterval)
	}
	return at
}

// tick submits a tick if one is due. If the pool is full, none is needed, because the waiting
// transactions advance the time.
func (l *loop) tick(now int64) {
	at := l.nextTick()
	if at == 0 || at > now {
		return
	}
	l.ticked = now
	l.node.ticking.Store(true)
	if l.submit(&command.Tick{}, effect.Token{Owner: l.node.shared, Kind: tokenTick}) != nil {
		l.node.ticking.Store(false)
	}
}

// submitTick submits a tick if the pool is empty or all that it has lingers, so that rounds are
// decided. Since it adds nothing to a pool that is in use, frequent calls, as for a peer that keeps
// asking for a checkpoint, cause no more load than one client.
func (n *Node) submitTick() {
	if _, pending := n.pool.Oldest(); !pending {
		_ = n.pool.TrySubmit(fair.Key{}, &command.Tick{}, effect.Token{}) // fails if the pool is full
	}
}
