package sim

import (
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// learner is a newcomer that follows the graph with a driver that is held for good, as in internal/node.
type learner struct {
	driver *driver.Driver // nil: it has no checkpoint
	state  state
	read   map[*log]int // how many events of each member it has read
	stalls int          // how often it has read without getting further, though the member was
}

// learn takes a correct newcomer one step further, until it has come to its list.
func (w *World) learn(m *machine) {
	l := &m.learner
	peer := pick(w.rng, w.check.logs...)
	teller := pick(w.rng, w.machines[peer.host.index], pick(w.rng, w.all...))
	if l.stalls > 10 || w.sc.Kill > 0 && w.chance(0.01) {
		*l = learner{}
	}
	switch {
	case teller.answers() && len(teller.links) > w.place() && w.follows(teller.links):
		if l.driver != nil && w.chance(0.8) {
			l.follow(peer)
		}
		if l.state.ended {
			m.move(w, teller.links[:w.place()+1], &l.state)
		} else {
			m.move(w, teller.links, nil)
		}
		return
	case !peer.host.awake() || peer.host.number != w.check.number ||
		!slices.Contains(peer.host.state.poll.Admitted(w.list, w.list.Members[peer.host.index].Number), w.plan):
	case l.driver == nil:
		l.fetch(peer.host)
	default:
		l.follow(peer)
		l.sayReady(m, peer.host)
	}
	w.after(w.between(w.sc.Delay, 8*w.sc.Delay), func() { w.learn(m) })
}

// fetch takes a member's checkpoint if that is certified.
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
		w.check.fail(RestoredAlike, "a newcomer refuses the snapshot of %d: %v", from.index, err)
		return
	}
	l.driver.Hold(true)
	l.state, l.read = from.disk.state.clone(), map[*log]int{}
	l.state.speaks = level.Highest // whatever program has written the checkpoint
}

// follow reads the events that a member has taken in, and applies what they decide.
func (l *learner) follow(from *log) {
	w := from.host.w
	l.driver.Receive(from.host.index, &event.Message{Events: from.events[min(l.read[from], len(from.events)):]}, w.now)
	l.read[from] = len(from.events)
	if from.host.state.round > l.state.round {
		l.stalls++
	}
	for _, r := range l.driver.Ready().Ordered {
		l.state.apply(&r, func(transaction) {})
		// The events of two members may decide more than either has.
		if l.stalls = 0; r.Number <= w.check.rounds() && !slices.Equal(l.state.turns, w.check.turns[r.Number-1]) {
			w.check.fail(StateFollowsLog, "a newcomer after round %d", r.Number)
		}
	}
	l.driver.Advance()
}

// sayReady has a member submit the newcomer's word, unless that counts already.
func (l *learner) sayReady(m *machine, to *host) {
	w := to.w
	number := w.plan.Members[w.plan.Find(&m.key.PublicKey)].Number
	p := l.state.poll.At(l.state.time)
	if p.Decided != nil || slices.ContainsFunc(p.Ready, func(r membership.Ready) bool { return r.Member == number }) || w.chance(0.5) {
		return
	}
	word, err := membership.SignReady(w.plan, m.key, l.state.time)
	if err != nil {
		panic(err) // the key is valid
	}
	to.utter(func(p *membership.Poll, _ int, now int64) *membership.Poll {
		return p.Confirm(w.list, w.plan.Digest(), word, now)
	})
}
