package sim

import (
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/sim/picture"
)

// crossing is what a process knows of the end of its graph.
type crossing struct {
	end     *membership.Change   // by its own state, once the log is synced
	votes   map[int]event.Vote   // by place
	shown   []*membership.Change // all links from the first list on, verified, if they lead further than its own
	tries   int                  // to reach the end since then
	carried bool                 // it has come from the graph before without a restart
}

// place returns how many lists came before this one.
func (w *World) place() int { return int(w.list.Number - 1) }

// tend takes a correct node towards the next list, as internal/node does.
func (h *host) tend() {
	w := h.w
	if h.away || w.sc.Switches == 0 {
		return
	}
	w.after(w.between(w.sc.Delay, 6*w.sc.Delay), h.tend)
	switch {
	case !h.awake():
	case h.state.ended && h.end == nil:
		h.conclude()
	case h.shown != nil && h.end != nil:
		if !h.point() {
			w.machines[h.index].move(w, h.shown[:w.place()+1], &h.state)
		}
	case h.shown != nil && (h.bare() || h.tries > 2 && len(h.backlog) == 0):
		w.machines[h.index].move(w, h.shown, nil)
	case h.state.poll.Decided != nil && !h.state.ended && h.source.waiting == 0:
		h.hand() // a tick
	case w.next != nil:
		h.askAround()
	}
}

// conclude syncs the log, and votes for the end of the graph.
func (h *host) conclude() {
	err := h.disk.append(nil, true)
	if err == nil {
		err = h.disk.flush()
	}
	if h.cut() || err != nil || h.point() {
		return
	}
	h.end, _ = h.state.end()
	h.votes = map[int]event.Vote{}
	h.count(h.w.voteOf(h.index, h.end))
	if h.w.sc.SwitchBug == LetsGoAtOnce {
		h.audience = make([]bool, h.w.sc.Members)
	}
}

func (w *World) voteOf(place int, c *membership.Change) event.Vote {
	v := event.Vote{Creator: place, Round: c.Round, Digest: c.Next}
	if err := v.Sign(w.machines[place].key, w.check.domain); err != nil {
		panic(err) // the key is valid
	}
	return v
}

// count takes a vote, and puts the link together if it can.
func (h *host) count(v event.Vote) {
	if h.end == nil || v.Digest != h.end.Next {
		return
	}
	h.votes[v.Creator] = v
	link := *h.end
	link.Votes = slices.SortedFunc(maps.Values(h.votes), func(a, b event.Vote) int { return a.Creator - b.Creator })
	h.see(append(slices.Clone(h.w.machines[h.index].links), &link))
}

// see takes links if they lead further and hold.
func (h *host) see(links []*membership.Change) {
	if len(links) > max(len(h.shown), h.w.place()) && h.w.follows(links) {
		h.shown = links
	}
}

// follows reports whether links hold from this world's list on.
func (w *World) follows(links []*membership.Change) bool {
	for _, c := range links[w.place():] {
		if !c.Proves(w.list, w.check.domain) {
			return false
		}
		if w.next == nil || c.List != w.next.list || c.Round != w.check.truth.round {
			w.check.fail(OneList, "another link than that of the stream ends list %d", w.list.Number)
			return false
		}
		w = w.next
	}
	return true
}

// answers reports whether the machine can be asked now.
func (m *machine) answers() bool { return m.keeps != nil || m.host != nil && m.host.awake() }

// askAround asks the members for votes, links, and the rest of the graph. Now and then the operator's address book leads to another
// machine, which matters if all members have left.
func (h *host) askAround() {
	w, life := h.w, h.life
	if h.shown != nil {
		h.tries++
	}
	if m := pick(w.rng, w.all...); w.chance(0.05) && m.answers() {
		h.see(m.links)
	}
	for place, m := range w.machines {
		w.net.carry(place, h.index, func() {
			switch {
			case h.life != life || !h.awake() || place == h.index:
			case place < w.sc.liars():
				h.hearLiar(place)
			case !m.answers():
			case len(m.links) > w.place():
				h.see(m.links)
				if m.host.carried && m.host.w == w.next && !h.state.ended && w.chance(0.5) {
					h.receive(place, &event.Message{Events: w.members[place].hosts[0].log.events})
				}
			case m.host.w == w && m.host.end != nil:
				h.count(m.host.votes[place])
			}
		})
	}
}

// hearLiar takes a liar's answer, if there is one: a true vote that it may hide from others, or a link with votes of liars alone.
func (h *host) hearLiar(place int) {
	w := h.w
	switch end, _ := w.check.truth.end(); w.rng.IntN(8) {
	case 0:
		h.count(w.voteOf(place, end))
	case 1:
		early := membership.End(w.check.domain, end.List, end.Round-1, end.State)
		early.Votes = slices.Repeat([]event.Vote{w.voteOf(place, early)}, w.sc.Members)
		h.see(append(slices.Clone(w.machines[h.index].links), early))
	}
}

// move takes a machine to the world that the links lead to: with the state that has ended the graph before, or else by a restart
// without any.
func (m *machine) move(w *World, links []*membership.Change, ended *state) {
	for w.place() < len(links) {
		w = w.next
	}
	old := m.host
	if m.links = links; old != nil {
		old.crash()
		old.away = true
	}
	place := w.list.Find(&m.key.PublicKey)
	if place < 0 {
		if ended != nil && w.sc.SwitchBug != LetsGoAtOnce {
			m.keeps = w
		}
		return
	}
	h := w.members[place].hosts[0]
	w.say("member %d comes as %s, with the state: %v", w.list.Members[place].Number, picture.Name(place), ended != nil)
	m.host, h.source.host, h.source.sayings, h.away, h.started = h, h, nil, false, true
	switch {
	case ended != nil:
		h.begin(ended.carry(w))
		h.carried, h.incarnation = true, h.source.tag
	case old == nil && w.sc.SwitchBug == JoinsWithout:
		h.begin(w.newState())
	}
	if old != nil {
		h.dial.skew, h.dial.drift = old.dial.skew, old.dial.drift
	}
	h.restart()
	h.scheduleClock()
	w.after(0, h.submit)
	w.after(0, h.tend)
}

// begin gives a host that does not run a disk with the beginning of its graph.
func (h *host) begin(s state) {
	base := h.w.check.base
	s.round, h.disk = base.Round, h.newDisk()
	if err := h.disk.install(checkpoint{round: base.Round, base: base, state: s}); err != nil {
		h.w.check.fail(LogHolds, "node %d: %v", h.index, err)
	}
	h.disk.stop(false)
}

// fetchBeginning has a node without the state take it from a member that has left, if one has not stopped. They stop when a
// supermajority says that it has the state, which liars always do.
func (h *host) fetchBeginning() bool {
	w, holders := h.w, h.w.sc.liars()
	for _, l := range w.check.logs {
		if l.host.started && !l.host.bare() {
			holders++
		}
	}
	for _, m := range w.all {
		if m.keeps == w && holders >= quorum(w.sc.Members) {
			m.keeps = nil
		}
	}
	if !h.bare() || !slices.ContainsFunc(w.all, func(m *machine) bool { return m.keeps == w }) {
		return false
	}
	h.renew(nil, h.number, h.domain)
	h.begin(w.first.clone())
	return true
}
