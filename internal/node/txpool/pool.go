// Package txpool holds the transactions submitted on this node until they are applied. It bounds
// their memory, serves the clients fairly, and fills a member's events or a follower's batches.
package txpool

import (
	crand "crypto/rand"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/histogram"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/recycle"
)

// transactionOverhead is added to each transaction's size in the pool. It stands for the memory
// needed to track the transaction, so the bound in bytes also bounds the number of transactions.
const transactionOverhead = 256

// workFlight is the flight (from entering an event to being applied) at which a transaction's work
// counts half in the window. Where flights are long, the applier has time for more in each, and
// others hardly notice it.
const workFlight = 4 * time.Millisecond

// credit is how many bytes, with overhead, a client that submits little may send ahead of clients
// that always have commands waiting. It is less while events are small; see creditEvents.
const credit = 1 << 20

// runCost is how many bytes, with overhead, a busy client sends in a row. That is faster, since its
// commands lie together in memory.
const runCost = 1 << 10

// Pool holds the transactions that were submitted on this node and are not applied yet. They pass
// through two queues. The first, Pool.waiting, serves the clients fairly. The second,
// Pool.flying, has the transactions in flight: they have a number and are in an event. They stay
// there until they are applied. If an event goes stale (is never ordered), a new one carries them
// with the same numbers.
//
// Concurrency: safe for use by many goroutines.
type Pool struct {
	room        *room  // the pool's capacity; Submit reserves bytes, which are released when the transaction is applied
	wake        func() // called without mu held when a transaction can be put into an event
	incarnation atomic.Uint64
	splits      atomic.Bool // long publishes are cut into pieces
	stopped     atomic.Bool
	keeps       atomic.Int32 // how many calls of Keep are not settled yet
	start       time.Time    // transaction.since and transaction.flown count from here
	latency     histogram.Recorder
	pacing      pacing
	filled      []Tracer // the Tracers of the last Fill; only the goroutine that calls Fill uses it

	mu      sync.Mutex // guards all fields below
	waiting *fair.Queue[transaction]
	flying  container.FIFO[transaction]
	first   uint64 // number of the oldest flying transaction
	next    int    // how many flying transactions are in events that are not stale
	news    bool   // a transaction began to wait since News was last called
	mixed   bool   // since waiting was last empty, it has got other transactions than reports
	bytes   int    // size of all transactions in the pool, with overhead

	unsettled map[fair.Key]*unsettled // the clients whose CONNECT awaits its verdict
	kept      int                     // how many transactions wait for these verdicts

	window window     // bounds the small transactions in flight
	bulk   bulkWindow // bounds the large transactions in flight
	budget budget
	linger linger

	fragments   bool                    // commands are cut to fit the limit of Fill
	lanes       [command.Lanes + 1]lane // see laneOf
	parts       parts
	salts       *rand.ChaCha8 // source of the transactions' salts; nil until Salt is called
	expected    func() int64  // nil until Expect is called
	expectation []byte        // empty, except during Fill
}

// transaction is a command in the pool, or a piece of one.
type transaction struct {
	command       []byte
	token         effect.Token // the submitter's tag, which is returned with the result
	connect       bool
	awaitsVerdict bool          // see verdict.go
	end           bool          // it ends a connection
	lingers       bool          // see mayLinger
	report        bool          // it reports a client's acknowledgements, and may linger
	large         bool          // it counts in the bulkWindow
	split         bool          // it is sent in pieces even if it fits into an event
	recycles      bool          // its command's memory is from package recycle
	form          form          // a waiting command that is not whole has entered a lane
	offset        int32         // of a piece: where it begins in its command
	total         int32         // of a piece: the length of its command
	cost          int32         // the bytes that it has taken from Pool.room
	work          int32         // extra bytes that it counts because it takes long to apply
	since         time.Duration // when it was submitted
	due           time.Duration // the same, or when it ceased to linger; set with flown
	flown         time.Duration // when it was first put into an event
}

// weight returns how many bytes a small transaction counts in the window.
func (t *transaction) weight() int { return len(t.command) + transactionOverhead + int(t.work) }

// New returns an empty pool with a capacity of the given bytes. It calls wake when a transaction
// can be put into an event.
func New(bytes int, wake func()) *Pool {
	p := &Pool{
		room:    newRoom(bytes),
		wake:    wake,
		start:   time.Now(),
		waiting: fair.NewQueue[transaction](credit),
		flying:  container.FIFO[transaction]{Keep: 1 << 14},
		window:  window{size: firstWindow},
		pacing:  pacing{quorum: func() bool { return false }, held: map[fair.Key]pace.Signal{}},

		unsettled: map[fair.Key]*unsettled{},
	}
	p.waiting.ServeRuns(runCost)
	return p
}

// waits reports whether a transaction can be put into an event now. The caller holds mu.
func (p *Pool) waits() bool {
	if p.budget.answerDue {
		return true
	}
	if p.budget.exceeded {
		return false
	}

	// A transaction that is sent again already counts in its window.
	if p.next < p.flying.Len() {
		return true
	}
	if p.linger.holds {
		return false
	}
	if p.window.shut == p.bulk.shut() {
		return p.waiting.Len() > 0 && !p.window.shut
	}

	// Only one of the two windows is open. It must be the one for the next transaction's size.
	t, _ := p.waiting.Front()
	return t != nil && t.large != p.bulk.shut()
}

// Waiting reports whether a transaction can be put into an event now.
func (p *Pool) Waiting() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waits()
}

// Count returns how many commands are in no event yet.
func (p *Pool) Count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waiting.Len()
}

// OnlyReports reports whether all that waits for an event are reports of acknowledgements.
func (p *Pool) OnlyReports() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.mixed && p.waiting.Len() > 0 && p.next == p.flying.Len()
}

// News reports whether a transaction has become ready for an event since the last call.
func (p *Pool) News() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.waiting.Len() > 0 && !p.waits() {
		return false // p.news stays set; wake is called once the limits allow more transactions in flight
	}

	news := p.news
	p.news = false
	return news && p.waits()
}

// Resubmit queues all flying transactions for another event, because an event that carried some of
// them went stale or was skipped.
func (p *Pool) Resubmit() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.next = 0
	p.parts.sent = p.parts.collected
	p.budget.resubmit()
	p.news = true
}

// Complete finds the results of transactions that this node submitted since its start. It marks
// them as Own, sets their tokens, and removes the transactions from the pool.
func (p *Pool) Complete(results []effect.Result, self int) {
	opened := p.complete(results, self)
	if opened {
		p.wake()
	}
}

// complete does the work of Complete under the lock. It reports whether a limit on the bytes in
// flight, which was reached, has room again, or parts must be sent again.
func (p *Pool) complete(results []effect.Result, self int) (opened bool) {
	now := time.Since(p.start)
	latencies := p.latency.Batch()
	defer latencies.Flush()

	p.mu.Lock()
	defer p.mu.Unlock()

	incarnation := p.incarnation.Load()
	bulkWasShut := p.bulk.shut()
	var freed share
	for i := range results {
		r := &results[i]
		mine := r.Node == self && r.Header.Incarnation == incarnation
		if !mine || r.Header.Number != p.first || p.flying.Len() == 0 {
			continue
		}
		if p.parts.droppedBefore(r) {
			p.restartParts()
			opened = true
		}
		if r.Outcome == effect.Ignored {
			continue
		}
		if r.Collected > 0 { // only a part was applied, so the transaction stays in flight
			r.Own = true
			p.partApplied(r.Collected)
			continue
		}

		t := p.flying.First()
		r.Own = true
		r.Token = t.token
		r.Submitted = p.start.Add(t.since)

		if p.window.shut { // these flights wait behind each other, so they cannot show a longer route
			p.bulk.beginPeriod(now)
		}
		p.bulk.observe(now-t.flown, now)
		if t.large {
			p.bulk.give(t.size(), t.flown, now)
		} else {
			p.window.give(t.weight())
		}

		if t.cost > 0 { // of a split command, only the last piece has a cost
			latencies.Observe(now - t.since)
			p.bytes -= int(t.cost)
			freed.add(p.room, int64(t.cost))
		}
		p.popFlying()
	}
	p.room.giveAll(freed)
	p.updateCrowded()

	windowOpened := p.window.opens()
	bulkOpened := bulkWasShut && !p.bulk.shut()
	opened = opened || windowOpened || bulkOpened
	if opened && bulkWasShut {
		p.news = true
	}
	return opened
}

// popFlying removes the oldest flying transaction. The caller holds mu.
func (p *Pool) popFlying() {
	// Events have copies of the command. A piece has only a part of its memory.
	if t := p.flying.First(); t.recycles && t.form == whole {
		recycle.Put(t.command)
	}

	p.flying.Pop()
	p.first++
	p.parts.collected = 0

	if p.next > 0 {
		p.next--
	} else {
		p.parts.sent = 0 // an earlier copy was applied
	}
}

// Idle tells the pool that the applier has nothing to do, so the window (the limit on the bytes in
// flight) may grow.
func (p *Pool) Idle() { p.change(p.window.idle) }

// Starved tells the pool that the applier is waiting for the transactions in flight, so the window
// may grow up to the size of the pool.
func (p *Pool) Starved() {
	p.change(func() bool { return p.window.starved(int(p.room.usable.Load())) })
}

// change calls the given function under the lock. If it returns true, more transactions may go into
// events, so change calls wake.
func (p *Pool) change(f func() (mustWake bool)) {
	p.mu.Lock()
	mustWake := f()
	p.mu.Unlock()

	if mustWake {
		p.wake()
	}
}

// Oldest returns a number for the oldest transaction, which grows whenever a transaction, a piece
// or a part is applied. ok is false if the pool is empty, or all that it has lingers.
func (p *Pool) Oldest() (number uint64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.first + p.parts.applied, p.pending()
}

// Latency returns how long transactions took from their submission until they were applied.
func (p *Pool) Latency() histogram.Histogram { return p.latency.Read() }

// Load returns how many transactions the pool holds, and their bytes with overhead.
func (p *Pool) Load() (count, bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.kept + p.waiting.Len() + p.flying.Len(), p.bytes
}

// Tracer is implemented by a token's Owner that wants to trace its transaction. Its methods must
// not block.
type Tracer interface {
	// Pooled is called when the transaction has entered the pool.
	Pooled()
	// Packed is called for each event that carries the transaction.
	Packed(event.ID)
}

// Packed tells the Tracers of the last Fill which event was made from it. The same goroutine must
// call both methods.
func (p *Pool) Packed(id event.ID) {
	for _, tracer := range p.filled {
		tracer.Packed(id)
	}
	p.filled = nil
}

// Salt makes Fill add random bytes (a salt) to each transaction from now on, so that nobody can
// guess a short payload from its hash in a receipt. The state machine must be at a level that
// supports receipts.
func (p *Pool) Salt() {
	var seed [32]byte
	_, _ = crand.Read(seed[:]) // never fails

	p.mu.Lock()
	defer p.mu.Unlock()
	p.salts = rand.NewChaCha8(seed)
}

// appendSalt appends a transaction's salt and expectation, if it gets them. The caller holds mu.
func (p *Pool) appendSalt(dst []byte) []byte {
	if p.salts == nil {
		return dst
	}
	dst = command.AppendSalt(dst, p.salts.Uint64(), p.salts.Uint64())
	return append(dst, p.takeExpectation()...)
}
