// Package txpool holds what was submitted on this node until it is applied: it limits and orders the clients, and gives events their
// transactions.
package txpool

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/histogram"
)

// transactionOverhead is what a transaction counts in the pool beside its bytes. It stands for the memory that
// tracking it takes, and so one bound in bytes bounds the number of transactions too.
const transactionOverhead = 256

// credit is how much a client that submits little may send ahead of clients that always have more, in bytes with overhead.
const credit = 1 << 20

// Pool holds the transactions that were submitted on this node and are not applied yet. They pass two queues: waiting, where
// clients take turns, and flying, for those that have a number and are in an event. A flying transaction stays in the pool until
// it is applied: if its event goes stale, another event carries it, with the same number.
//
// Concurrency: safe for use by many goroutines.
type Pool struct {
	room        *room  // taken by Submit, given back when the transaction is applied
	wake        func() // called without mu held when there is news
	incarnation atomic.Uint64
	splits      atomic.Bool // see Split
	stopped     atomic.Bool
	epoch       time.Time // zero of transaction.since
	latency     histogram.Meter
	filled      []Follower // of the last Fill; its caller's

	mu        sync.Mutex
	waiting   *fair.Queue[transaction]    // guarded by mu
	flying    container.FIFO[transaction] // guarded by mu
	first     uint64                      // number of the oldest flying transaction; guarded by mu
	next      int                         // of flying, how many the newest events carry; the rest fly again; guarded by mu
	news      bool                        // something came to wait since News was last called; guarded by mu
	bytes     int                         // of all transactions here, with overhead; guarded by mu
	window    window                      // of the small flying ones; guarded by mu
	bulk      bulkWindow                  // of the large ones; guarded by mu
	splitting splitting                   // guarded by mu
	salts     *rand.ChaCha8               // nil before Salt; guarded by mu
}

// transaction is a command in the pool.
type transaction struct {
	command []byte
	token   replica.Token
	connect bool
	split   bool          // it travels in pieces
	piece   uint8         // which of them this is
	cost    int32         // the room that it has taken
	since   time.Duration // when it was submitted
	flown   time.Duration // when it was first put into an event
}

func (t *transaction) large() bool { return t.split || t.cost >= largeCost }

// New returns an empty pool with room for so many bytes. It calls wake when there is news for the loop that makes events.
func New(bytes int, wake func()) *Pool {
	return &Pool{
		room:    newRoom(bytes),
		wake:    wake,
		epoch:   time.Now(),
		waiting: fair.NewQueue[transaction](credit),
		flying:  container.FIFO[transaction]{Keep: 1 << 14},
		window:  window{size: firstWindow},
	}
}

// Withdraw takes a client's CONNECT back, if it is in no event yet. The token's Owner must be comparable.
func (p *Pool) Withdraw(from fair.Key, token replica.Token) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	t, ok := p.waiting.Remove(from, func(t *transaction) bool { return t.connect && t.token == token })
	if ok {
		p.bytes -= int(t.cost)
		p.room.give(int64(t.cost))
	}
	return ok
}

// waits reports whether there is something for an event to carry. The caller holds mu.
func (p *Pool) waits() bool {
	if p.next < p.flying.Len() {
		return true
	}
	if p.window.shut == p.bulk.shut() {
		return p.waiting.Len() > 0 && !p.window.shut
	}
	t, _ := p.waiting.Front()
	return t != nil && t.large() != p.bulk.shut()
}

// Waiting reports whether there is something for an event to carry.
func (p *Pool) Waiting() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waits()
}

// News reports whether something came to wait since it was last called.
func (p *Pool) News() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting.Len() > 0 && !p.waits() {
		return false // it is news still when more may fly, and wake is called then
	}
	news := p.news
	p.news = false
	return news && p.waits()
}

// Fill appends to payload what waits, as transactions of that incarnation, as long as the payload stays within
// limit bytes; but at least one. The incarnation of the first call stays, also in the graphs of later lists of members.
func (p *Pool) Fill(payload []byte, incarnation uint64, limit int) []byte {
	p.incarnation.CompareAndSwap(0, incarnation)
	incarnation = p.incarnation.Load()
	p.mu.Lock()
	defer p.mu.Unlock()
	first, size, now := p.next, len(payload), time.Since(p.epoch)
	for p.waits() {
		again := p.next < p.flying.Len()
		var t *transaction
		if again {
			t = p.flying.At(p.next)
		} else {
			t = p.front()
		}
		more := t.size() + replica.MaxHeader + 8
		if size > 0 && size+more > limit {
			break
		}
		size += more
		if !again {
			p.launch(t, now)
		}
		p.next++
	}
	payload = slices.Grow(payload, size-len(payload)) // the event keeps all of it
	var number []byte
	for i := first; i < p.next; i++ {
		header := replica.Header{Incarnation: incarnation, Number: p.first + uint64(i)}
		number = header.Append(p.appendSalt(number[:0]))
		t := p.flying.At(i)
		payload = t.appendTo(payload, number)
		if f, ok := t.token.Owner.(Follower); ok {
			p.filled = append(p.filled, f)
		}
	}
	return payload
}

// launch moves the transaction that front has returned to the flying ones. The caller holds mu.
func (p *Pool) launch(t *transaction, now time.Duration) {
	if t.split {
		p.flying.Push(p.popPiece(*t))
	} else {
		p.flying.Push(*t)
		p.waiting.Pop()
	}
	t = p.flying.At(p.flying.Len() - 1)
	t.flown = now
	if t.large() {
		p.bulk.take(t.size(), now)
	} else {
		p.window.take(int(t.cost))
	}
}

// Again makes all flying transactions wait for another event: one that carried some of them went stale.
func (p *Pool) Again() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next = 0
	p.news = true
}

// Complete marks each of the results whose transaction was submitted here in this boot as Own, with its token,
// and forgets the transaction.
func (p *Pool) Complete(results []replica.Result, self int) {
	if p.complete(results, self) {
		p.wake()
	}
}

// complete reports whether what waits need not be held any more.
func (p *Pool) complete(results []replica.Result, self int) (news bool) {
	now, waits := time.Since(p.epoch), p.latency.Batch()
	defer waits.Flush()
	p.mu.Lock()
	defer p.mu.Unlock()
	incarnation, held := p.incarnation.Load(), p.bulk.shut()
	var freed share
	for i := range results {
		r := &results[i]
		mine := r.Node == self && r.Header.Incarnation == incarnation && r.Outcome != replica.Ignored
		if !mine || r.Header.Number != p.first || p.flying.Len() == 0 {
			continue
		}
		t := p.flying.First()
		r.Own, r.Token = true, t.token
		p.bulk.observe(now - t.flown)
		if t.large() {
			p.bulk.give(t.size(), t.flown, now)
		} else {
			p.window.give(int(t.cost))
		}
		if t.cost > 0 { // not for a piece before the last
			waits.Observe(now - t.since)
			p.bytes -= int(t.cost)
			freed.add(p.room, int64(t.cost))
		}
		p.flying.Pop()
		p.first++
		p.next = max(p.next-1, 0)
	}
	p.room.giveAll(freed)
	opened := p.window.opens() || held && !p.bulk.shut()
	p.news = p.news || opened && held
	return opened
}

// Idle says that the applier has nothing to do.
func (p *Pool) Idle() {
	if p.grow((*window).idle) {
		p.wake()
	}
}

// Starved says that the applier waits for what flies.
func (p *Pool) Starved() {
	if p.grow(func(w *window) bool { return w.starved(int(p.room.size)) }) {
		p.wake()
	}
}

// grow reports whether what waits need not be held any more.
func (p *Pool) grow(by func(*window) bool) (news bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return by(&p.window)
}

// Oldest returns the number of the oldest transaction, which changes whenever one is applied; false if there is none.
func (p *Pool) Oldest() (number uint64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.first, p.waiting.Len()+p.flying.Len() > 0
}

// Incarnation returns that of this boot, 0 before its first event is made.
func (p *Pool) Incarnation() uint64 { return p.incarnation.Load() }

// Latency returns how long transactions took from their submission until they were applied.
func (p *Pool) Latency() histogram.Histogram { return p.latency.Read() }

// Load returns how many transactions the pool holds, and their bytes with overhead.
func (p *Pool) Load() (count, bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waiting.Len() + p.flying.Len(), p.bytes
}
