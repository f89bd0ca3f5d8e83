package replica

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// A keyed group gives all messages of one publisher or topic to the same member. It stores nothing
// for a key: each message ranks the members anew, with topic.Rank.

// MaxKeyedMembers is the size from which a keyed group admits no further member. A group that grew
// larger below level.KeyedGroups keeps its members.
const MaxKeyedMembers = 256

func (all *groups) keyed(g *group) bool {
	return g.spread != topic.InTurns && all.step.Level >= level.KeyedGroups
}

// hashedKey is a key with its topic.RankHash.
type hashedKey struct {
	key  string
	hash uint64
}

// keyText returns a message's key. In a group that takes turns, all messages have the same.
func keyText(g *group, msg *command.Message) string {
	if g.spread == topic.InTurns {
		return ""
	}

	var sender string
	if msg.Sender != nil {
		sender = msg.Sender.ClientID
	}
	return g.spread.Key(msg.Topic, sender)
}

// keyOf returns the hash of a message's key in a keyed group. A key is hashed only once, however
// many groups get the message, so the price of the message's bytes covers that.
func (all *groups) keyOf(g *group, msg *command.Message) uint64 {
	key := keyText(g, msg)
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

// outranks reports whether the member ranks higher for a key than another one, which may be nil. Of
// equals, the one that joined first does.
func (h *storedSubscription) outranks(other *storedSubscription, key uint64) bool {
	if other == nil {
		return true
	}
	own, its := h.rank(key), other.rank(key)
	return own > its || own == its && h.joined < other.joined
}

// chooseByKey returns the member of a keyed group that gets a message, or nil if none can take it.
// Disconnected members are considered only if mayWait is true.
func (m *Machine) chooseByKey(g *group, b *body, mayWait bool, res *effect.Result) *storedSubscription {
	key := m.groups.keyOf(g, b.message)

	var to *storedSubscription
	var overtakes, diverted bool
	if mayWait {
		to, overtakes = m.behindBacklog(g, key, b, res)
	}
	if to == nil {
		to, diverted = m.highestAble(g, g.online, key, able, b)
	}
	if to == nil && mayWait {
		to, diverted = m.highestWaiting(g, key, b)
		diverted = diverted || len(g.online) > 0
	}
	if to == nil {
		return nil
	}

	if diverted || overtakes {
		m.groups.countDiverted(g)
	}
	if !to.session.connected && len(g.online) > 0 {
		m.groups.stir(g)
	}
	return to
}

// countDiverted counts a message that may arrive out of its key's order, or stays with a former member.
func (all *groups) countDiverted(g *group) {
	all.step.Counts.SharedDiverted++
	all.step.Counts.LastDiverted = g.name
}

// highestWaiting is highestAble for the disconnected members. Newcomers come last, so that a key's
// part of the backlog stays in one session.
func (m *Machine) highestWaiting(g *group, key uint64, b *body) (best *storedSubscription, diverted bool) {
	earlier, newcomers := g.splitMembers()
	if best, diverted = m.highestAble(g, earlier, key, waiting, b); best != nil {
		return best, diverted
	}

	best, passedNewcomer := m.highestAble(g, newcomers, key, waiting, b)
	return best, diverted || passedNewcomer
}

// highestAble returns the member of the list with the highest rank that has the given ability, or
// nil. Of equals, the one that joined first wins. It also reports whether a full one ranks higher.
func (m *Machine) highestAble(
	g *group, list []*storedSubscription, key uint64, wanted int, b *body,
) (best *storedSubscription, diverted bool) {
	m.step.Meter.Count(len(list), limit.StepPrice)

	var bestRank, fullRank uint64
	for _, h := range list {
		rank := h.rank(key)
		if h.session.isEnding() || best != nil && rank <= bestRank {
			continue
		}

		switch m.ability(g, h, b) {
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
	m.step.Meter.Count(sortingSteps(len(evicting)), limit.StepPrice)
	slices.SortFunc(evicting, m.groups.byRank(g, b))

	for _, to := range evicting {
		if m.replaceOldest(to.session, g.deliveryTo(to, b)) {
			return true
		}
	}
	return false
}

func sortingSteps(items int) int { return items * bits.Len(uint(items)) }
