package replica

import (
	"cmp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/step"
	"github.com/foxmq/foxmq/internal/util/container"
)

// groups holds the shared subscriptions.
type groups struct {
	step    *step.Step
	waiting *waitingMessages
	byName  map[string]*group // by $share/group/filter
	filters topic.Trie[*group, struct{}]
	moving  move
	stirred map[*group]struct{} // see NewBacklogs

	lastKeys [topic.ByTopic + 1]hashedKey // by spread; see keyOf
}

// group is a shared subscription. Each message is sent to one of its members, which may be
// connected to any node. A group always has at least one member.
type group struct {
	record.State
	spread  topic.Spread          // what its name asks for; see groups.keyed
	name    string                // $share/group/filter
	members []*storedSubscription // in the order in which they joined
	online  []*storedSubscription // the connected members that are not suspended, in the same order
	next    int                   // index of the member that is tried first for the next message

	suspended int // how many of the members are suspended

	// The members that joined at this index or later were not ranked for the present backlog.
	// It is 0 if there are none, and below level.KeyedBacklogs.
	newcomers uint64

	// When the member joined that was last known to have a backlog; 0 if there is none. Only groups
	// that take turns use it; see shared_yield.go.
	holder uint64
}

// groupIsFull reports whether a filter is that of a shared subscription that admits no further member.
func (m *Machine) groupIsFull(filter string) bool {
	g := m.groups.byName[filter]
	if g == nil {
		return false
	}

	exclusive := m.step.Level >= level.ExclusiveFilters && strings.HasPrefix(filter, topic.ExclusivePrefix)
	return exclusive || m.groups.keyed(g) && len(g.members) >= MaxKeyedMembers
}

// join adds a subscription to its group, and creates the group if necessary.
func (all *groups) join(h *storedSubscription) {
	g := all.byName[h.filter]
	if g == nil {
		g = &group{name: h.filter, spread: topic.SpreadOf(h.filter)}
		all.byName[g.name] = g
		all.step.Changes.Touch(g)
		_, filter, _ := topic.Parse(g.name)
		all.filters.Subscribe(filter, g, struct{}{})
	}
	g.members = append(g.members, h)
	g.suspended += limit.OneIf(h.suspended)
	h.session.memberships++
	if h.session.connected {
		g.markOnline(h)
	}
	all.stir(g)
}

// subscribed is called when a SUBSCRIBE has made or replaced a member's subscription. A new one
// had the QoS 0 before.
func (all *groups) subscribed(h *storedSubscription, qosBefore byte) {
	switch {
	case h.suspended: // its node has checked the permission
		all.rejoin(h)
	case qosBefore == 0: // it was not ranked for the backlog
		g := all.byName[h.filter]
		all.noteNewcomer(g, h)
		all.stir(g)
	}
}

// searchJoined returns the index of the first member in the list that joined at the given stream
// index or later.
func searchJoined(list []*storedSubscription, joined uint64) (index int, found bool) {
	return slices.BinarySearchFunc(list, joined, func(h *storedSubscription, joined uint64) int {
		return cmp.Compare(h.joined, joined)
	})
}

func (g *group) markOnline(h *storedSubscription) {
	if index, found := searchJoined(g.online, h.joined); !found && !h.suspended {
		g.online = slices.Insert(g.online, index, h)
	}
}

func (g *group) markOffline(h *storedSubscription) {
	if index, found := searchJoined(g.online, h.joined); found {
		g.online = container.Shrunk(slices.Delete(g.online, index, index+1))
	}
}

// eachMembership calls f for each shared subscription of a session that connects or disconnects.
func (all *groups) eachMembership(s *session, f func(*group, *storedSubscription)) {
	if s.memberships == 0 {
		return
	}
	for _, h := range s.subscriptions {
		if h.joined > 0 {
			g := all.byName[h.filter]
			all.step.Meter.Count(len(g.online), limit.BytePrice)
			all.stir(g)
			f(g, h)
		}
	}
}

// leave removes a subscription from its group, and removes the group if that was its last member.
func (all *groups) leave(h *storedSubscription) {
	g := all.byName[h.filter]
	index, _ := searchJoined(g.members, h.joined)
	all.step.Meter.Count(len(g.members), limit.BytePrice)
	g.markOffline(h)
	g.members = container.Shrunk(slices.Delete(g.members, index, index+1))
	g.suspended -= limit.OneIf(h.suspended)
	h.session.memberships--
	if index < g.next {
		g.next--
	}
	if len(g.members) > 0 {
		all.setNext(g, g.next)
		all.promoteNewcomers(g)
		all.stir(g)
		return
	}
	delete(all.stirred, g)
	delete(all.byName, g.name)
	all.step.Changes.Drop(g)
	_, filter, _ := topic.Parse(g.name)
	all.filters.Unsubscribe(filter, g)
}

// setNext sets the member that is tried first for the next message. An index past the end
// wraps around.
func (all *groups) setNext(g *group, index int) {
	g.next = index % len(g.members)
	all.step.Changes.Touch(g)
}

// A member's ability to take a message. The member with the highest ability gets the message. Round
// robin decides between equals, or their rank in a keyed group.
const (
	unable  = iota
	tooFull // without room for the message
	waiting // not connected, but with a persistent session
	able    // connected
)

// choose returns the member that gets a message, or nil if none can take it, and advances the round
// robin. It ignores members whose ability is below the argument least.
func (m *Machine) choose(g *group, b *body, least int, res *effect.Result) *storedSubscription {
	mayWait := least <= waiting && b.message.QoS > 0 // messages at QoS 0 are not queued
	if m.groups.keyed(g) {
		return m.chooseByKey(g, b, mayWait, res)
	}

	if mayWait {
		if holder := m.behindHolder(g, b, res); holder != nil {
			return holder
		}
	}

	to := m.firstAble(g, g.online, able, b)
	if to == nil && mayWait {
		to = m.firstAble(g, g.members, waiting, b)
	}
	if to != nil {
		index, _ := searchJoined(g.members, to.joined)
		m.groups.setNext(g, index+1)
	}
	return to
}

// firstAble returns the next member of the list in round-robin order that has the given ability, or
// nil. Connected members have a list of their own, so that they are found quickly even if most
// members are not connected.
func (m *Machine) firstAble(g *group, list []*storedSubscription, ability int, b *body) *storedSubscription {
	start, _ := searchJoined(list, g.members[g.next].joined)
	for i := range list {
		if h := list[(start+i)%len(list)]; m.ability(g, h, b) == ability {
			return h
		}
	}
	return nil
}

func (m *Machine) ability(g *group, to *storedSubscription, b *body) int {
	m.step.Meter.Count(1, limit.StepPrice)

	kept := min(to.qos, b.message.QoS) > 0
	switch {
	case g.passesOver(to, b):
		return unable
	case kept && !m.fits(to.session, b, ownBytes(to.filter, limit.OneIf(to.id != 0))):
		return tooFull
	case to.session.connected:
		return able
	case kept && to.session.expiry > 0: // otherwise the session is about to end
		return waiting
	default:
		return unable
	}
}

// sendToGroup sends a message to one member. If all members' queues are full, an Overflow effect
// disconnects the next connected member.
func (m *Machine) sendToGroup(g *group, b *body, res *effect.Result) {
	m.step.Meter.Count(1, limit.JobPrice)
	m.step.Meter.Count(len(g.name), limit.BytePrice)

	if to := m.choose(g, b, waiting, res); to != nil {
		m.send(to.session, g.deliveryTo(to, b), res)
		m.groups.noteHolder(g, to)
		return
	}

	m.step.Meter.Count(len(g.members), limit.StepPrice)
	if len(g.online) == 0 && m.replaceOldestInGroup(g, b) {
		return
	}

	m.step.Counts.SharedLost++
	if g.deniesAll() {
		m.loseDenied(g, b)
		return
	}

	why := m.loseShared(g, b)
	if len(g.online) > 0 {
		m.countUnqueued(why)
		m.overflow(m.groups.nextConnected(g, b).session, res)
	}
}

// nextConnected returns the connected member that would get a message if it had room, and advances
// the round robin.
func (all *groups) nextConnected(g *group, b *body) *storedSubscription {
	if all.keyed(g) {
		return slices.MinFunc(g.online, all.byRank(g, b))
	}

	start, _ := searchJoined(g.online, g.members[g.next].joined)
	next := g.online[start%len(g.online)]
	at, _ := searchJoined(g.members, next.joined)
	all.setNext(g, at+1)
	return next
}

// deliveryTo returns the delivery of a message to a member.
func (g *group) deliveryTo(to *storedSubscription, b *body) pending {
	return pending{
		body:   b,
		via:    to.via(g.name),
		qos:    min(to.qos, b.message.QoS),
		retain: to.retainAsPublished && b.message.Retain,
		order:  to.order,
		sender: to.sender,
	}
}

// shares reports whether the session has a shared subscription, or unfinished deliveries from one.
func (s *session) shares() bool { return s.memberships > 0 || s.queue.shared > 0 }
