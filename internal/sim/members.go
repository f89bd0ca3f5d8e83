package sim

import (
	"cmp"
	"crypto/ecdsa"
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/membership"
)

// Where members change, each list has a World of its own, with its network, its faults and its checker, all on one timeline. A
// machine goes from a host of one world to a host of a later one. This file has the scenario and the operators, members_world.go
// the beginning of a world, members_switch.go the way there, and members_learner.go the newcomers.

// Changes has the parameters of changes of members (package membership).
type Changes struct {
	Switches  int // how often the members change
	SwitchBug SwitchBug
}

// SwitchBug injects a known bug into how nodes switch, for tests of the simulator.
type SwitchBug int

// Available bugs.
const (
	NoSwitchBug      SwitchBug = iota
	DomainReturns              // the domain depends on the members alone
	LetsGoAtOnce               // a member takes no part in the old graph once it has applied the last round
	SwitchesAtIndex            // a member applies nothing after the deciding transaction
	JoinsWithout               // a newcomer takes part in the new graph without the state
	SwitchesUnsynced           // a power loss before the next checkpoint undoes the switch
)

// changing adds changes of members to a scenario of any other kind. Random does not use it, because that would change the
// scenarios of existing seeds.
func changing(s *Scenario, r *rand.Rand) {
	pick(r, faultKinds()...).draw(s, r)
	*s = s.Resized(min(s.Members, mostMembers))
	s.Switches = pick(r, 1, 1, 2, 2, 3)
	s.SnapshotEvery, s.CheckpointGap = cmp.Or(s.SnapshotEvery, 8), min(s.CheckpointGap, 200e6)
	if s.Upgrade { // the members change after the rise, for which all must be up at once
		s.RiseAfter, s.Kill = min(s.RiseAfter, 20*s.Delay), 0
	}
	if s.SnapshotEvery > 8 && !s.forgets() { // a node has to get through its long log before it dies again
		s.Kill = min(s.Kill, 0.002)
	}
	if s.Apply > 0 { // nodes have to apply the last round under load, and before they die again
		s.Apply, s.Kill = 2*s.Delay, min(s.Kill, 0.0005)
	}
	if s.Outage > 0 { // the operators would repeat themselves for an hour
		s.Outage, s.Span = 20e9, 0
	}
}

// mostMembers bounds the lists.
const mostMembers = 7

// succession is a world's place among the lists.
type succession struct {
	list         *membership.List // nil: members do not change
	before, next *World
	machines     []*machine       // by place
	plan         *membership.List // what the operators want next; nil: nothing yet
	newcomers    []*machine       // of the plan
	sayings      []saying
	first        state  // with which the graph begins
	enough       uint64 // the round after which the load may end
}

// machine is a node through all lists.
type machine struct {
	key     *ecdsa.PrivateKey
	host    *host                // where it is now; nil: it is a newcomer or a puppet
	links   []*membership.Change // that it has followed
	learner learner
	keeps   *World // it has left, and hands out the state with which this world begins
}

// saying is an approval or a newcomer's word. A transaction only has its index, since signatures are random and runs must not be.
type saying func(p *membership.Poll, member int, now int64) *membership.Poll

// sayingSize is the length of such a transaction, and of no other.
const sayingSize = 4

// hear applies a transaction if it is a saying.
func (s *state) hear(creator int, b []byte) {
	if w := s.world; w != nil && len(b) == sayingSize {
		s.poll = cmp.Or(w.sayings[binary.BigEndian.Uint32(b)](s.poll, w.list.Members[creator].Number, s.time), s.poll)
	}
}

// utter submits a saying once. It may be lost, so operators and newcomers repeat theirs.
func (h *host) utter(s saying) {
	if w := h.w; h.awake() && len(h.source.sayings) < 4 {
		h.source.sayings = append(h.source.sayings, binary.BigEndian.AppendUint32(nil, uint32(len(w.sayings))))
		w.sayings = append(w.sayings, s)
		h.driver.Submitted(h.clock())
		h.settle()
	}
}

func (h *host) awake() bool { return h.up() && !h.paused }

// approve submits an approval of a list, or withdraws one.
func (h *host) approve(l *membership.List, lasts int64) {
	h.utter(func(p *membership.Poll, member int, now int64) *membership.Poll {
		return p.Approve(h.w.list, membership.Approval{Member: member, List: l, Until: now + lasts}, now)
	})
}

// newMachine returns a machine with a key that no other has had.
func (w *World) newMachine() *machine {
	private, _ := memberKeys()
	w.all = append(w.all, &machine{key: private[len(w.all)]})
	return w.all[len(w.all)-1]
}

// operate has the operators approve their plan until it is decided. Now and then one of them withdraws, or approves for too short
// a time. Liars approve that list, or one in which they are alone.
func (w *World) operate() {
	if w.next != nil || w.sc.Switches == 0 {
		return
	}
	w.after(w.between(5*w.sc.Delay, 30*w.sc.Delay), w.operate)
	if w.restoring() || w.sc.Upgrade && w.check.truth.level < membership.Level {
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

// drawPlan draws the next list. Those that are dead or about to be leave. Liars keep their numbers, which are the lowest.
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
		for place, m := range w.list.Members {
			dead := place >= sc.liars() && place < sc.liars()+sc.Stopped || place >= sc.Members-sc.Dead
			switch {
			case !dead && !w.chance(odds):
			case place < sc.liars() || w.chance(0.4):
				add(m.Number)
			default:
				leave = append(leave, m.Number)
			}
		}
		for range pick(w.rng, 0, 0, 0, 1, 3) {
			add(-1)
		}
		if l, err := w.list.Next(leave, join); err == nil && len(l.Members) >= least && len(l.Members) <= max(mostMembers, sc.Members) {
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
