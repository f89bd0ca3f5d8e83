package replica

import (
	"cmp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// groups holds the shared subscriptions.
type groups struct {
	changes *changes
	meter   *meter
	byName  map[string]*group // by $share/group/filter
	filters topic.Trie[*group, struct{}]
	moving  move

	lastKeys [topic.ByTopic + 1]hashedKey // by spread; see keyOf
}

// group is a shared subscription. Each message is sent to one of its members, which may be
// connected to any node. A group always has at least one member.
type group struct {
	recordState
	spread  topic.Spread          // what its name asks for; see Machine.keyed
	name    string                // $share/group/filter
	members []*storedSubscription // in the order in which they joined
	online  []*storedSubscription // the connected members, in the same order
	next    int                   // index of the member that is tried first for the next message
}

// groupIsFull reports whether a filter is that of a shared subscription that admits no further member.
func (m *Machine) groupIsFull(filter string) bool {
	g := m.groups.byName[filter]
	if g == nil {
		return false
	}

	exclusive := m.level >= level.ExclusiveFilters && strings.HasPrefix(filter, topic.ExclusivePrefix)
	return exclusive || m.keyed(g) && len(g.members) >= MaxKeyedMembers
}

// join adds a subscription to its group, and creates the group if necessary.
func (all *groups) join(h *storedSubscription) {
	g := all.byName[h.filter]
	if g == nil {
		g = &group{name: h.filter, spread: topic.SpreadOf(h.filter)}
		all.byName[g.name] = g
		all.changes.touch(g)
		_, filter, _ := topic.Parse(g.name)
		all.filters.Subscribe(filter, g, struct{}{})
	}
	g.members = append(g.members, h)
	h.session.memberships++
	if h.session.connected {
		g.markOnline(h)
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
	if index, found := searchJoined(g.online, h.joined); !found {
		g.online = slices.Insert(g.online, index, h)
	}
}

func (g *group) markOffline(h *storedSubscription) {
	if index, found := searchJoined(g.online, h.joined); found {
		g.online = shrunk(slices.Delete(g.online, index, index+1))
	}
}

// eachMembership calls f for each shared subscription of a session.
func (all *groups) eachMembership(s *session, f func(*group, *storedSubscription)) {
	if s.memberships == 0 {
		return
	}
	for _, h := range s.subscriptions {
		if h.joined > 0 {
			g := all.byName[h.filter]
			all.meter.count(len(g.online), bytePrice)
			f(g, h)
		}
	}
}

// leave removes a subscription from its group, and removes the group if that was its last member.
func (all *groups) leave(h *storedSubscription) {
	g := all.byName[h.filter]
	index, _ := searchJoined(g.members, h.joined)
	all.meter.count(len(g.members), bytePrice)
	g.markOffline(h)
	g.members = shrunk(slices.Delete(g.members, index, index+1))
	h.session.memberships--
	if index < g.next {
		g.next--
	}
	if len(g.members) > 0 {
		all.setNext(g, g.next)
		return
	}
	delete(all.byName, g.name)
	all.changes.drop(g)
	_, filter, _ := topic.Parse(g.name)
	all.filters.Unsubscribe(filter, g)
}

// setNext sets the member that is tried first for the next message. An index past the end
// wraps around.
func (all *groups) setNext(g *group, index int) {
	g.next = index % len(g.members)
	all.changes.touch(g)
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
func (m *Machine) choose(g *group, b *body, least int) *storedSubscription {
	mayWait := least <= waiting && b.message.QoS > 0 // messages at QoS 0 are not queued
	if m.keyed(g) {
		return m.chooseByKey(g, b, mayWait)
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
		if h := list[(start+i)%len(list)]; m.ability(h, b) == ability {
			return h
		}
	}
	return nil
}

func (m *Machine) ability(to *storedSubscription, b *body) int {
	m.meter.count(1, stepPrice)

	kept := min(to.qos, b.message.QoS) > 0
	switch {
	case kept && !m.fits(to.session, b, ownBytes(to.filter, oneIf(to.id != 0))):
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
func (m *Machine) sendToGroup(g *group, b *body, res *Result) {
	m.meter.count(1, jobPrice)
	m.meter.count(len(g.name), bytePrice)

	if m.sendToMember(g, b, waiting, res) {
		return
	}

	m.meter.count(len(g.members), stepPrice)
	if len(g.online) == 0 && m.replaceOldestInGroup(g, b) {
		return
	}

	m.counts.SharedLost++
	m.loseShared(g, b)
	if len(g.online) > 0 {
		m.overflow(m.nextConnected(g, b).session, res)
	}
}

// nextConnected returns the connected member that would get a message if it had room, and advances
// the round robin.
func (m *Machine) nextConnected(g *group, b *body) *storedSubscription {
	if m.keyed(g) {
		return slices.MinFunc(g.online, m.groups.byRank(g, b))
	}

	start, _ := searchJoined(g.online, g.members[g.next].joined)
	next := g.online[start%len(g.online)]
	at, _ := searchJoined(g.members, next.joined)
	m.groups.setNext(g, at+1)
	return next
}

// sendToMember sends a message to the member that choose returns, and reports whether one can take
// it. The group is nil if it no longer exists.
func (m *Machine) sendToMember(g *group, b *body, least int, res *Result) bool {
	if g == nil {
		return false
	}
	to := m.choose(g, b, least)
	if to == nil {
		return false
	}
	m.send(to.session, g.deliveryTo(to, b), res)
	return true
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

// hasTaker reports whether a queue has a delivery at QoS 1 from a shared subscription that has a
// connected member.
func (all *groups) hasTaker(q *queue) bool {
	for name := range q.movable {
		if g := all.byName[name]; g != nil && len(g.online) > 0 {
			return true
		}
	}
	return false
}

// longestReassign bounds the counted work of moving one session's deliveries. It is reached only if
// hundreds of members are full, and are asked in vain for each of very many messages. The remaining
// deliveries then count as if all members were full.
const longestReassign = 8 * baseBudget

// reassignShared moves a disconnected session's QoS 1 deliveries from shared subscriptions to other
// members. Only connected members get them, unless the session is ending. Deliveries at QoS 2 stay
// with the session [MQTT-4.8.2-4] and are discarded when it ends [MQTT-4.8.2-5].
func (m *Machine) reassignShared(s *session, res *Result) {
	m.expireQueue(s)
	least, ends := able, s.expiry == 0
	if ends {
		least = waiting
	} else if !m.groups.hasTaker(&s.queue) {
		return
	}

	m.groups.moving = m.newMove(s)
	defer func() { m.groups.moving = move{} }()

	q := &s.queue
	m.meter.count(len(q.blocks)-q.emptied, stepPrice)
	limit := m.Price() + longestReassign
	refused := map[string]int{} // for each group, the size of the smallest message that no member could take
	for _, p := range q.fromGroups() {
		size := p.body.message.size()
		smallest, known := refused[p.group()]
		m.meter.count(1, recipientPrice)
		m.meter.count(size+len(p.group()), bytePrice)
		gaveUp := m.Price() > limit && (m.hasBudgets() || m.level >= level.BoundedTransactions)
		hopeless := p.qos != 1 || known && size >= smallest || gaveUp

		m.groups.moving.delivery = p.pending
		switch {
		case !hopeless && m.sendToMember(m.groups.byName[p.group()], p.body, least, res):
			m.complete(q, p.number)
			continue
		case !hopeless:
			refused[p.group()] = size
		}
		if ends {
			m.counts.SharedLost++
		}
	}
	q.compact()
}
