package sim

import (
	"math/rand/v2"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Network has the parameters of the links. Delay is the mean one-way delay over all pairs of
// members, in ns, and the scenario's unit of time. Jitter is the variation of a message's delay,
// relative to that of its link. Loss, Duplicates and Held are probabilities per message.
type Network struct {
	Layout           Layout
	Delay            int64
	Jitter           float64
	Loss, Duplicates float64
	Held             float64 // probability that a message is overtaken by many later ones
	Slow             int     // number of one-way links that are always ten times as slow
	Rate             int64   // bytes per second of each bottleneck; 0 means unlimited
	Thin             int     // so many members, the last ones, have one bottleneck each way; 0: each link has its own
	Buffer           int64   // for how many ns one sender's data may wait at a bottleneck
	Queue            int     // bytes that may wait at a link's sender; if they are exceeded, all are dropped
	Storm            bool    // single directions of links become slow and fast again all the time
	Stalemate        bool    // delays are chosen so that elections take many rounds
	Episodes         bool    // partitions begin and heal repeatedly
	Cuts             Cuts    // type of the partitions
}

// networkKinds generate scenarios with network faults.
var networkKinds = []kind{
	{"equal", 1, func(s *Scenario, r *rand.Rand) { s.size(r) }},
	{"jitter", 1, func(s *Scenario, r *rand.Rand) { s.size(r); s.Jitter = 1.6 }},
	{"us-eu", 1, func(s *Scenario, r *rand.Rand) { s.size(r); s.stretch(pick(r, TwoLocations, Atlantic), 42e6) }},
	{"seven regions", 1, func(s *Scenario, r *rand.Rand) { s.size(r); s.stretch(Global, 70e6) }},
	{"lossy", 1, lossy},
	{"reorder", 1, func(s *Scenario, r *rand.Rand) { s.size(r); s.Held = pick(r, 0.01, 0.1, 0.5) }},
	{"bandwidth", 1, narrow},
	{"thin links", 1, thin},
	{"slow links", 1, func(s *Scenario, r *rand.Rand) { s.size(r); s.Slow = 1 + r.IntN(s.Members) }},
	{"silent f", 1, silent},
	{"partition 2/2", 1, func(s *Scenario, _ *rand.Rand) { s.Episodes, s.Cuts = true, Halves }},
	{"partition 3/1", 1, func(s *Scenario, _ *rand.Rand) { s.Episodes, s.Cuts = true, OneAlone }},
	{"one-way cuts", 1, oneWay},
	{"far member", 1, farMember},
	{"storm", 1, stormy},
}

// size randomly chooses the number of members. Large clusters are rare, because their runs
// take long.
func (s *Scenario) size(r *rand.Rand) {
	s.Members = pick(r, 1, 2, 3, 4, 4, 4, 4, 4, 4, 4, 5, 6, 7, 7, 7, 7)
	switch n := r.IntN(1000); {
	case n < 1:
		s.Members = 31
	case n < 20:
		s.Members = pick(r, 8, 10, 13)
	}
}

// stretch sets the members' locations and the mean delay, and adapts the rate of transactions to
// that delay.
func (s *Scenario) stretch(l Layout, delay int64) {
	s.Layout = l
	s.Delay = delay
	s.Gap = 3 * delay
}

// lossy loses and duplicates messages.
func lossy(s *Scenario, r *rand.Rand) {
	s.size(r)
	s.Loss, s.Duplicates = pick(r, 0.02, 0.1, 0.3), pick(r, 0, 0.1)
}

// narrow limits the bandwidth of links to about the traffic of the run, or less, so that messages
// queue up.
func narrow(s *Scenario, r *rand.Rand) {
	s.size(r)
	s.Rate = int64(s.Members) * pick[int64](r, 5e3, 20e3, 50e3)
	s.Queue = 64 << 10
	s.Buffer = pick[int64](r, 10e6, 100e6, 1e9)
}

// silent generates a cluster with f members that never start, and some slow links.
func silent(s *Scenario, r *rand.Rand) {
	s.size(r)
	s.Dead, s.Slow = faults(s.Members), r.IntN(3)
}

// oneWay cuts links in one direction only.
func oneWay(s *Scenario, r *rand.Rand) {
	s.size(r)
	s.Episodes, s.Cuts = true, pick(r, OneWay, OneDeaf, OneMute, Chain)
}

// farMember generates a cluster of members near each other and one that is far away.
func farMember(s *Scenario, r *rand.Rand) {
	s.Members = pick(r, 4, 4, 5, 7)
	s.stretch(Remote, 50e6)
}

// stormy generates a cluster of correct nodes on links whose speed keeps changing. Elections take
// longer, and nodes often reach a round through another node's event instead of by themselves.
func stormy(s *Scenario, r *rand.Rand) {
	s.Members = 4 + r.IntN(4)
	s.Jitter = 1
	s.Storm = true
	s.Gap = 20e6
}

// randomNetwork chooses among equal links, jitter, two locations far apart, and a LAN.
func (n *Network) randomNetwork(r *rand.Rand) {
	n.Delay, n.Jitter = 10e6, 0.02
	switch r.IntN(4) {
	case 0:
	case 1:
		n.Jitter = 1
	case 2:
		n.Layout = TwoLocations
		n.Delay = 32e6
		n.Jitter = 0.1
	case 3:
		n.Delay, n.Jitter = 1e6, 0.5
	}
	n.Loss = pick(r, 0, 0, 0.01, 0.05, 0.2)
	n.Duplicates = pick(r, 0, 0, 0.05)
}

// network decides when and whether a message arrives.
type network struct {
	w     *World
	links [][]link // indexed by sender, then receiver
}

func newNetwork(w *World) *network {
	n := &network{w: w, links: newLinks(&w.sc)}
	for range w.sc.Slow {
		l := &n.links[w.rng.IntN(w.sc.Members)][w.rng.IntN(w.sc.Members)]
		l.mean *= 10
	}
	n.placeBottlenecks()
	return n
}

// eachLink calls f with every link, ordered by sender and then by receiver.
func (n *network) eachLink(f func(from, to int, l *link)) {
	for from, row := range n.links {
		for to := range row {
			f(from, to, &row[to])
		}
	}
}

// delay returns the random time that a message from one member to another takes.
func (n *network) delay(from, to int) int64 {
	mean := n.links[from][to].mean
	spread := int64(float64(mean) * n.w.sc.Jitter)
	return max(1000, mean-spread/2+n.w.between(0, spread+1)) * max(1, n.links[from][to].lag)
}

// storm slows down most links from one random member, and a few others. It repeats with new choices
// until the faults end.
func (n *network) storm() {
	w := n.w
	slow := w.rng.IntN(w.sc.Members)
	n.eachLink(func(from, _ int, l *link) {
		l.lag = 1
		if from == slow && w.chance(0.8) || w.chance(0.1) {
			l.lag = w.between(3, 12)
		}
	})
	if !w.ended {
		w.after(w.between(3*w.sc.Delay, 20*w.sc.Delay), n.storm)
	} else {
		n.balance()
	}
}

// send transmits a message, which may be lost or duplicated. If the receiver is a Byzantine member
// that runs two nodes, which of them gets the message is decided on arrival.
func (n *network) send(from, to int, m *event.Message) {
	w := n.w
	l := &n.links[from][to]
	if l.cut || !w.ended && w.chance(w.sc.Loss) {
		return
	}

	life := w.members[to].life // a connection ends with the process
	deliver := func() {
		if life == w.members[to].life && !l.cut {
			w.deliver(from, to, l.distortion.report(m))
		}
	}
	travel := func(wait int64) {
		w.after(wait+n.delay(from, to)+n.held(), deliver)
		if w.chance(w.sc.Duplicates) {
			w.after(wait+n.delay(from, to)+n.delay(from, to)+n.held(), deliver)
		}
	}

	size := sizeOf(m)
	switch {
	case l.bottleneck == nil:
		l.received += uint64(size)
		travel(0)
	case len(l.queue) > 1 && l.queued+size > w.sc.Queue:
		l.dropQueue()
		w.after(0, func() { w.tellLost(from, to) })
	default:
		n.enqueue(l, &transfer{unsent: size, travel: travel})
	}
}

// held returns the random time for which a message is held back while others overtake it.
func (n *network) held() int64 {
	if w := n.w; w.chance(w.sc.Held) {
		return w.between(0, 40*w.sc.Delay)
	}
	return 0
}

// tellLost tells a member's drivers that their message queue for another member was dropped.
func (w *World) tellLost(from, to int) {
	for _, h := range w.members[from].hosts {
		if h.up() {
			h.driver.Lost(to, h.clock())
			h.handleReady()
		}
	}
}

// deliver gives a message to the member's nodes, or to its puppet (a Byzantine member without
// a driver).
func (w *World) deliver(from, to int, m *event.Message) {
	w.addToTrace('d', from, to, nil)
	w.watchMessage(from, to, m)
	if w.chance(0.05) {
		m = resign(w, m)
	}
	t := &w.members[to]
	if t.puppet != nil {
		t.puppet.receive(from, m)
	}
	if m.Outlines { // only the wire makes them incomplete
		m, _ = event.DecodeMessage(m.Append(nil), domain) // a driver's message is well-formed
	}
	for _, h := range t.hosts {
		if h.receivesFrom(from) {
			h.receive(from, m)
		}
	}
}

// resign returns the message with different signatures. Nodes may hold different valid signatures
// of the same event, and consensus must not depend on that.
func resign(w *World, m *event.Message) *event.Message {
	c := *m
	c.Events = container.Map(m.Events, func(e *event.Event) *event.Event {
		return withSignature(*e, byte(w.rng.Uint32()))
	})
	return &c
}

// withSignature returns a copy of an event whose signature starts with the given byte.
func withSignature(e event.Event, first byte) *event.Event {
	e.Signature[0] = first
	return &e
}

// eachHost calls f with every node that runs, by index.
func (w *World) eachHost(f func(*host)) {
	for i := range w.members {
		for _, h := range w.members[i].hosts {
			if h.started && !h.crashed {
				f(h)
			}
		}
	}
}

// stalled generates a cluster of correct members with an adversary that controls the delays
// to prolong elections. In about half of the runs, an election lasts until voters vote at
// random (consensus.Config.CoinPeriod).
func stalled(s *Scenario, r *rand.Rand) {
	s.Members = pick(r, 4, 4, 4, 4, 4, 4, 5, 7)
	s.Delay = 4e6
	s.Jitter = 0.02
	s.Gap = 20e6
	s.Stalemate = true
}

// stalemate changes the delays whenever a round is decided, and keeps them until the next one is.
func (w *World) stalemate(decided uint64) {
	now := w.check.rounds()
	if w.ended {
		w.net.balance()
		return
	}
	if now > decided {
		w.net.unbalance()
	}
	w.after(w.sc.Delay, func() { w.stalemate(now) })
}

// unbalance chooses a member whose messages are late for all but one other member. Some members
// then learn of its witness (first event in a round) before they vote on it and some after, which
// splits their votes. With suitable delays the votes of later rounds stay split too, because each
// member counts the votes that reach it first.
func (n *network) unbalance() {
	rng := n.w.rng
	roles := rng.Perm(len(n.links))
	slow, confidant := roles[0], roles[len(roles)-1]
	far := 3 + rng.Int64N(15)
	n.eachLink(func(from, to int, l *link) {
		l.lag = 1 + rng.Int64N(3)
		if from == slow && to != confidant {
			l.lag = far + rng.Int64N(5)
		}
	})
}

// balance ends all extra delays.
func (n *network) balance() {
	n.eachLink(func(_, _ int, l *link) { l.lag = 0 })
}
