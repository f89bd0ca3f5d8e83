package replica_test

import (
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// forgetExpired takes out of a queue what has expired before it could be sent.
func (s *oracleSession) forgetExpired(now int64) {
	s.queue = slices.DeleteFunc(s.queue, func(d oracleDelivery) bool {
		return d.Number >= s.offered && gone(d.Message, d.Time, now)
	})
}

func (o *oracle) deliver(from *oracleSession, m *command.Message) {
	o.line("deliver", from, " "+showMessage(m))
	for _, s := range o.sessions {
		d := oracleDelivery{Delivery: effect.Delivery{Message: m, Time: o.now, Position: o.place()}}
		matches := false
		for _, f := range s.filters {
			own := f.NoLocal && s.client == from.client
			if group, filter, _ := topic.Parse(f.Filter); group == "" && topic.Match(filter, m.Topic) && !own {
				matches = true
				d.QoS = max(d.QoS, f.QoS)
				d.Retain = d.Retain || f.RetainAsPublished && m.Retain
				d.Order = d.Order || f.Order
				d.IDs = appendID(d.IDs, f.id)
			}
		}
		d.QoS = min(d.QoS, m.QoS)
		if matches && !s.behind && !o.fallsBehind(s, d.QoS) {
			o.send(s, d)
		}
	}
	sort.Slice(o.groups, func(i, j int) bool { return o.groups[i].name < o.groups[j].name })
	for _, g := range o.groups {
		if _, filter, _ := topic.Parse(g.name); topic.Match(filter, m.Topic) {
			o.share(g, m)
		}
	}
}

// fallsBehind starts a backlog if that is due. Nobody recalls it.
func (o *oracle) fallsBehind(s *oracleSession, qos byte) bool {
	if qos == 0 || s.expiry == 0 || o.atLimit[s.user] != command.UseHistory {
		return false
	}

	held := 0
	for _, other := range o.sessions {
		if other.user == s.user {
			held += len(other.queue)
		}
	}
	quota, limited := o.quotas[s.user][limit.PoolWaiting]

	s.behind = !s.connected && limited && int64(held) > quota/2 || !o.fits(s)
	if s.behind && s.connected {
		o.line("overflow", s, "")
	}
	return s.behind
}

func appendID(ids []uint32, id uint32) []uint32 {
	if id != 0 {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

func (o *oracle) send(s *oracleSession, d oracleDelivery) {
	if d.QoS > 0 {
		if !o.fits(s) && !o.evict(s) {
			if s.connected {
				o.line("overflow", s, "")
			}
			return
		}
		d.overdrawn = o.overdraws(s)
		d.Number = s.next
		s.next++
		if s.connected {
			s.offered = s.next
		}
		s.queue = append(s.queue, d)
	}
	if s.connected {
		o.line("send", s, " "+showDelivery(&d.Delivery))
	}
}

func (o *oracle) fits(s *oracleSession) bool {
	return o.fitsQuota(s) || len(s.queue)-s.replayed() < scriptLimits.Queue && o.mayOverdraw(s)
}

// fitsQuota is fits without an overdraft.
func (o *oracle) fitsQuota(s *oracleSession) bool {
	s.forgetExpired(o.now)
	if o.leaving != nil && o.level >= level.AgreedLimits {
		return len(s.queue)-s.replayed() < scriptLimits.Queue &&
			(o.leaving.user == s.user || o.mayHave(s.user, limit.PoolWaiting, 1, 0))
	}
	if o.leaving != nil && o.leaving.user == s.user {
		return len(s.queue)-s.replayed() < scriptLimits.Queue && o.queued() < o.mostQueued
	}
	return len(s.queue)-s.replayed() < scriptLimits.Queue && o.mayHave(s.user, limit.PoolWaiting, 1, 1)
}

// evictable returns the index of the delivery that a session would drop for a new one, or -1.
func (o *oracle) evictable(s *oracleSession) int {
	full := len(s.queue)-s.replayed() == scriptLimits.Queue
	if !full || s.connected || s.behind || s.expiry == 0 || o.atLimit[s.user] != command.DropOldest {
		return -1
	}
	return slices.IndexFunc(s.queue, func(d oracleDelivery) bool {
		return !d.replayed && !d.received && (d.QoS == 1 || d.Number >= s.offered)
	})
}

func (o *oracle) evict(s *oracleSession) bool {
	i := o.evictable(s)
	if i >= 0 {
		s.queue = slices.Delete(s.queue, i, i+1)
	}
	return i >= 0
}

func (s *oracleSession) replayed() (count int) {
	for _, d := range s.queue {
		if d.replayed {
			count++
		}
	}
	return count
}

func (s *oracleSession) acknowledge(a *command.Ack) {
	for i := range s.queue {
		if slices.Contains(a.Received, s.queue[i].Number) && s.queue[i].QoS == 2 {
			s.queue[i].received = true
		}
	}
	s.queue = slices.DeleteFunc(s.queue, func(d oracleDelivery) bool { return slices.Contains(a.Done, d.Number) })
}

func (s *oracleSession) filter(name string) *oracleFilter {
	for i := range s.filters {
		if s.filters[i].Filter == name {
			return &s.filters[i]
		}
	}
	return nil
}

func (o *oracle) subscribe(s *oracleSession, c *command.Subscribe) (outcome string) {
	for _, want := range c.Subscriptions {
		if group, _, _ := topic.Parse(want.Filter); group == "" && !s.lasting {
			return "invalid"
		}
	}
	before := o.effects
	o.effects = ""
	codes := ""
	for _, want := range c.Subscriptions {
		mayReplay := max(s.replayed(), strings.Count(o.effects, "\n")) < scriptLimits.Queue
		f := oracleFilter{Subscription: want, id: c.ID, joined: o.index}
		codes += fmt.Sprintf(" %#02x", o.grant(s, f, mayReplay))
	}
	sends := o.effects
	o.effects = before
	o.line("subscribed", s, codes)
	o.effects += sends
	if slices.ContainsFunc(s.replays, func(r *oracleReplay) bool { return r.index == o.index }) {
		o.line("paused", s, "")
	}
	return "applied"
}

func (o *oracle) grant(s *oracleSession, f oracleFilter, mayReplay bool) (code byte) {
	known := s.filter(f.Filter)
	group, _, _ := topic.Parse(f.Filter)
	replays := group == "" && (f.RetainHandling == 0 || f.RetainHandling == 1 && known == nil)
	if known == nil && len(s.filters) == scriptLimits.SessionSubscriptions ||
		replays && !mayReplay {
		return 0x97
	}
	comes := known == nil || known.suspended || known.QoS == 0
	if known != nil {
		f.joined = known.joined
		*known = f
	} else {
		s.filters = append(s.filters, f)
		if group != "" {
			o.join(s, f.Filter)
		}
	}
	if comes && group != "" {
		o.noteNewcomer(o.group(f.Filter), s)
	}
	if replays {
		o.replay(s, f)
	}
	return f.QoS
}

func (o *oracle) join(s *oracleSession, name string) {
	for _, g := range o.groups {
		if g.name == name {
			g.members = append(g.members, s)
			return
		}
	}
	o.groups = append(o.groups, &oracleGroup{name: name, members: []*oracleSession{s}})
}

// unsubscribe reports whether there was such a subscription.
func (s *oracleSession) unsubscribe(o *oracle, name string) bool {
	i := slices.IndexFunc(s.filters, func(f oracleFilter) bool { return f.Filter == name })
	if i < 0 {
		return false
	}
	s.filters = slices.Delete(s.filters, i, i+1)
	ordinary := func(f oracleFilter) bool { return !strings.HasPrefix(f.Filter, "$share/") }
	s.behind = s.behind && slices.ContainsFunc(s.filters, ordinary)
	s.endReplay(name)
	for _, g := range o.groups {
		if g.name == name {
			place := slices.Index(g.members, s)
			if place < g.turn {
				g.turn--
			}
			g.members = slices.Delete(g.members, place, place+1)
			g.turn %= max(1, len(g.members))
			o.promoteNewcomers(g)
		}
	}
	o.groups = slices.DeleteFunc(o.groups, func(g *oracleGroup) bool { return len(g.members) == 0 })
	return true
}

// share gives a message to a member of the group: to the one that holds older messages of its key;
// else to the first candidate that is connected and has room; else to the first that is not connected
// and has room; else the first that is connected is told that it misses something; else the first
// that can drops its oldest.
func (o *oracle) share(g *oracleGroup, m *command.Message) {
	if o.queueBehindBacklog(g, m) ||
		o.shareWith(g, m, o.now, o.place(), true) || o.shareWith(g, m, o.now, o.place(), false) {
		return
	}
	for _, at := range o.candidates(g, m) {
		if s := g.members[at]; g.isOnline(s) {
			g.turn = (at + 1) % len(g.members)
			o.line("overflow", s, "")
			return
		}
	}
	for _, at := range o.candidates(g, m) {
		if s := g.members[at]; min(s.filter(g.name).QoS, m.QoS) > 0 && o.evictable(s) >= 0 {
			o.sendToMember(g, at, m, o.now, o.place())
			return
		}
	}
}

func (o *oracle) sendToMember(g *oracleGroup, at int, m *command.Message, since int64, place command.Position) {
	s := g.members[at]
	f := s.filter(g.name)
	g.turn = (at + 1) % len(g.members)
	o.send(s, oracleDelivery{group: g.name, Delivery: effect.Delivery{
		Message: m, Time: since, IDs: appendID(nil, f.id), QoS: min(f.QoS, m.QoS),
		Retain: f.RetainAsPublished && m.Retain, Order: f.Order, Position: place,
	}})
}

// shareWith gives a message to a member of the group that has room and is connected, or is not.
func (o *oracle) shareWith(
	g *oracleGroup, m *command.Message, since int64, place command.Position, connected bool,
) bool {
	order := o.candidates(g, m)
	if !connected {
		order = o.waiters(g, m)
	}

	for _, at := range order {
		s := g.members[at]
		if g.passesOver(s, m) {
			continue
		}

		f := s.filter(g.name)
		qos := min(f.QoS, m.QoS)
		if s.connected != connected || !connected && (qos == 0 || s.expiry == 0) || qos > 0 && !o.fits(s) {
			continue
		}
		o.sendToMember(g, at, m, since, place)
		return true
	}
	return false
}

// handOn gives away what a session had from groups at QoS 1.
func (o *oracle) handOn(s *oracleSession, ends bool) {
	s.forgetExpired(o.now)
	o.passOn(s, slices.Clone(s.queue), ends)
}

// passOn gives deliveries to other members. Disconnected ones get them if the session cannot keep them.
func (o *oracle) passOn(s *oracleSession, list []oracleDelivery, cannotKeep bool) {
	defer o.sortBacklogs(o.nextNumbers())
	defer func() { o.leaving = nil }()
	var backlog []oracleDelivery
	for _, d := range list {
		left := o.level >= level.ReturnedShares && s.filter(d.group) == nil
		o.leaving, o.moving = s, d
		given := false
		for _, g := range o.groups {
			switch {
			case g.name != d.group || d.QoS != 1:
			case o.staysHolder(g, s):
				if !slices.ContainsFunc(g.members, g.isOnline) || !o.take(g, s, d) {
					backlog = append(backlog, d)
				}
			default:
				given = o.shareWith(g, d.Message, d.Time, d.Position, true) ||
					(cannotKeep || left) && o.shareWith(g, d.Message, d.Time, d.Position, false)
			}
		}
		if given {
			s.acknowledge(&command.Ack{Done: []uint64{d.Number}})
		}
	}
	o.placeBacklog(s, backlog)
}
