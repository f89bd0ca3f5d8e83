package lives

import (
	"fmt"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/test/cluster"
)

// changeMembers adds, removes and replaces members in one change, while faults strike old members and newcomers.
func (s *storm) changeMembers() {
	old := s.present()
	next, hosts := s.drawList()
	everybody := slices.Clone(old)
	book := identity.BookOf(s.founding, next)
	book.Later.Proposed = true
	text, err := book.Text()
	s.check(err)
	s.logf("members %v become %v", old, hosts)
	for _, h := range hosts {
		if !slices.Contains(old, h) {
			h.install(book)
			everybody = append(everybody, h)
			unlock, late := h.lock(), between(s.rng, 0, 2*time.Second)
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
	s.moments = []string{"next list of members proposed", "next list of members decided", "members changed", "members changed"}
	s.addFaults(pick(s.rng, 0, 1, 1, 2, 3), everybody)
	if s.options.Durability == "sync" && s.rng.IntN(4) == 0 {
		f := &fault{s, s.newRand(), everybody, between(s.rng, 0, time.Second)}
		s.running.Go(func() {
			f.awaitMoment(pick(f.rng, s.moments[1:]...))
			f.strike(blackoutFault)
		})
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
	s.awaitStatus("all members have the list", func(st cluster.Status) bool { return st.Node.List.Number == next.Number })
	for _, h := range old {
		s.await("removed members have stopped", readyWithin, func() error {
			if h.leaving.Load() && !h.removed.Load() {
				return fmt.Errorf("%s runs: %w", h, h.ready())
			}
			return nil
		})
	}
}

// drawList returns a random next list of members, and their hosts.
func (s *storm) drawList() (next *membership.List, hosts []*host) {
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
		h := s.newHost(level.Highest)
		m := membership.Member{Number: -1, Key: &h.key.PublicKey, Addr: h.addr(gossipPort)}
		if len(leave) > 0 && s.rng.IntN(2) == 0 { // it replaces a member, and takes its number
			m.Number, leave = leave[0], leave[1:]
		}
		join = append(join, m)
	}
	next, err := s.list.Next(leave, join)
	s.check(err)
	for _, m := range next.Members {
		hosts = append(hosts, s.hosts[slices.IndexFunc(s.hosts, func(h *host) bool { return h.key.PublicKey.Equal(m.Key) })])
	}
	return next, hosts
}

// keepApproving is the operator of one member. It repeats its approval until the node has taken it, or the list is in force.
func (s *storm) keepApproving(h *host, book string, late time.Duration, inForce <-chan struct{}) {
	for s.sleep(late); !isClosed(inForce); s.sleep(time.Second) {
		if _, err := h.request("PUT /v1/members/approval", map[string]any{"address_book": book, "seconds": 7 * 24 * 3600}); err == nil {
			return
		}
	}
}

// awaitList waits until one of the hosts has the list in force. That must happen soon after the faults are over.
func (s *storm) awaitList(next *membership.List, hosts []*host, over <-chan struct{}) {
	inForce := func() error {
		st, err := pick(s.rng, hosts...).status()
		if err == nil && st.Node.List.Number != next.Number {
			err = fmt.Errorf("%+v", st.Node.List)
		}
		return err
	}
	for !isClosed(over) && inForce() != nil {
		s.sleep(time.Second)
	}
	if isClosed(over) {
		s.await("the next list is in force", readyWithin, inForce)
	}
}
