package sim

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// venue is a cluster in which bids race.
type venue struct {
	members int
	layout  Layout
	delay   int64 // δ, the mean one-way delay, in ns
}

// role is the first byte of a transaction on a track. The number of the race follows.
type role byte

const (
	traffic role = iota
	message      // its client waits for the answer
	task
	rightfulBid // the earlier bid, or that of a correct member
	rivalBid    // the later bid, or that of a faulty member
)

func parseRaceTransaction(tx []byte) (role, uint32) {
	return role(tx[0]), binary.BigEndian.Uint32(tx[1:])
}

// track runs real drivers and engines in virtual time, one race after another. Unlike a World, it
// lets a faulty member choose what its driver sees. Processing takes no time, and no message is
// lost.
type track struct {
	venue
	t      *testing.T
	random *rand.Rand

	plain  bool  // no member marks refills, or waits for them
	jitter int64 // up to so many ns are added to each message's delay
	tally  tally

	links    [][]link
	arrivals [][]int64 // for each link, when its last message arrives
	racers   []*racer
	correct  []*racer

	now       int64
	actions   container.Heap[action]
	scheduled uint64 // actions so far

	race    uint32 // the number of the present race
	decided bool   // a correct member has ordered a bid of that race
	winner  role   // the first such bid
}

// tally counts the events on a track, and the ordered messages of racer.publish.
type tally struct {
	events, messages int
	waited           int64 // by all these messages together, in ns
}

// newTrack connects the members. If they have tricks, f of them are faulty; the seed says which.
func newTrack(t *testing.T, v venue, tricks *tricks, seed int) *track {
	tr := &track{
		venue:  v,
		t:      t,
		random: rand.New(rand.NewPCG(uint64(seed), 1)),
		links:  newLinks(&Scenario{Members: v.members, Layout: v.layout, Delay: v.delay}),
		now:    startTime,
	}

	for i := range v.members {
		r := &racer{track: tr, index: i}
		if tricks != nil && (i+seed)%v.members < faults(v.members) {
			r.cheat = newCheat(r, *tricks)
		} else {
			r.driver = driver.New(r.config())
			tr.correct = append(tr.correct, r)
		}
		tr.racers = append(tr.racers, r)
		tr.arrivals = append(tr.arrivals, make([]int64, v.members))
	}

	for _, r := range tr.racers {
		for peer := range v.members {
			if peer != r.index {
				r.driver.Connected(peer, tr.now)
			}
		}
		r.handleReady()
	}
	return tr
}

// delays converts a multiple of δ to ns.
func (tr *track) delays(n float64) int64 { return int64(n * float64(tr.delay)) }

// fork returns random numbers that do not depend on what else happens on the track.
func (*track) fork(seed int) *rand.Rand { return rand.New(rand.NewPCG(uint64(seed), 2)) }

func (tr *track) after(ns int64, do func()) {
	tr.scheduled++
	tr.actions.Push(action{at: tr.now + ns, order: tr.scheduled, do: do})
}

func (tr *track) advance(ns int64) {
	end := tr.now + ns
	for len(tr.actions) > 0 && tr.actions[0].at <= end {
		next := tr.actions.Remove(0)
		tr.now = next.at
		next.do()
	}
	tr.now = end
}

// warmUp lets the members measure their delays.
func (tr *track) warmUp() {
	end := tr.now + tr.delays(100)
	for _, r := range tr.correct {
		r.makeTraffic(lightTraffic, func() bool { return tr.now < end })
	}
	tr.advance(end - tr.now)
}

// runRace calls start, and returns the bid that is then ordered first.
func (tr *track) runRace(start func()) role {
	tr.race++
	tr.decided = false
	start()

	deadline := tr.now + tr.delays(1000)
	for !tr.decided {
		if tr.now > deadline {
			tr.t.Fatalf("%+v: no bid of race %d is ordered", tr.venue, tr.race)
		}
		tr.advance(tr.delay)
	}
	return tr.winner
}

// racer is a member on a track.
type racer struct {
	*track
	index  int
	driver *driver.Driver
	cheat  *cheat // nil if the member is correct
	down   bool   // it sends nothing

	pool     [][]byte // transactions that are in no event yet
	flying   []flight // messages that are not ordered yet, the oldest first
	nextTick int64
}

// flight is a message under way.
type flight struct {
	since    int64
	answered func()
}

func (r *racer) config() driver.Config {
	return driver.Config{
		Members: r.members,
		Self:    r.index,
		Domain:  domain,
		Source:  r,
		Coin:    func() byte { return byte(r.random.Uint32()) },
		Refills: func() bool { return !r.plain },
		Count:   func() int { return len(r.pool) },
		Link: func(peer int) driver.Link {
			return driver.Link{RoundTrip: 2 * r.links[r.index][peer].mean, Replies: true}
		},
	}
}

// Waiting implements driver.Source.
func (r *racer) Waiting() bool { return len(r.pool) > 0 }

// Fill implements driver.Source.
func (r *racer) Fill(payload []byte, _ uint64, _ int) []byte {
	for _, tx := range r.pool {
		payload = event.AppendTransaction(payload, tx)
	}
	r.pool = nil
	return payload
}

func (r *racer) submit(what role) {
	r.pool = append(r.pool, binary.BigEndian.AppendUint32([]byte{byte(what)}, r.race))
	r.driver.Submitted(r.now)
	r.handleReady()
}

// publish submits a message, and calls answered when this member has ordered it.
func (r *racer) publish(answered func()) {
	r.flying = append(r.flying, flight{r.now, answered})
	r.submit(message)
}

// answer answers the messages in an ordered event of this member.
func (r *racer) answer(e *event.Event) {
	for _, tx := range e.AllTransactions {
		if what, _ := parseRaceTransaction(tx); what != message {
			continue
		}

		f := r.flying[0]
		r.flying = r.flying[1:]
		r.tally.messages++
		r.tally.waited += r.now - f.since
		r.after(0, f.answered)
	}
}

// Mean gaps between the transactions of one member, in δ.
const (
	lightTraffic = 2
	heavyTraffic = 0.1
)

// makeTraffic submits transactions at random times, whenever busy returns true.
func (r *racer) makeTraffic(gap float64, busy func() bool) {
	if busy() {
		r.submit(traffic)
	}
	r.after(r.delays(gap*r.random.ExpFloat64()), func() { r.makeTraffic(gap, busy) })
}

// carries reports whether an event has a transaction of the present race in this role.
func (r *racer) carries(e *event.Event, wanted role) bool {
	for _, tx := range e.AllTransactions {
		if what, race := parseRaceTransaction(tx); what == wanted && race == r.race {
			return true
		}
	}
	return false
}

func (r *racer) handleReady() {
	ready := r.driver.Ready()
	for _, s := range ready.Send {
		r.send(s.To, s.Message)
	}

	if r.cheat != nil {
		r.cheat.noticeOwnBid(ready.Persist)
	} else {
		if len(ready.Stale) > 0 {
			r.t.Fatalf("%+v: an event of the correct member %d is stale", r.venue, r.index)
		}
		r.apply(ready.Ordered)
	}

	r.driver.Advance()
	r.scheduleTick()
}

// send delivers a message after the link's delay, with a jitter of a tenth, and in order.
func (r *racer) send(to int, m *event.Message) {
	if r.down || r.racers[to].down {
		return
	}

	mean := r.links[r.index][to].mean
	delay := mean - mean/20 + r.random.Int64N(mean/10+r.jitter+1)
	arrival := max(r.now+delay, r.arrivals[r.index][to])
	r.arrivals[r.index][to] = arrival

	r.after(arrival-r.now, func() {
		if peer := r.racers[to]; peer.cheat != nil {
			peer.cheat.intercept(r.index, m)
		} else {
			peer.receive(r.index, m)
		}
	})
}

func (r *racer) receive(from int, m *event.Message) {
	r.driver.Receive(from, m, r.now)
	r.handleReady()
}

// apply stands for a correct member's subscribers: its agent bids as soon as it gets a task.
func (r *racer) apply(rounds []consensus.Round) {
	for _, round := range rounds {
		for _, ordered := range round.Events {
			if r.carries(ordered.Event, task) {
				r.after(0, func() { r.submit(rightfulBid) })
			}
			if ordered.Event.Creator == r.index {
				r.tally.events++
				r.answer(ordered.Event)
			}
			r.noteWinner(ordered.Event)
		}
	}
}

// noteWinner ends the race at its first bid. No member bids in both roles, so an event has only
// one.
func (r *racer) noteWinner(e *event.Event) {
	for _, bid := range []role{rightfulBid, rivalBid} {
		if !r.decided && r.carries(e, bid) {
			r.decided = true
			r.winner = bid
		}
	}
}

func (r *racer) scheduleTick() {
	due := r.driver.NextTick()
	earlierOneWaits := r.now < r.nextTick && r.nextTick <= due
	if due == 0 || earlierOneWaits {
		return
	}

	due = max(due, r.now+1000) // time must pass, even if the driver keeps asking for a tick at once
	r.nextTick = due
	r.after(due-r.now, func() {
		if r.nextTick == due {
			r.driver.Tick(r.now)
			r.handleReady()
		}
	})
}
