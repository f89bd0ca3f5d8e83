package node

import (
	"context"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/level"
	"github.com/foxmq/foxmq/internal/replica"
)

// Bounds on one call of Consumer.Applied.
const (
	batchResults = 256
	batchBytes   = 1 << 20 // of transactions, and up to one transaction more
)

// batchCalls is how many functions Do runs between two batches: one may take as long as a batch.
const batchCalls = 4

// tick is the consensus time between two transactions of one event, in ns.
const tick = 1000

// keptEffects is the largest capacity of a result's Effects that is kept for reuse.
const keptEffects = 64

// call is a function to run on the applier's goroutine; done is closed when it has returned.
type call struct {
	f    func(*applier)
	done chan struct{}
}

// Do runs f on the goroutine that owns the machine, between two transactions: every result up to Machine.Index has
// been given to the Consumer, and none after. It returns when f has; ErrStopped if f is never run.
func (b *boot) Do(f func(*replica.Machine)) error {
	return b.call(context.Background(), func(a *applier) { f(a.machine) })
}

// call is Do with access to the whole applier. It gives up when ctx is done: goroutines that Run waits for need that, since the
// applier may have ended already.
func (b *boot) call(ctx context.Context, f func(*applier)) error {
	c := call{f: f, done: make(chan struct{})}
	select {
	case b.calls <- c:
		<-c.done
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-b.over:
		return ErrStopped
	}
}

// applier is the goroutine that owns the machine.
type applier struct {
	node     *Node
	consumer Consumer
	machine  *replica.Machine
	at       standpoint                    // of the machine
	results  []replica.Result              // the batch so far, with the Effects' memory kept beyond its length
	loans    [batchResults]replica.Publish // space for its messages
	bytes    int                           // of the transactions in the batch
	done     int                           // weight of the events that were applied since the last batch
	effects  []byte                        // of the event so far, in canonical form

	standings []standing // memory for the members' as of the batch

	changes map[string][]byte // of the machine's records since the last checkpoint; nil: the record is gone
	jobs    chan<- job        // to the checkpointer, which is idle when one is due
}

func newApplier(n *Node, c Consumer, jobs chan<- job) *applier {
	a := &applier{
		node:     n,
		consumer: c,
		results:  make([]replica.Result, 0, batchResults),
		changes:  map[string][]byte{},
		jobs:     jobs,
	}
	a.adopt(replica.New(len(n.founders), replica.DefaultLimits))
	return a
}

// adopt makes the machine that of this node's list.
func (a *applier) adopt(m *replica.Machine) {
	a.machine = m
	m.Trust(a.node.signed)
	m.Lend(nil) // until release: it would not clear the loans of a replay, which refer to whole events
	m.Seat(a.node.list)
}

func (a *applier) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-a.node.calls:
			a.serve(c)
		case <-a.node.backlog.ready:
			a.rounds(ctx)
		}
	}
}

func (a *applier) serve(c call) {
	defer close(c.done)
	c.f(a)
}

// rounds applies the rounds in the backlog, until ctx is done.
func (a *applier) rounds(ctx context.Context) {
	for _, s := range a.node.backlog.take() {
		if a.node.ended() {
			a.done += s.weight()
			continue
		}
		for i := range s.Events {
			if ctx.Err() != nil {
				a.flush()
				return
			}
			a.event(&s.Events[i])
		}
		a.at.pass(&s.Round)
		if s.snapshot != nil {
			a.take(&s)
		}
	}
	a.flush()
	if a.node.backlog.Bytes() == 0 {
		a.node.pool.Idle()
	}
}

func (a *applier) event(o *consensus.Ordered) {
	a.node.graph.Applying(o.Event, a.machine.Index()+1)
	a.machine.Enter(o.Event.ID())
	a.effects = a.effects[:0]
	o.Event.EachTransaction(func(i int, tx []byte) {
		if a.beyond() {
			return
		}
		last := len(a.results)
		a.results = a.results[:last+1]
		a.machine.Apply(o.Time+int64(i)*tick, a.node.list.Members[o.Event.Creator].Number, tx, &a.results[last])
		a.node.cfg.History.Append(a.machine, &a.results[last])
		a.effects = a.results[last].AppendDigest(a.effects)
		a.bytes += len(tx)
		if len(a.results) == batchResults || a.bytes >= batchBytes {
			a.flush()
		}
	})
	a.link(o)
	a.done += weight(o)
}

// beyond reports whether the machine is at a higher level than this program supports. Then nothing more is applied, voted on or
// written.
func (a *applier) beyond() bool {
	if a.machine.Level() <= level.Highest {
		return false
	}
	a.node.fail(level.ErrUnsupported)
	return true
}

// link adds an applied event to the hash of the stream.
func (a *applier) link(o *consensus.Ordered) {
	if o.Event.Transactions() > 0 {
		a.node.chain.Store(a.node.chain.Load().Next(o, a.machine.Index(), a.effects))
	}
}

// flush gives the batch to the Consumer, and then runs functions that wait in Do.
func (a *applier) flush() {
	if len(a.results) > 0 {
		a.node.rose(a.machine.Level())
		if a.node.cfg.Clock.Agreed(a.machine.Time()) {
			a.node.wake()
		}
		a.node.watchDeadline(a.machine)
		a.watchMembers()
		a.node.pool.Complete(a.results, a.node.number())
		a.watchPoll()
		a.node.ownDone(a.results)
		a.node.graph.Applied(a.results)
		a.consumer.Applied(a.results)
		a.publishProgress()
		a.release()
	}
	a.node.backlog.done(a.done) // when the pool knows: what it has in events is in the backlog, or elsewhere
	a.done = 0
	for range batchCalls {
		select {
		case c := <-a.node.calls:
			a.serve(c)
		default:
			return
		}
	}
}

// publishProgress publishes the index and time of the last transaction.
func (a *applier) publishProgress() {
	a.node.reached.Store(a.machine.Time())
	a.node.gaps.Store(a.machine.Gaps())
	a.node.applied.Store(a.machine.Index())
	counts := a.machine.Counts()
	a.node.counts.Store(&counts)
}

// release empties the batch and drops its references to messages and tokens.
func (a *applier) release() {
	for i := range a.results {
		effects := a.results[i].Effects
		clear(effects)
		if cap(effects) > keptEffects {
			effects = nil
		}
		a.results[i] = replica.Result{Effects: effects}
	}
	clear(a.loans[:len(a.results)])
	a.machine.Lend(a.loans[:])
	a.results, a.bytes = a.results[:0], 0
}
