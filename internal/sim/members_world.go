package sim

import (
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// initMembers creates the member list and the machines of the first world (each member list runs in a World of its own). It must run
// before the hosts are created.
func (w *World) initMembers() {
	if w.sc.Switches == 0 {
		return
	}
	_, public := memberKeys()
	w.list = membership.Founding(public[:w.sc.Members])
	for range w.sc.Members {
		w.machines = append(w.machines, w.newMachine())
	}
}

// newState returns the empty state of this world's members.
func (w *World) newState() state {
	s := newState(w.sc.Members)
	if w.list != nil {
		s.world, s.poll = w, &membership.Poll{}
	}
	return s
}

// last returns the world of the latest list that is decided.
func (w *World) last() *World {
	if w.next == nil {
		return w
	}
	return w.next.last()
}

// end returns the membership change with which the graph ends in this state, and the snapshot with which the next graph begins.
func (s *state) end() (*membership.Change, driver.Snapshot) {
	base, digest := s.beginning(s.world.sc.SnapshotEvery)
	return membership.End(s.world.check.domain, s.poll.Decided, s.round, digest), base
}

// nextInitial converts the final state of a graph into the initial state of the next world, with the members at their new indices.
func (s *state) nextInitial(to *World) state {
	next := to.newState()
	next.round, next.level, next.time, next.last = to.check.base.Round, s.level, s.time, s.last
	for slot, m := range to.list.Members {
		if old := s.world.list.Find(m.Key); old >= 0 {
			next.sequences[slot] = s.sequences[old]
		}
	}
	return next
}

// startNextWorld creates the world of the next list when the first node has decided the graph's last round. Byzantine members (liars) may
// enter that world at once; correct nodes need the proof of the change.
func (w *World) startNextWorld() {
	end, base := w.check.common.end()
	if end.List != w.plan {
		w.check.fail(OneList, "a list is decided that no correct member has approved")
		return
	}
	next := &World{timeline: w.timeline, sc: w.sc.after(len(end.List.Members)), elections: w.elections}
	next.list, next.before, w.next = end.List, w, next
	next.enough = base.Round + pick(w.rng, 0, w.sc.Rounds/5, w.sc.Rounds/3)
	next.net, next.check = newNetwork(next), newChecker(next)
	next.check.continueFrom(w.check, end.Next, &base)
	next.members = make([]member, next.sc.Members)
	w.say("list %d ends with round %d", w.list.Number, end.Round)
	for slot, member := range next.list.Members {
		m := w.all[slices.IndexFunc(w.all, func(m *machine) bool { return m.key.PublicKey.Equal(member.Key) })]
		next.machines = append(next.machines, m)
		next.populate(slot)
		if old := w.list.Find(member.Key); old >= w.sc.liars() {
			next.members[slot].hosts[0].source = w.members[old].hosts[0].source
		}
	}
	next.schedule()
}

// after returns the scenario for the next list, without the faults that happen once.
func (s Scenario) after(members int) Scenario {
	s.Rate = s.Rate * int64(members) / int64(s.Members)
	s.Slow = min(s.Slow, members-1) // otherwise the same link could be slowed several times
	s.Members, s.Switches = members, s.Switches-1
	s.Dead, s.Stopped, s.Found, s.Copies, s.Upgrades = 0, 0, false, Copies{}, Upgrades{}
	return s
}

// continueFrom initializes the checker from that of the previous list.
func (c *checker) continueFrom(old *checker, domain event.Domain, base *driver.Snapshot) {
	w := c.w
	for earlier := old.w; earlier != nil && w.sc.SwitchBug == DomainReturns; earlier = earlier.before {
		if slices.Equal(earlier.list.Members, w.list.Members) {
			domain = earlier.check.domain
		}
	}
	c.outcome, c.number, c.domain, c.base = old.outcome, old.number+1, domain, base
	w.first = old.common.nextInitial(w)
	c.common = w.first.clone()
	voters := c.skipTo(base)
	for slot := range w.sc.Members {
		voters[slot] = true
	}
}

// oneList checks that no earlier member list has used the same signature domain (event.Domain) as this one.
func (c *checker) oneList() {
	for w := c.w.before; w != nil; w = w.before {
		if w.check.domain == c.domain {
			c.fail(OneList, "lists %d and %d decide rounds under one domain", w.list.Number, c.w.list.Number)
		}
	}
}

// waitForMachine keeps a host of a later member list stopped until its computer (machine) switches to that list. A Byzantine member joins
// early, late or never, and also stays in the old graph.
func (h *host) waitForMachine() {
	w := h.w
	h.crashed, h.away = true, true
	if h.index >= w.sc.liars() || w.chance(0.25) {
		return
	}
	w.after(pick[int64](w.rng, 0, 0, 30)*w.sc.Delay, func() {
		h.crashed, h.away = false, false
		h.beginGraph()
		h.start()
		w.eachHost(func(o *host) {
			if o.index != h.index {
				o.connect(h.index, true)
			}
		})
	})
}

// livenessInvariant returns the name of the liveness invariant that applies to this world.
func (w *World) livenessInvariant() string {
	if w.before != nil {
		return NewListOrders
	}
	return Liveness
}
