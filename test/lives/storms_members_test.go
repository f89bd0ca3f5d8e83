package lives

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// changeMembers adds, removes and replaces members, usually in one change.
func (s *storm) changeMembers() {
	switch lot := s.rng.IntN(10); {
	case lot == 0:
		s.returnToEarlierList()
	case lot <= 2:
		// A newcomer that has yet to start would delay the blackout.
		s.change(s.drawList(), trouble{disturb: (*storm).blackoutAtSwitch})
	default:
		s.change(s.drawList(), trouble{disturb: (*storm).faultsAtSwitch, latest: 2 * time.Second})
	}
	s.checkDomains()
}

// returnToEarlierList adds a member and removes it again. It begins with a later list than the
// founding one, whose domain has another form.
func (s *storm) returnToEarlierList() {
	add := func() { s.change(s.nextList(nil, []membership.Member{s.newMember()}), trouble{}) }
	remove := func(h *host) {
		s.change(s.nextList([]int{s.list.Members[s.list.Find(&h.key.PublicKey)].Number}, nil), trouble{})
	}
	switch members := s.present(); {
	case len(members) > 2:
		remove(pick(s.rng, members...))
	case s.list.Number == 1:
		add()
	}
	add()
	remove(s.hosts[len(s.hosts)-1])
}

// A member that has approved a list learns from its newcomers that the list is in force. One that
// knows nothing needs the address book.
func TestTheOnlyMemberThatStaysMissesTheChange(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}

	seeds := []uint64{0, 7} // in the first it approves
	if long {
		seeds = append(seeds, 2, 6)
	}
	for _, seed := range seeds {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) { runLife(t, plan{seed: seed, only: "missed"}) })
	}
}

// missChange replaces all members but one. That one is down from before or after its approval,
// until the others have left.
func (s *storm) missChange() {
	old := s.present()
	stays, join := old[0], []membership.Member{s.newMember(), s.newMember(), s.newMember()}
	approves, first := s.rng.IntN(3) > 0, s.list.Number == 1
	s.rescued = false
	s.change(s.nextList(membership.Numbers(s.list.Members[1:]), join), trouble{
		latest: 3 * time.Second,
		disturb: func(*storm, []*host) {
			s.running.Go(func() {
				defer stays.lock()()
				if approves && !kit.Comes(readyWithin, func() bool { return knowsNewcomers(stays) }) {
					s.fatalf("%s does not approve", stays)
				}
				s.logf("%s misses the change", stays)
				stays.terminate()
				// After an earlier change the newcomers cannot begin without this member, so the
				// others may not leave.
				left := func() bool {
					return !slices.ContainsFunc(old[1:], func(h *host) bool { return !h.removed.Load() })
				}
				if !kit.Comes(readyWithin, left) && first {
					s.fatalf("the members do not change without %s", stays)
				}
				stays.start()
			})
		},
	})
	if approves && s.rescued {
		s.fatalf("%s needed the address book, although it had approved the list", stays)
	}
	s.checkDomains()
}

// knowsNewcomers reports whether a member lets in the newcomers of the next list.
func knowsNewcomers(h *host) bool {
	st, err := h.status()
	return err == nil && slices.ContainsFunc(st.Node.List.Proposals, func(p membership.Proposal) bool {
		return p.Decided || slices.Contains(p.Approved, h.number) ||
			len(p.Approved) > tolerated(len(st.Node.List.Members))
	})
}

// rescue gives the new address book to a member that knows no node which still runs, as
// docs/reference/members.md asks of operators. The members that leave must have stopped.
func (s *storm) rescue(staying []*host, next *membership.List) {
	follows := func(h *host) bool {
		st, err := h.status()
		return err == nil && st.Node.List.Number == next.Number || knowsNewcomers(h)
	}

	// One that has just started knows nothing yet.
	if kit.Comes(readyWithin/2, func() bool { return slices.ContainsFunc(staying, follows) }) {
		return
	}
	s.rescued = true
	h := staying[0]
	defer h.lock()()
	s.logf("%s gets the address book", h)
	h.terminate()
	s.check(addressbook.Write(h.dir, identity.BookOf(s.founding, next), nil, true))
	h.start()
}

// faultsAtSwitch lets random faults strike old members and newcomers.
func (s *storm) faultsAtSwitch(everybody []*host) {
	s.moments = []string{
		"next list of members proposed", "next list of members decided", membersChanged, membersChanged,
	}
	s.addFaults(pick(s.rng, 0, 1, 1, 2, 3), everybody)
	if s.options.Durability == "sync" && s.rng.IntN(4) == 0 {
		f := &fault{s, s.newRand(), everybody, between(s.rng, 0, time.Second)}
		s.running.Go(func() {
			f.awaitMoment(pick(f.rng, s.moments[1:]...))
			f.strike(blackoutFault)
		})
	}
}

// blackoutAtSwitch takes the power from all machines when the first node has switched. Whatever the
// durability, clients must notice only a pause: the old graph was synced, and the new one has not
// ordered anything yet. A lone member orders without any time passing, so the disks stop with the
// log line.
func (s *storm) blackoutAtSwitch(everybody []*host) {
	f, changed := &fault{s, s.newRand(), everybody, between(s.rng, 0, time.Second)}, s.logged(membersChanged)
	for _, h := range everybody {
		h.disk.hangsAt.Store(&changed)
	}
	s.running.Go(func() {
		select {
		case <-changed:
			f.strike(blackoutFault)
		case <-time.After(readyWithin):
			f.fatalf("the members do not change")
		}
	})
}

// trouble is what goes wrong during a change of members.
type trouble struct {
	disturb func(s *storm, everybody []*host) // starts faults; nil: none
	latest  time.Duration                     // how late a newcomer may start
	slower  time.Duration                     // how much longer thin links may make the handover
}

// change has the operators change the members, and waits until that is done and the faults
// are over.
func (s *storm) change(next *membership.List, w trouble) {
	old, hosts := s.present(), s.hostsOf(next)
	s.steward.nameMembers(hosts)
	everybody := slices.Clone(old)
	book := identity.BookOf(s.founding, next)
	book.Later.Proposed = true
	text, err := book.Text()
	s.check(err)
	s.logf("members %v become %v", old, hosts)
	for slot, h := range hosts {
		if !slices.Contains(old, h) {
			h.number = next.Members[slot].Number
			h.install(book)
			everybody = append(everybody, h)
			unlock, late := h.lock(), between(s.rng, 0, w.latest)
			s.running.Go(func() {
				defer unlock()
				s.sleep(late)
				h.start()
			})
		}
	}
	for _, h := range old {
		h.leaving.Store(!slices.Contains(hosts, h))
	}

	s.mayForget = min(s.mayForget, tolerated(len(hosts)))
	if w.disturb != nil {
		w.disturb(s, everybody)
	}
	for _, h := range old {
		if h.leaving.Load() {
			s.watchHandOver(h, hosts)
		}
	}

	over, inForce := make(chan struct{}), make(chan struct{})
	for _, h := range old {
		late := between(s.rng, 0, time.Second)
		go s.keepApproving(h, string(text), late, inForce)
	}
	go func() { s.running.Wait(); close(over) }()
	s.awaitList(next, hosts, over)
	close(inForce)
	s.list = next
	s.members.Store(&hosts)
	<-over
	for _, h := range old {
		s.await("removed members have stopped", readyWithin+w.slower, func() error {
			if h.leaving.Load() && !h.removed.Load() {
				return fmt.Errorf("%s runs: %w", h, h.ready())
			}
			return nil
		})
	}
	s.rescue(slices.DeleteFunc(slices.Clone(old), func(h *host) bool { return h.leaving.Load() }), next)
	s.awaitStatus("all nodes have the list", func(st cluster.Status) bool {
		return st.Node.List.Number == next.Number
	})
	s.steward.enact() // the administrators may have left
	if len(s.following()) > 0 {
		s.invite() // after the next change, all members that the old token names may be gone
	}
}

// drawList returns a random next list of members.
func (s *storm) drawList() *membership.List {
	size := drawSize(s.rng)
	stay := min(size, len(s.list.Members)) - pick(s.rng, 0, 0, 0, 1, 1, 2, 3)
	if stay = max(stay, 1); stay == size && size == len(s.list.Members) {
		size, stay = max(size, 2), max(stay-1, 1) // something must change
	}
	var leave []int
	for _, slot := range s.rng.Perm(len(s.list.Members))[stay:] {
		leave = append(leave, s.list.Members[slot].Number)
	}
	var join []membership.Member
	for range size - stay {
		m := s.newMember()
		if len(leave) > 0 && s.rng.IntN(2) == 0 { // it replaces a member, and takes its number
			m.Number, leave = leave[0], leave[1:]
		}
		join = append(join, m)
	}
	return s.nextList(leave, join)
}

// newMember returns a member on a new host. It has no number yet.
func (s *storm) newMember() membership.Member {
	h := s.newHost(level.Highest)
	return membership.Member{Number: -1, Key: &h.key.PublicKey, Addr: h.addr(gossipPort)}
}

func (s *storm) nextList(leave []int, join []membership.Member) *membership.List {
	next, err := s.list.Next(leave, join)
	s.check(err)
	return next
}

func (s *storm) hostsOf(list *membership.List) (hosts []*host) {
	for _, m := range list.Members {
		hosts = append(hosts,
			s.hosts[slices.IndexFunc(s.hosts, func(h *host) bool { return h.key.PublicKey.Equal(m.Key) })])
	}
	return hosts
}

// keepApproving is the operator of one member. It repeats its approval until the node has taken it,
// or the list is in force.
func (s *storm) keepApproving(h *host, book string, late time.Duration, inForce <-chan struct{}) {
	for s.sleep(late); !pace.Closed(inForce); s.sleep(time.Second) {
		_, err := h.request("PUT /v1/members/approval", map[string]any{"address_book": book, "seconds": 7 * 24 * 3600})
		if err == nil {
			return
		}
	}
}

// awaitList waits until one of the hosts has the list in force. That must happen soon after the
// faults are over.
func (s *storm) awaitList(next *membership.List, hosts []*host, over <-chan struct{}) {
	inForce := func() error {
		st, err := pick(s.rng, hosts...).status()
		if err == nil && st.Node.List.Number != next.Number {
			err = fmt.Errorf("%+v", st.Node.List)
		}
		return err
	}
	for !pace.Closed(over) && inForce() != nil {
		s.sleep(time.Second)
	}
	if pace.Closed(over) {
		s.await("the next list is in force", readyWithin, inForce)
	}
}

// The member that stays could publish a will at the instant of the switch, and lose that with its power.
func TestABlackoutAtTheSwitchToOneMember(t *testing.T) {
	runStorm(t, func(s *storm) { s.shrinkToOne(trouble{disturb: (*storm).blackoutAtSwitch}) })
}

// A lone member gets all workers, and they stay on it when the cluster grows again.
func TestOutageOfTheOnceOnlyMember(t *testing.T) {
	runStorm(t, func(s *storm) {
		only := s.present()[0]
		s.shrinkToOne(trouble{})
		s.sleep(10 * time.Second) // the workers of the others reconnect

		s.change(s.nextList(nil, []membership.Member{s.newMember(), s.newMember(), s.newMember()}), trouble{})
		s.awaitReady()
		s.clients.spreadWorkers()
		s.takeOut(only, cutFault)
	})
}

// shrinkToOne removes all members but the first.
func (s *storm) shrinkToOne(w trouble) {
	s.change(s.nextList(membership.Numbers(s.list.Members[1:]), nil), w)
}

// runStorm runs a life of four members with one given storm, which a seed would draw only by chance.
func runStorm(t *testing.T, happen func(*storm)) {
	runCalm(t, func(l *life) { l.size = 4 }, func(l *life) {
		l.clients = l.startClients()
		l.weather(&stormKind{name: t.Name(), happen: happen})
		l.finishClients()
		l.awaitOneStream()
	})
}
