package sim

import (
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/sim/picture"
)

// switchState is a process's progress in switching to the next member list.
type switchState struct {
	end     *membership.Change   // the membership change that its own state leads to; set once the log is synced
	votes   map[int]event.Vote   // votes for ending the graph, by the voter's index in the member list (slot)
	shown   []*membership.Change // verified proofs of changes (links) from the first list on; nil unless they lead past this list
	tries   int                  // attempts to reach the end of the graph since the field shown was set
	carried bool                 // it has switched from the previous graph without a restart
}

// listIndex returns how many member lists came before this world's list.
func (w *World) listIndex() int { return int(w.list.Number - 1) }

// stepSwitch advances a correct node's switch to the next member list by one step, as internal/node does, and repeats.
func (h *host) stepSwitch() {
	w := h.w
	if h.away || w.sc.Switches == 0 {
		return
	}
	w.after(w.between(w.sc.Delay, 6*w.sc.Delay), h.stepSwitch)
	switch {
	case !h.awake():
	case h.state.ended && h.end == nil:
		h.voteForEnd()
	case h.shown != nil && h.end != nil:
		if !h.crashPoint() {
			w.machines[h.index].move(w, h.shown[:w.listIndex()+1], &h.state)
		}
	case h.shown != nil && (h.lacksState() || h.tries > 2 && len(h.backlog) == 0):
		w.machines[h.index].move(w, h.shown, nil)
	case h.state.poll.Decided != nil && !h.state.ended && h.source.waiting == 0:
		h.submitOne() // an extra transaction, so that the last round is reached
	case w.next != nil:
		h.askMembers()
	}
}

// voteForEnd syncs the log, and votes for the end of the graph.
func (h *host) voteForEnd() {
	err := h.disk.append(nil, true)
	if err == nil {
		err = h.disk.flush()
	}
	if h.crashedInIO() || err != nil || h.crashPoint() {
		return
	}
	h.end, _ = h.state.end()
	h.votes = map[int]event.Vote{}
	h.addVote(h.w.voteOf(h.index, h.end))
	if h.w.sc.SwitchBug == LetsGoAtOnce {
		h.audience = make([]bool, h.w.sc.Members)
	}
}

func (w *World) voteOf(slot int, c *membership.Change) event.Vote {
	v := event.Vote{Creator: slot, Round: c.Round, Digest: c.Next}
	if err := v.Sign(w.machines[slot].key, w.check.domain); err != nil {
		panic(err) // the key is valid
	}
	return v
}

// addVote records a vote for the end of the graph. With enough votes, the change becomes a link: a proof of the next list.
func (h *host) addVote(v event.Vote) {
	if h.end == nil || v.Digest != h.end.Next {
		return
	}
	h.votes[v.Creator] = v
	link := *h.end
	link.Votes = slices.SortedFunc(maps.Values(h.votes), func(a, b event.Vote) int { return a.Creator - b.Creator })
	h.acceptLinks(append(slices.Clone(h.w.machines[h.index].links), &link))
}

// acceptLinks stores the links if they are valid and lead to a later member list than those that the node has.
func (h *host) acceptLinks(links []*membership.Change) {
	if len(links) > max(len(h.shown), h.w.listIndex()) && h.w.validLinks(links) {
		h.shown = links
	}
}

// validLinks reports whether the links are valid, starting at this world's list.
func (w *World) validLinks(links []*membership.Change) bool {
	for _, c := range links[w.listIndex():] {
		if !c.Proves(w.list, w.check.domain) {
			return false
		}
		if w.next == nil || c.List != w.next.list || c.Round != w.check.common.round {
			w.check.fail(OneList, "a valid proof ends list %d differently than the stream does", w.list.Number)
			return false
		}
		w = w.next
	}
	return true
}

// reachable reports whether the machine can answer requests now.
func (m *machine) reachable() bool { return m.keeps != nil || m.host != nil && m.host.awake() }

// askMembers asks the members for their votes, their links, and the remaining events of the graph. Now and then it also asks a random
// machine, as a real node asks an address that an operator gave it. That matters if all members have left.
func (h *host) askMembers() {
	w, life := h.w, h.life
	if h.shown != nil {
		h.tries++
	}
	if m := pick(w.rng, w.all...); w.chance(0.05) && m.reachable() {
		h.acceptLinks(m.links)
	}
	for slot, m := range w.machines {
		w.net.carry(slot, h.index, func() {
			switch {
			case h.life != life || !h.awake() || slot == h.index:
			case slot < w.sc.liars():
				h.askLiar(slot)
			case !m.reachable():
			case len(m.links) > w.listIndex():
				h.acceptLinks(m.links)
				if m.host.carried && m.host.w == w.next && !h.state.ended && w.chance(0.5) {
					h.receive(slot, &event.Message{Events: w.members[slot].hosts[0].log.events})
				}
			case m.host.w == w && m.host.end != nil:
				h.addVote(m.host.votes[slot])
			}
		})
	}
}

// askLiar simulates the answer of a Byzantine member (a liar): none, a valid vote that it may hide from others, or a forged link that
// has only liars' votes.
func (h *host) askLiar(slot int) {
	w := h.w
	switch end, _ := w.check.common.end(); w.rng.IntN(8) {
	case 0:
		h.addVote(w.voteOf(slot, end))
	case 1:
		early := membership.End(w.check.domain, end.List, end.Round-1, end.State)
		early.Votes = slices.Repeat([]event.Vote{w.voteOf(slot, early)}, w.sc.Members)
		h.acceptLinks(append(slices.Clone(w.machines[h.index].links), early))
	}
}

// move moves a machine to the world of the member list that the links lead to. The argument ended is the final state of the previous graph,
// which the machine takes along; if it is nil, the machine restarts without state.
func (m *machine) move(w *World, links []*membership.Change, ended *state) {
	for w.listIndex() < len(links) {
		w = w.next
	}
	old := m.host
	if m.links = links; old != nil {
		old.crash()
		old.away = true
	}
	slot := w.list.Find(&m.key.PublicKey)
	if slot < 0 {
		if ended != nil && w.sc.SwitchBug != LetsGoAtOnce {
			m.keeps = w
		}
		return
	}
	h := w.members[slot].hosts[0]
	w.say("member %d comes as %s, with the state: %v", w.list.Members[slot].Number, picture.Name(slot), ended != nil)
	m.host, h.source.host, h.source.commands, h.away, h.started = h, h, nil, false, true
	switch {
	case ended != nil:
		h.installInitialState(ended.nextInitial(w))
		h.carried, h.incarnation = true, h.source.tag
	case old == nil && w.sc.SwitchBug == JoinsWithout:
		h.installInitialState(w.newState())
	}
	if old != nil {
		h.localClock.skew, h.localClock.drift = old.localClock.skew, old.localClock.drift
	}
	h.restart()
	h.scheduleClock()
	w.after(0, h.submit)
	w.after(0, h.stepSwitch)
}

// installInitialState gives a stopped host a new disk that holds the initial state of its graph.
func (h *host) installInitialState(s state) {
	base := h.w.check.base
	s.round, h.disk = base.Round, h.newDisk()
	if err := h.disk.install(checkpoint{round: base.Round, base: base, state: s}); err != nil {
		h.w.check.fail(LogHolds, "node %d: %v", h.index, err)
	}
	h.disk.stop(false)
}

// fetchBeginning makes a node without state fetch its graph's initial state from a removed member, if one still runs, and reports success.
// Removed members stop once a supermajority claims to have the state; Byzantine members always claim that.
func (h *host) fetchBeginning() bool {
	w, holders := h.w, h.w.sc.liars()
	for _, l := range w.check.logs {
		if l.host.started && !l.host.lacksState() {
			holders++
		}
	}
	for _, m := range w.all {
		if m.keeps == w && holders >= quorum(w.sc.Members) {
			m.keeps = nil
		}
	}
	if !h.lacksState() || !slices.ContainsFunc(w.all, func(m *machine) bool { return m.keeps == w }) {
		return false
	}
	h.restartOnEmptyDisk(nil, h.number, h.domain)
	h.installInitialState(w.first.clone())
	return true
}
