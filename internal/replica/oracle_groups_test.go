package replica_test

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// The oracle's suspended members and keyed groups. It knows only groups that are keyed by topic.

func (o *oracle) group(name string) *oracleGroup {
	return o.groups[slices.IndexFunc(o.groups, func(g *oracleGroup) bool { return g.name == name })]
}

func (o *oracle) keyed(g *oracleGroup) bool { return g.name == byTopic && o.level >= level.KeyedGroups }

// candidates returns the indexes of the members in the order in which they are asked to take a message.
func (o *oracle) candidates(g *oracleGroup, m *command.Message) (order []int) {
	for i := range g.members {
		order = append(order, (g.turn+i)%len(g.members))
	}
	if o.keyed(g) {
		rank := func(at int) uint64 { return topic.Rank(topic.RankHash(m.Topic), topic.RankHash(g.members[at].client)) }
		slices.SortFunc(order, func(a, b int) int { return cmp.Compare(rank(b), rank(a)) })
	}
	return order
}

// waiters is candidates for a message that has to wait: the newcomers come last.
func (o *oracle) waiters(g *oracleGroup, m *command.Message) []int {
	order := o.candidates(g, m)
	earlier := where(order, func(at int) bool { return !g.isNewcomer(g.members[at]) })
	return append(earlier, where(order, func(at int) bool { return g.isNewcomer(g.members[at]) })...)
}

func (g *oracleGroup) isActive(s *oracleSession) bool { return !s.filter(g.name).suspended }

func (g *oracleGroup) isOnline(s *oracleSession) bool { return s.connected && g.isActive(s) }

func (g *oracleGroup) passesOver(s *oracleSession, m *command.Message) bool {
	isHolder := g.name == byTopic && g.holds(s) && min(s.filter(g.name).QoS, m.QoS) == 1
	return !g.isActive(s) && !isHolder && (s.connected || slices.ContainsFunc(g.members, g.isActive))
}

func (o *oracle) steerMember(s *oracleSession, c *command.SteerWorker) (outcome string) {
	f := s.filter(c.Filter)
	returned := func(d oracleDelivery) bool { return !c.Rejoin && d.group == c.Filter && d.QoS == 1 }
	changes, returns := f != nil && f.suspended == c.Rejoin, slices.ContainsFunc(s.queue, returned)
	switch {
	case !changes && !returns:
		return "unknown"
	case c.Rejoin:
		f.suspended = false
		o.noteNewcomer(o.group(c.Filter), s)
	case changes:
		f.suspended = true
		o.promoteNewcomers(o.group(c.Filter))
	}

	if returns {
		s.forgetExpired(o.now)
		o.passOn(s, where(s.queue, returned), true)
	}
	return "applied"
}

// returnUnsent gives back what a session that has left the keyed group was not sent.
func (o *oracle) returnUnsent(s *oracleSession, unsent uint64) {
	s.forgetExpired(o.now)
	o.passOn(s, where(s.queue, func(d oracleDelivery) bool { return d.group == byTopic && d.Number >= unsent }), true)
}

// followKeys gives away what a session has of the keyed groups.
func (o *oracle) followKeys(s *oracleSession) {
	goesOn := func(other *oracleSession) bool { return other != s && (other.connected || other.expiry > 0) }
	for _, g := range o.groups {
		if o.level >= level.ReturnedShares && o.keyed(g) && g.holds(s) && slices.ContainsFunc(g.members, goesOn) {
			s.forgetExpired(o.now)
			o.passOn(s, g.backlog(s), s.expiry == 0)
		}
	}
}

func (o *oracle) staysHolder(g *oracleGroup, s *oracleSession) bool {
	return o.keyed(g) && o.level >= level.KeyedBacklogs && !s.connected && s.expiry > 0 && slices.Contains(g.members, s)
}

// placeBacklog gives a holder's deliveries, from the newest on, to the disconnected members that rank
// highest.
func (o *oracle) placeBacklog(s *oracleSession, backlog []oracleDelivery) {
	refused := map[*oracleSession]bool{}
	for _, d := range slices.Backward(backlog) {
		g := o.group(d.group)
		o.findBacklog(g)
		ranked := where(o.candidates(g, d.Message), func(at int) bool {
			return !g.isNewcomer(g.members[at]) && g.mayHold(g.members[at])
		})
		if len(ranked) == 0 {
			continue
		}

		to := g.members[ranked[0]]
		refused[to] = refused[to] || min(to.filter(g.name).QoS, d.Message.QoS) != 1
		if to != s && !to.connected && to.expiry > 0 && !refused[to] {
			o.moveTo(g, ranked[0], s, d)
		}
	}
}

func (g *oracleGroup) mayHold(s *oracleSession) bool {
	return g.holds(s) || g.isActive(s) && s.filter(g.name).QoS > 0 && (s.connected || s.expiry > 0)
}

// resumeMember lets a session that has connected rejoin each group whose members are all suspended.
func (o *oracle) resumeMember(s *oracleSession) {
	for _, g := range o.groups {
		if slices.Contains(g.members, s) && !slices.ContainsFunc(g.members, g.isActive) {
			o.steerMember(s, &command.SteerWorker{Filter: g.name, Rejoin: true})
		}
	}
}

// backlog returns a member's part of the backlog.
func (g *oracleGroup) backlog(s *oracleSession) []oracleDelivery {
	return slices.DeleteFunc(slices.Clone(s.queue), func(d oracleDelivery) bool {
		return s.connected || d.group != g.name || d.QoS != 1
	})
}

func (g *oracleGroup) holds(s *oracleSession) bool { return len(g.backlog(s)) > 0 }

func (g *oracleGroup) isNewcomer(s *oracleSession) bool {
	return g.newcomers > 0 && s.filter(g.name).joined >= g.newcomers
}

// findBacklog reports whether the group has a backlog that has not expired.
func (o *oracle) findBacklog(g *oracleGroup) bool {
	for _, s := range g.members {
		if g.holds(s) {
			s.forgetExpired(o.now)
		}
	}
	return slices.ContainsFunc(g.members, g.holds)
}

func (o *oracle) noteNewcomer(g *oracleGroup, s *oracleSession) {
	if o.keyed(g) && o.level >= level.KeyedBacklogs && o.findBacklog(g) {
		s.filter(g.name).joined = o.index
		g.members = append(where(g.members, func(other *oracleSession) bool { return other != s }), s)
		o.promoteNewcomers(g)
		g.newcomers = cmp.Or(g.newcomers, o.index)
	}
}

func (o *oracle) promoteNewcomers(g *oracleGroup) {
	allActive := len(where(g.members, g.isActive)) == len(g.members)
	ranked := func(s *oracleSession) bool { return !g.isNewcomer(s) && g.mayHold(s) }
	if g.newcomers > 0 && !allActive && !o.findBacklog(g) || !slices.ContainsFunc(g.members, ranked) {
		g.newcomers = 0
	}
}

// holderOf returns the index of the member that may hold older messages of a message's key, or -1.
func (o *oracle) holderOf(g *oracleGroup, m *command.Message) int {
	newcomer := -1
	for _, at := range o.candidates(g, m) {
		switch s := g.members[at]; {
		case g.isNewcomer(s):
			if newcomer < 0 && g.holds(s) && slices.ContainsFunc(g.members, g.isOnline) {
				newcomer = at
			}
		case g.holds(s):
			return at
		case g.mayHold(s):
			return newcomer
		}
	}
	return newcomer
}

// queueBehindBacklog gives a new message to the holder of its key, if there is one with room.
func (o *oracle) queueBehindBacklog(g *oracleGroup, m *command.Message) bool {
	if !o.keyed(g) || o.level < level.KeyedBacklogs || m.QoS == 0 {
		return false
	}
	if !o.findBacklog(g) {
		g.newcomers = 0
	}

	at := o.holderOf(g, m)
	if at < 0 || min(g.members[at].filter(g.name).QoS, m.QoS) != 1 || g.members[at].expiry == 0 {
		return false
	}

	s := g.members[at]
	full := len(s.queue)-s.replayed() == scriptLimits.Queue
	if oldest := g.backlog(s); full && len(oldest) > 0 && slices.ContainsFunc(g.members, g.isOnline) {
		o.move(g, s, oldest[0])
	}
	if !o.fits(s) {
		return false
	}
	o.sendToMember(g, at, m, o.now, o.place())
	return true
}

// winner returns the index of the connected member with the highest rank for a message.
func (o *oracle) winner(g *oracleGroup, m *command.Message) int {
	order := o.candidates(g, m)
	return order[slices.IndexFunc(order, func(at int) bool { return g.isOnline(g.members[at]) })]
}

// move gives a holder's delivery to its winner, if that has room.
func (o *oracle) move(g *oracleGroup, from *oracleSession, d oracleDelivery) bool {
	return o.moveTo(g, o.winner(g, d.Message), from, d)
}

// take is move if the winner is less than half full.
func (o *oracle) take(g *oracleGroup, from *oracleSession, d oracleDelivery) bool {
	to := g.members[o.winner(g, d.Message)]
	return len(to.queue)-to.replayed() < scriptLimits.Queue/2 && o.move(g, from, d)
}

func (o *oracle) moveTo(g *oracleGroup, at int, from *oracleSession, d oracleDelivery) bool {
	o.leaving, o.moving = from, d
	defer func() { o.leaving = nil }()

	if to := g.members[at]; to.filter(g.name).QoS > 0 && !o.fits(to) {
		return false
	}
	o.sendToMember(g, at, d.Message, d.Time, d.Position)
	from.acknowledge(&command.Ack{Done: []uint64{d.Number}})
	return true
}

func (o *oracle) takeBacklog(s *oracleSession, c *command.TakeBacklog) (outcome string) {
	if f := s.filter(c.Filter); f == nil || f.suspended || c.Filter != byTopic {
		return "unknown"
	}

	g := o.group(c.Filter)
	for _, held := range c.Deliveries {
		for _, from := range g.members {
			if from.filter(g.name).joined != held.Member || from.connected {
				continue
			}

			from.forgetExpired(o.now)
			for _, d := range g.backlog(from) {
				if d.Number != held.Number || g.members[o.winner(g, d.Message)] != s {
					continue
				}
				if !o.take(g, from, d) {
					return "applied"
				}
			}
		}
	}
	return "applied"
}

// nextNumbers returns the next delivery number of each member of a group.
func (o *oracle) nextNumbers() map[*oracleSession]uint64 {
	next := map[*oracleSession]uint64{}
	for _, g := range o.groups {
		for _, s := range g.members {
			next[s] = s.next
		}
	}
	return next
}

// sortBacklogs puts the keys in order again, for each holder that has got deliveries since nextNumbers.
func (o *oracle) sortBacklogs(before map[*oracleSession]uint64) {
	byAge := func(a, b oracleDelivery) int { return cmp.Compare(a.Position.Index, b.Position.Index) }
	for _, g := range o.groups {
		for _, s := range g.members {
			got := slices.ContainsFunc(g.backlog(s), func(d oracleDelivery) bool { return d.Number >= before[s] })
			if !got || !o.keyed(g) || o.level < level.ReturnedShares {
				continue
			}

			s.forgetExpired(o.now)
			held := g.backlog(s)
			mixed := where(held, func(d oracleDelivery) bool {
				sameKey := func(other oracleDelivery) bool { return other.Message.Topic == d.Message.Topic }
				return !slices.IsSortedFunc(where(held, sameKey), byAge)
			})
			slices.SortStableFunc(mixed, byAge)
			for _, d := range mixed {
				s.acknowledge(&command.Ack{Done: []uint64{d.Number}})
				d.Number = s.next
				s.next++
				s.queue = append(s.queue, d)
			}
		}
	}
}
