package node

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// standing is what the machine knows about whether a member is alive.
type standing struct {
	incarnation uint64
	connections bool   // it has some, or bridges
	suspected   bool   // by anybody
	mine        bool   // by this node
	deaths      uint64 // how often it was declared dead
}

// watchMembers publishes the standings of the members, and logs who was declared dead since the last call. The applier calls it
// before ownDone, so that a suspicion is not submitted twice.
func (n *Node) watchMembers(m *replica.Machine) {
	last := n.standings.Load()
	now := make([]standing, 0, 16) // on the stack, since they seldom change
	for place := range n.peers {
		member := n.list.Members[place].Number
		by := m.Suspected(member)
		now = append(now, standing{
			incarnation: m.Incarnation(member),
			connections: m.Serves(member),
			suspected:   len(by) > 0,
			mine:        slices.Contains(by, n.number()),
			deaths:      m.Deaths(member),
		})
	}
	if last != nil && slices.Equal(*last, now) {
		return
	}
	next := slices.Clone(now)
	n.standings.Store(&next)
	if last != nil {
		n.logDeaths(*last, next)
	}
	n.wake()
}

func (n *Node) logDeaths(last, next []standing) {
	for member := range next {
		switch {
		case next[member].deaths == last[member].deaths:
		case member == n.cfg.Self:
			n.cfg.Logger.Warn("the other members declared this node dead; connections that it had then are closed")
		default:
			n.cfg.Logger.Warn("a member is declared dead; its connections have ended", n.named(member))
		}
	}
}

// suspect submits a suspicion of each peer with connections that has been away for the time-out or is unresponsive, and withdraws
// it when the peer is back. Each must be applied before the next one is submitted. If the pool is full, it is submitted later.
func (l *loop) suspect(now int64) {
	members := l.node.standings.Load()
	if l.absences.timeout == 0 || members == nil {
		return
	}
	l.absences.look(now, l.node.Quorum(), func(member int) bool {
		s := (*members)[member]
		return member != l.node.cfg.Self && !l.node.peers[member].connected && s.connections && !s.mine
	})
	for member, s := range *members {
		if !s.connections { // one that recovers admits clients a little before this node learns that it has
			l.spared[member] = now + l.absences.timeout/2
		}
	}
	if l.node.picture.Load().State != driver.Active || l.node.suspecting.Load() > 0 {
		return
	}
	for member, s := range *members {
		unresponsive := l.node.unresponsive(member)
		back := s.mine && l.node.peers[member].connected && !unresponsive
		behind := unresponsive && !s.mine && now >= l.spared[member] && l.node.Quorum()
		if back || behind || l.absences.over(member, now) {
			l.say(member, now, &replica.Suspect{Member: l.node.list.Members[member].Number, Incarnation: s.incarnation, Withdraw: back})
		}
	}
}

// say submits a suspicion. The next one of the same member needs another time-out, since it may be well for all others. If it is
// connected, a part of that is enough: each of its transactions ends the suspicions, and one that falls behind still submits some.
func (l *loop) say(place int, now int64, s *replica.Suspect) {
	l.node.suspecting.Add(1)
	if l.node.pool.TrySubmit(fair.Key{}, s, replica.Token{Owner: l.node.boot, Kind: tokenSuspect}) != nil {
		l.node.suspecting.Add(-1)
		return
	}
	pause := l.absences.timeout
	if l.node.peers[place].connected {
		pause /= looksPerTimeout
	}
	l.absences.since[place], l.spared[place] = 0, now+pause
}

// deaths returns how often a member was declared dead since this node started.
func (n *Node) deaths(member int) uint64 {
	if members := n.standings.Load(); members != nil && member >= 0 {
		return (*members)[member].deaths
	}
	return 0
}

// suspected reports whether any member suspects this node to be dead.
func (n *Node) suspected() bool {
	members := n.standings.Load()
	return members != nil && (*members)[n.cfg.Self].suspected
}
