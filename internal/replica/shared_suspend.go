package replica

import (
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// From level.SuspendedMembers on, a member of a shared subscription that loses its permission is
// suspended, like a worker (work_rejoin.go). It remains a member of the group and counts towards all
// limits, so rejoining needs no room.

// Suspendable reports whether a subscription to the filter can be suspended as a member of a group.
// An exclusive one cannot, since it would keep the next subscriber out.
func Suspendable(filter string) bool {
	return command.IsShared(filter) && !strings.HasPrefix(filter, topic.ExclusivePrefix)
}

// steerMember executes a SteerWorker for a shared subscription.
func (m *Machine) steerMember(s *session, c *command.SteerWorker, res *effect.Result) effect.Outcome {
	h := s.subscriptions[c.Filter]
	changes := h != nil && h.suspended == c.Rejoin
	returns := !c.Rejoin && s.queue.movable[c.Filter] > 0 && m.step.Level >= level.ReturnedShares
	if !Suspendable(c.Filter) || !changes && !returns {
		return effect.Unknown
	}

	switch {
	case c.Rejoin:
		m.groups.rejoin(h)
	case changes:
		m.groups.suspend(h)
	}
	if returns {
		m.giveBack(s, c.Filter, res)
	}
	return effect.Applied
}

// giveBack passes on what a session has of a group at QoS 1. What no member can hold stays, since
// even a suspended client may still be allowed to read it.
func (m *Machine) giveBack(s *session, name string, res *effect.Result) {
	g := m.groups.byName[name]
	mayBeOvertaken := g != nil && m.groups.keyed(g) && (len(g.members) > 1 || m.groups.hasLeft(s, name))

	m.passOn(s, m.movableOf(s, name), res, func(numbered) {
		if mayBeOvertaken {
			m.groups.countDiverted(g)
		}
	})
}

// movableOf lists a session's deliveries of a group at QoS 1 that have not expired.
func (m *Machine) movableOf(s *session, name string) []numbered {
	m.waiting.expireQueue(s)
	m.step.Meter.Count(s.queue.live, limit.StepPrice)
	m.step.Meter.Count(s.queue.shared*len(name), limit.BytePrice)
	return slices.DeleteFunc(s.queue.fromGroups(), func(p numbered) bool { return p.qos != 1 || p.group() != name })
}

// suspend passes a connected member over from now on.
func (all *groups) suspend(h *storedSubscription) {
	g := all.changeMember(h)
	h.suspended = true
	g.suspended++
	g.markOffline(h)
	all.promoteNewcomers(g)
}

// rejoin ends the suspension of a connected member.
func (all *groups) rejoin(h *storedSubscription) {
	g := all.changeMember(h)
	h.suspended = false
	g.suspended--
	g.markOnline(h)
	all.noteNewcomer(g, h)
}

// resume is called for a member whose session has connected. Its permission may have returned
// meanwhile, and a group whose members are all suspended would drop messages until its node has
// said so. Such a member therefore rejoins at once, and its node suspends it again if it must.
func (all *groups) resume(g *group, h *storedSubscription) {
	if g.suspended == len(g.members) {
		all.rejoin(h)
	} else {
		g.markOnline(h)
	}
}

// changeMember counts and records a change of a member, and returns its group.
func (all *groups) changeMember(h *storedSubscription) *group {
	g := all.byName[h.filter]
	all.step.Meter.Count(1, limit.RecordPrice)
	all.step.Meter.Count(len(g.online), limit.BytePrice)
	all.step.Changes.Touch(h)
	all.stir(g)
	return g
}

// passesOver reports whether a member does not get a message because it is suspended. If all members
// are suspended, messages wait for the disconnected ones: no node can tell that their permission is back.
// A holder still gets what others can take from it, since a key's backlog must stay together.
func (g *group) passesOver(h *storedSubscription, b *body) bool {
	if !h.suspended || g.spread != topic.InTurns && h.holds() && h.keepsMovable(b) {
		return false
	}
	return h.session.connected || g.suspended < len(g.members)
}

// deniesAll reports whether the group loses its messages because all members are suspended.
func (g *group) deniesAll() bool {
	canWait := func(h *storedSubscription) bool { return !h.session.connected && h.session.expiry > 0 && h.qos > 0 }
	return g.suspended == len(g.members) && !slices.ContainsFunc(g.members, canWait)
}

// loseDenied reports a message for a group that denies all, if it was to be delivered at QoS 1 or 2.
func (m *Machine) loseDenied(g *group, b *body) {
	kept := func(h *storedSubscription) bool { return min(h.qos, b.message.QoS) > 0 }
	if slices.ContainsFunc(g.members, kept) {
		m.step.Lose(loss.ReadDenied, loss.Owner{Kind: loss.Group, Name: g.name}, 1)
	}
}

// Member reports whether the client is a member of the shared subscription, and whether it is
// suspended.
func (m *Machine) Member(client, filter string) (member, suspended bool) {
	s := m.sessions.byClient[client]
	if s == nil {
		return false, false
	}
	h := s.subscriptions[filter]
	return h != nil && h.joined > 0, h != nil && h.suspended
}

// DeliveryGroup reports whether a connection has an unfinished delivery or job with the number, and
// returns its shared subscription, or "".
func (m *Machine) DeliveryGroup(conn command.Conn, number uint64) (name string, unfinished bool) {
	s := m.node(conn.Node).connections[conn.Number]
	if s == nil || s.conn != conn {
		return "", false
	}
	if b, i := s.queue.find(number); b != nil {
		return b.list[i].group(), true
	}
	return "", s.jobs()[number] != nil
}
