package sim

import (
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// learner is a new member that follows the graph without creating events, as in internal/node.
type learner struct {
	driver *driver.Driver // nil until it has fetched a checkpoint
	state  state
	read   map[*nodeRecord]int // how many events of each member it has read
	stalls int                 // number of reads without progress from a member that was ahead
}

// learn advances a correct new member by one step, and repeats until it has joined its list.
func (w *World) learn(m *machine) {
	l := &m.learner
	peer := pick(w.rng, w.check.logs...)
	informant := pick(w.rng, w.machines[peer.host.index], pick(w.rng, w.all...))
	if l.stalls > 10 || w.sc.Kill > 0 && w.chance(0.01) {
		*l = learner{}
	}
	switch {
	case informant.reachable() && len(informant.links) > w.listIndex() && w.validLinks(informant.links):
		if l.driver != nil && w.chance(0.8) {
			l.follow(peer)
		}
		if l.state.ended {
			m.move(w, informant.links[:w.listIndex()+1], &l.state)
		} else {
			m.move(w, informant.links, nil)
		}
		return
	case !peer.host.awake() || peer.host.number != w.check.number ||
		!slices.Contains(peer.host.state.poll.Admitted(w.list, w.list.Members[peer.host.index].Number), w.plan):
	case l.driver == nil:
		l.fetch(peer.host)
	default:
		l.follow(peer)
		l.confirmReady(m, peer.host)
	}
	w.after(w.between(w.sc.Delay, 8*w.sc.Delay), func() { w.learn(m) })
}

// fetch takes a member's checkpoint if enough members have voted for it.
func (l *learner) fetch(from *host) {
	w := from.w
	anchor, ok := w.check.certified(from.disk.round)
	if !ok {
		return
	}
	s, err := from.disk.snapshot().Adopt(w.sc.Members, anchor)
	if err == nil {
		cfg := driver.Config{Members: w.sc.Members, Domain: from.domain, Source: &source{host: &host{w: w}}, Durable: true}
		l.driver, err = driver.Restore(cfg, *s, w.now)
	}
	if err != nil {
		w.check.fail(RestoredAlike, "a new member refuses the snapshot of node %d: %v", from.index, err)
		return
	}
	l.driver.Hold(true)
	l.state, l.read = from.disk.state.clone(), map[*nodeRecord]int{}
	l.state.supports = level.Highest // the learner's program may be newer than the one that wrote the checkpoint
}

// follow reads the events that a member has inserted, and applies the rounds that they decide.
func (l *learner) follow(from *nodeRecord) {
	w := from.host.w
	l.driver.Receive(from.host.index, &event.Message{Events: from.events[min(l.read[from], len(from.events)):]}, w.now)
	l.read[from] = len(from.events)
	if from.host.state.round > l.state.round {
		l.stalls++
	}
	for _, r := range l.driver.Ready().Ordered {
		l.state.apply(&r, func(transaction) {})
		// Events from two members together may decide a round that no member has decided yet.
		if l.stalls = 0; r.Number <= w.check.rounds() && !slices.Equal(l.state.sequences, w.check.sequences[r.Number-1]) {
			w.check.fail(StateFollowsLog, "a new member has the wrong state after round %d", r.Number)
		}
	}
	l.driver.Advance()
}

// confirmReady makes the given host submit the new member's confirmation that it is ready to join, unless the vote on the next member list
// (membership.Poll) has recorded that confirmation already.
func (l *learner) confirmReady(m *machine, to *host) {
	w := to.w
	number := w.plan.Members[w.plan.Find(&m.key.PublicKey)].Number
	p := l.state.poll.At(l.state.time)
	if p.Decided != nil || slices.ContainsFunc(p.Ready, func(r membership.Ready) bool { return r.Member == number }) || w.chance(0.5) {
		return
	}
	ready, err := membership.SignReady(w.plan, m.key, l.state.time)
	if err != nil {
		panic(err) // the key is valid
	}
	to.submitCommand(func(p *membership.Poll, _ int, now int64) *membership.Poll {
		return p.Confirm(w.list, w.plan.Digest(), ready, now)
	})
}
