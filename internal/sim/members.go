package sim

import (
	"cmp"
	"crypto/ecdsa"
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
)

// When members change, each member list has its own World, with its own network, faults and checker. All worlds share one timeline. Here, a
// machine is a computer with its key; it runs as one host (simulated node) in each world that it joins. A slot is an index in a member
// list. This file has the scenario and the operators, members_world.go starts a world, members_switch.go moves nodes into it, and
// members_learner.go has the new members.

// Changes has the parameters of membership changes (package membership).
type Changes struct {
	Switches  int // how often the members change
	SwitchBug SwitchBug
}

// SwitchBug plants a known bug in how nodes switch to a new member list, for tests of the simulator.
type SwitchBug int

// Available bugs.
const (
	NoSwitchBug      SwitchBug = iota
	DomainReturns              // the signature domain depends on the members alone, so it repeats if a list does
	LetsGoAtOnce               // a member leaves the old graph as soon as it has applied the last round
	SwitchesAtIndex            // a member applies nothing after the transaction that decides the next list
	JoinsWithout               // a new member takes part in the new graph without the state
	SwitchesUnsynced           // a power loss before the next checkpoint undoes the switch
)

// changing adds changes of members to a scenario of any other kind. Random does not use it, because that would change the
// scenarios of existing seeds.
func changing(s *Scenario, r *rand.Rand) {
	pick(r, faultKinds()...).draw(s, r)
	*s = s.Resized(min(s.Members, maxListMembers))
	s.Switches = pick(r, 1, 1, 2, 2, 3)
	s.SnapshotEvery, s.CheckpointGap = cmp.Or(s.SnapshotEvery, 8), min(s.CheckpointGap, 200e6)
	if s.Upgrade { // members can only change after the machine level has risen, which needs all nodes up at the same time
		s.RiseAfter, s.Kill = min(s.RiseAfter, 20*s.Delay), 0
	}
	if s.SnapshotEvery > 8 && !s.forgets() { // a node must have time to replay its long log before it crashes again
		s.Kill = min(s.Kill, 0.002)
	}
	if s.Apply > 0 { // nodes must have time to apply the graph's last round before they crash again
		s.Apply, s.Kill = 2*s.Delay, min(s.Kill, 0.0005)
	}
	if s.Outage > 0 { // otherwise operators would repeat their approvals for an hour
		s.Outage, s.Span = 20e9, 0
	}
}

// maxListMembers is the maximum size of a member list.
const maxListMembers = 7

// listChain links a world to those of the previous and the next member list.
type listChain struct {
	list         *membership.List // nil: members do not change
	before, next *World
	machines     []*machine       // by slot
	plan         *membership.List // the list that the operators want next; nil if none yet
	newcomers    []*machine       // the members that plan adds
	commands     []pollCommand
	first        state  // the state with which the graph begins
	enough       uint64 // the round after which clients may stop submitting
}

// machine is a computer with its key. Unlike a host, it stays the same across membership changes.
type machine struct {
	key     *ecdsa.PrivateKey
	host    *host                // its current host; nil for a new member or a puppet
	links   []*membership.Change // the membership changes that it has followed
	learner learner
	keeps   *World // if it was removed: the next world, whose initial state it still serves
}

// pollCommand is a command for the vote on the next member list (membership.Poll): an approval, or a new member's confirmation that it
// is ready. A transaction holds only the command's index, because signatures are random and runs must be repeatable.
type pollCommand func(p *membership.Poll, member int, now int64) *membership.Poll

// pollCommandSize is the length of a transaction with such an index. No other transaction has this length.
const pollCommandSize = 4

// applyCommand applies a transaction if it is a membership command.
func (s *state) applyCommand(creator int, b []byte) {
	if w := s.world; w != nil && len(b) == pollCommandSize {
		s.poll = cmp.Or(w.commands[binary.BigEndian.Uint32(b)](s.poll, w.list.Members[creator].Number, s.time), s.poll)
	}
}

// submitCommand submits a membership command once. It may be lost, so operators and new members repeat theirs.
func (h *host) submitCommand(s pollCommand) {
	if w := h.w; h.awake() && len(h.source.commands) < 4 {
		h.source.commands = append(h.source.commands, binary.BigEndian.AppendUint32(nil, uint32(len(w.commands))))
		w.commands = append(w.commands, s)
		h.driver.Submitted(h.clock())
		h.handleReady()
	}
}

func (h *host) awake() bool { return h.up() && !h.paused }

// approve submits this member's approval of the list l, valid for lasts ns. If l is nil, it withdraws the approval.
func (h *host) approve(l *membership.List, lasts int64) {
	h.submitCommand(func(p *membership.Poll, member int, now int64) *membership.Poll {
		return p.Approve(h.w.list, membership.Approval{Member: member, List: l, Until: now + lasts}, now)
	})
}

// newMachine returns a machine with a key that no other has had.
func (w *World) newMachine() *machine {
	private, _ := memberKeys()
	w.all = append(w.all, &machine{key: private[len(w.all)]})
	return w.all[len(w.all)-1]
}

// operate makes the operators approve their planned list until it is decided. Now and then one of them withdraws an approval,
// or approves for too short a time. Byzantine members (liars) approve that list, or one that contains only themselves.
func (w *World) operate() {
	if w.next != nil || w.sc.Switches == 0 {
		return
	}
	w.after(w.between(5*w.sc.Delay, 30*w.sc.Delay), w.operate)
	if w.restoring() || w.sc.Upgrade && w.check.common.level < level.Queues {
		return
	}
	if w.plan == nil {
		w.drawPlan()
	}
	w.eachHost(func(h *host) {
		own := w.list.Members[h.index]
		approved := slices.ContainsFunc(h.state.poll.At(h.state.time).Approvals, func(a membership.Approval) bool { return a.Member == own.Number })
		switch {
		case !h.correct:
			h.approve(pick(w.rng, w.plan, nil, &membership.List{Number: w.plan.Number, Members: []membership.Member{own}}), hour)
		case w.chance(0.02):
			h.approve(pick(w.rng, w.plan, nil), 10*w.sc.Delay)
		case !approved:
			h.approve(w.plan, 24*hour)
		}
	})
}

// drawPlan chooses the next member list at random. Members that never start or will stop are removed or replaced. Byzantine members keep
// their member numbers, which are the lowest.
func (w *World) drawPlan() {
	sc, least := &w.sc, 3*w.sc.liars()+1
	if sc.forgets() || sc.Kept > 0 {
		least = max(least, 4)
	}
	for w.plan == nil {
		var leave []int
		var join []membership.Member
		made, odds := len(w.all), pick(w.rng, 0, 0.2, 0.2, 0.8)
		add := func(number int) {
			join = append(join, membership.Member{Number: number, Key: &w.newMachine().key.PublicKey})
		}
		for slot, m := range w.list.Members {
			dead := slot >= sc.liars() && slot < sc.liars()+sc.Stopped || slot >= sc.Members-sc.Dead
			switch {
			case !dead && !w.chance(odds):
			case slot < sc.liars() || w.chance(0.4):
				add(m.Number)
			default:
				leave = append(leave, m.Number)
			}
		}
		for range pick(w.rng, 0, 0, 0, 1, 3) {
			add(-1)
		}
		if l, err := w.list.Next(leave, join); err == nil && len(l.Members) >= least && len(l.Members) <= max(maxListMembers, sc.Members) {
			w.plan, w.newcomers = l, w.all[made:]
		} else {
			w.all = w.all[:made]
		}
	}
	w.say("operators want list %d: %v, of which %v are new", w.plan.Number, membership.Numbers(w.plan.Members),
		membership.Numbers(w.plan.Without(w.list)))
	for _, m := range w.newcomers {
		if w.plan.Find(&m.key.PublicKey) >= sc.liars() {
			w.after(pick[int64](w.rng, 0, 0, 100)*sc.Delay, func() { w.learn(m) })
		}
	}
}
