package replica

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// A keyed group gives all messages of one publisher or topic to the same member. It stores nothing
// for a key: each message ranks the members anew, with topic.Rank.

// MaxKeyedMembers is the size from which a keyed group admits no further member. A group that grew
// larger below level.KeyedGroups keeps its members.
const MaxKeyedMembers = 256

func (m *Machine) keyed(g *group) bool {
	return g.spread != topic.InTurns && m.level >= level.KeyedGroups
}

// hashedKey is a key with its topic.RankHash.
type hashedKey struct {
	key  string
	hash uint64
}

// keyOf returns the hash of a message's key in a keyed group. A key is hashed only once, however
// many groups get the message, so the price of the message's bytes covers that.
func (all *groups) keyOf(g *group, msg *Message) uint64 {
	var sender string
	if msg.Sender != nil {
		sender = msg.Sender.ClientID
	}
	key := g.spread.Key(msg.Topic, sender)

	last := &all.lastKeys[g.spread]
	if last.key != key {
		last.hash = topic.RankHash(key)
	}
	last.key = key // also if they are equal: comparing a string with itself takes no time
	return last.hash
}

// rank returns a member's rank for the hash of a key.
func (h *storedSubscription) rank(key uint64) uint64 {
	s := h.session
	if s.clientHash == 0 {
		s.clientHash = topic.RankHash(s.client)
	}
	return topic.Rank(key, s.clientHash)
}

// chooseByKey returns the member of a keyed group that gets a message, or nil if none can take it.
// Disconnected members are considered only if mayWait is true.
func (m *Machine) chooseByKey(g *group, b *body, mayWait bool) *storedSubscription {
	key := m.groups.keyOf(g, b.message)
	to, diverted := m.highestAble(g.online, key, able, b)
	if to == nil && mayWait {
		to, diverted = m.highestAble(g.members, key, waiting, b)
		diverted = diverted || len(g.online) > 0
	}

	if to != nil && diverted {
		m.counts.SharedDiverted++
		m.counts.LastDiverted = g.name
	}
	return to
}

// highestAble returns the member of the list with the highest rank that has the given ability, or
// nil. Of equals, the one that joined first wins. It also reports whether a full one ranks higher.
func (m *Machine) highestAble(
	list []*storedSubscription, key uint64, wanted int, b *body,
) (best *storedSubscription, diverted bool) {
	m.meter.count(len(list), stepPrice)

	var bestRank, fullRank uint64
	for _, h := range list {
		rank := h.rank(key)
		ending := !h.session.connected && h.session.expiry == 0
		if ending || best != nil && rank <= bestRank {
			continue
		}

		switch m.ability(h, b) {
		case wanted:
			best, bestRank = h, rank
		case tooFull:
			fullRank = max(fullRank, rank)
		}
	}
	return best, fullRank > bestRank
}

// byRank returns a comparison that puts the member with the highest rank for a message first.
func (all *groups) byRank(g *group, b *body) func(x, y *storedSubscription) int {
	key := all.keyOf(g, b.message)
	return func(x, y *storedSubscription) int {
		return cmp.Or(cmp.Compare(y.rank(key), x.rank(key)), cmp.Compare(x.joined, y.joined))
	}
}

// replaceOldestByKey lets the member with the highest rank that can do so drop its oldest messages
// for a new one. It reports whether one has done that.
func (m *Machine) replaceOldestByKey(g *group, b *body) bool {
	var evicting []*storedSubscription
	for _, h := range g.members {
		if h.session.evicts() {
			evicting = append(evicting, h)
		}
	}
	m.meter.count(sortingSteps(len(evicting)), stepPrice)
	slices.SortFunc(evicting, m.groups.byRank(g, b))

	for _, to := range evicting {
		if m.replaceOldest(to.session, g.deliveryTo(to, b)) {
			return true
		}
	}
	return false
}

func sortingSteps(items int) int { return items * bits.Len(uint(items)) }
