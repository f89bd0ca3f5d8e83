package replica

import (
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// The backlog of a keyed group is what waits at QoS 1 in the sessions of its disconnected members, the
// holders. From level.KeyedBacklogs on, each connected member takes the part whose keys it wins. Its
// node finds that part (shared_backlog_view.go), and asks for one batch at a time. So a member that
// is slow, full or forbidden neither holds up the others nor gets what it has not asked for.
//
// Meanwhile a new message waits behind the older ones of its key. Nothing is stored for a key: the
// ranking tells which member got them.

const (
	// longestTake is the counted work after which a TakeBacklog stops. Only very long keys or names
	// reach it.
	longestTake = baseBudget / 16

	// To make room for a new message, a full holder examines at most roomSteps deliveries, and passes
	// on at most roomMoves of them.
	roomSteps = 128
	roomMoves = 4
)

// movesBacklog reports whether connected members take the group's backlog.
func (all *groups) movesBacklog(g *group) bool {
	return all.keyed(g) && all.step.Level >= level.KeyedBacklogs
}

// holds reports whether a member has a part of its group's backlog.
func (h *storedSubscription) holds() bool {
	return !h.session.connected && h.session.queue.movable[h.filter] > 0
}

func (g *group) hasBacklog() bool {
	if g.spread == topic.InTurns {
		isHolder := func(h *storedSubscription) bool { return h.yieldsBacklog() && h.holds() }
		return g.holder > 0 && slices.ContainsFunc(g.members, isHolder)
	}
	return len(g.online) < len(g.members) && slices.ContainsFunc(g.members, (*storedSubscription).holds)
}

// inBacklog reports whether a holder's delivery belongs to the group's backlog.
func (g *group) inBacklog(p *pending) bool { return p.qos == 1 && p.group() == g.name }

// keepsMovable reports whether the member would get a message at QoS 1. At QoS 2 no other member could
// take it from there, and it would end with the session.
func (h *storedSubscription) keepsMovable(b *body) bool { return min(h.qos, b.message.QoS) == 1 }

// countHolders counts a search for the group's holders.
func (all *groups) countHolders(g *group) {
	all.step.Meter.Count(len(g.members), limit.StepPrice)
	all.step.Meter.Count((len(g.members)-len(g.online))*len(g.name), limit.BytePrice)
}

// findBacklog reports whether the group has a backlog that has not expired.
func (all *groups) findBacklog(g *group) (found bool) {
	if len(g.online) == len(g.members) {
		return false
	}

	all.countHolders(g)
	for _, h := range g.members {
		found = all.stillHolds(h) || found
	}
	return found
}

// stillHolds is holds after the holder's expired deliveries have been removed.
func (all *groups) stillHolds(h *storedSubscription) bool {
	if !h.holds() {
		return false
	}
	all.waiting.expireQueue(h.session)
	return h.holds()
}

// backlogPrice estimates the most that behindBacklog counts.
func (g *group) backlogPrice() time.Duration {
	steps := len(g.members) + roomSteps + roomMoves*len(g.online)
	names := len(g.members) - len(g.online) + roomSteps
	return time.Duration(steps)*limit.StepPrice + time.Duration(names*len(g.name))*limit.BytePrice +
		roomMoves*(2*limit.DeliveryPrice+limit.EffectPrice)
}

// noteNewcomer is called when a connected member joins or rejoins. If there is a backlog, that was
// divided without it.
func (all *groups) noteNewcomer(g *group, h *storedSubscription) {
	if !all.movesBacklog(g) || !all.findBacklog(g) {
		return
	}

	// One that rejoins goes to the end, or the holders that have joined after it would be newcomers too.
	if h.joined != all.step.Index {
		index, _ := searchJoined(g.members, h.joined)
		g.markOffline(h)
		h.joined = all.step.Index
		g.members = append(slices.Delete(g.members, index, index+1), h)
		g.markOnline(h)
	}

	all.promoteNewcomers(g)
	if g.newcomers == 0 {
		g.newcomers = h.joined
		all.step.Changes.Touch(g)
	}
}

// promoteNewcomers is called when a member comes, leaves or is suspended. If only newcomers are left
// to hold the backlog, it is theirs, and the next one to join is new to them.
func (all *groups) promoteNewcomers(g *group) {
	if g.newcomers == 0 {
		return
	}

	// Suspended members count only with messages that have not expired.
	earlier, _ := g.splitMembers()
	if g.suspended > 0 && !all.findBacklog(g) || !slices.ContainsFunc(earlier, (*storedSubscription).mayHold) {
		all.forgetNewcomers(g)
	}
}

func (all *groups) forgetNewcomers(g *group) {
	if g.newcomers > 0 {
		g.newcomers = 0
		all.step.Changes.Touch(g)
	}
}

// mayHold reports whether a member is ranked for its group's backlog.
func (h *storedSubscription) mayHold() bool { return h.canWait() || h.holds() }

// canWait reports whether new messages can wait for a member. Otherwise they go to the next in rank,
// and must be looked for there.
func (h *storedSubscription) canWait() bool {
	return !h.suspended && h.qos > 0 && !h.session.isEnding()
}

// splitMembers returns the members among which the backlog was divided, and the newcomers.
func (g *group) splitMembers() (earlier, newcomers []*storedSubscription) {
	if g.newcomers == 0 {
		return g.members, nil
	}
	index, _ := searchJoined(g.members, g.newcomers)
	return g.members[:index], g.members[index:]
}

func (g *group) isNewcomer(h *storedSubscription) bool {
	return g.newcomers > 0 && h.joined >= g.newcomers
}

// holderOf returns the holder that may have older messages of a key, or nil. That is the member that
// ranked highest when the backlog began, or a newcomer that has got the key since. What comes while
// nobody is connected does not wait with a newcomer: a returning member gets its own messages first,
// so a key must not have two holders.
func (all *groups) holderOf(g *group, key uint64) *storedSubscription {
	switch r := all.rankHolders(g, key); {
	case !r.found:
		all.forgetNewcomers(g)
	case r.first != nil && r.first.holds():
		return r.first
	case len(g.online) > 0 && r.newcomer != nil && r.newcomer.outranks(r.first, key):
		return r.newcomer
	}
	return nil
}

// holderRanks says who ranks highest for a key among two kinds of members. Each may be nil.
type holderRanks struct {
	first    *storedSubscription // the earlier members
	newcomer *storedSubscription // the newcomers that are holders
	found    bool                // there is a backlog, as findBacklog would report
}

func (all *groups) rankHolders(g *group, key uint64) (r holderRanks) {
	if len(g.online) == len(g.members) {
		return r
	}

	all.countHolders(g)
	for _, h := range g.members {
		holds := all.stillHolds(h)
		r.found = r.found || holds

		switch {
		case g.isNewcomer(h):
			if holds && h.outranks(r.newcomer, key) {
				r.newcomer = h
			}
		case h.outranks(r.first, key) && (holds || h.canWait()):
			r.first = h
		}
	}
	return r
}

// behindBacklog returns the holder in whose session a new message has to wait for older ones of its
// key, or nil. It reports whether the message overtakes them instead, because the holder is full.
func (m *Machine) behindBacklog(
	g *group, key uint64, b *body, res *effect.Result,
) (to *storedSubscription, overtakes bool) {
	// What a session passes on is no new message.
	if !m.groups.movesBacklog(g) || m.groups.moving.from != nil {
		return nil, false
	}

	h := m.groups.holderOf(g, key)
	if h == nil || !h.keepsMovable(b) || h.session.expiry == 0 && !h.session.unsettled() {
		return nil, false
	}

	own := ownBytes(g.name, limit.OneIf(h.id != 0))
	if len(g.online) > 0 {
		m.makeRoom(g, h.session, b, own, res)
	}
	if !m.fits(h.session, b, own) {
		return nil, true
	}
	return h, false
}

// makeRoom passes a full holder's oldest deliveries on. A connected member would otherwise get the
// new message, out of order.
func (m *Machine) makeRoom(g *group, from *session, b *body, own int, res *effect.Result) {
	q := &from.queue
	if m.waiting.roomInQueue(q, b, own) {
		return
	}

	var oldest []numbered
	steps := 0
	for number, p := range q.from(0) {
		if steps == roomSteps || len(oldest) == roomMoves {
			break
		}
		steps++
		if g.inBacklog(p) {
			oldest = append(oldest, numbered{number, *p})
		}
	}
	m.step.Meter.Count(steps, limit.StepPrice)
	m.step.Meter.Count(steps*len(g.name), limit.BytePrice)

	for _, p := range oldest {
		if m.waiting.roomInQueue(q, b, own) || !m.moveToConnected(g, from, p, res) {
			return
		}
		q.compactThrough(p.number)
	}
}

// moveToConnected is moveDelivery to the connected member that is next for the delivery.
func (m *Machine) moveToConnected(g *group, from *session, p numbered, res *effect.Result) bool {
	if g.spread == topic.InTurns {
		return m.moveInTurn(g, from, p, func(*storedSubscription, *body) bool { return true }, res)
	}
	return m.moveDelivery(g, from, p, m.winner(g, p.body), res)
}

// winner returns the connected member with the highest rank for a message of the backlog. The group
// must have one.
func (m *Machine) winner(g *group, b *body) (best *storedSubscription) {
	m.step.Meter.Count(len(g.online), limit.StepPrice)
	m.step.Meter.Count(b.message.Size()+len(g.name), limit.BytePrice)

	key := m.groups.keyOf(g, b.message)
	for _, h := range g.online {
		if h.outranks(best, key) {
			best = h
		}
	}
	return best
}

// moveDelivery moves a holder's delivery to another member, and reports whether that could take it.
// The caller must then compact the holder's queue.
func (m *Machine) moveDelivery(g *group, from *session, p numbered, to *storedSubscription, res *effect.Result) bool {
	m.groups.moving = m.newMove(from)
	m.groups.moving.delivery = p.pending
	defer func() { m.groups.moving = move{} }()

	if m.ability(g, to, p.body) < waiting {
		return false
	}
	m.send(to.session, g.deliveryTo(to, p.body), res)
	m.waiting.complete(&from.queue, p.number)
	return true
}

// takesMore reports whether a session that holds so much may take a message of a backlog. It keeps
// half of its room for new messages, which cannot wait.
func (m *Machine) takesMore(held limit.Tally, size int) bool {
	half := limit.Tally{Count: m.step.Limits.Queue / 2, Bytes: m.step.Limits.QueueBytes / 2}
	return held.Count == 0 || held.HasRoom(half, size)
}

// takeBacklog executes a TakeBacklog.
func (m *Machine) takeBacklog(s *session, c *command.TakeBacklog, res *effect.Result) effect.Outcome {
	to, g := s.subscriptions[c.Filter], m.groups.byName[c.Filter]
	switch {
	case to == nil || to.suspended:
		return effect.Unknown
	case g.holder > 0:
		m.shareBacklog(g, res)
		return effect.Applied
	case !m.groups.keyed(g):
		return effect.Unknown
	}

	most := m.Price() + longestTake
	for _, held := range c.Deliveries {
		from, p := m.findHeld(g, held)
		if from != nil && m.winner(g, p.body) == to {
			// Stop at the first that does not fit, or a smaller one of its key would overtake it.
			hasRoom := m.takesMore(s.queue.ordinary(), p.body.message.Size())
			if !hasRoom || !m.moveDelivery(g, from, p, to, res) {
				break
			}
			from.queue.compact()
		}

		if m.Price() > most {
			break
		}
	}
	return effect.Applied
}

// findHeld returns a delivery of the group's backlog with its session, or nil if there is none.
func (m *Machine) findHeld(g *group, held command.HeldDelivery) (*session, numbered) {
	m.step.Meter.Count(1, limit.RecipientPrice)
	m.step.Meter.Count(len(g.name), limit.BytePrice)

	index, found := searchJoined(g.members, held.Member)
	if !found || g.members[index].session.connected {
		return nil, numbered{}
	}

	from := g.members[index].session
	m.waiting.expireQueue(from)
	b, i := from.queue.find(held.Number)
	if b == nil || !g.inBacklog(&b.list[i]) {
		return nil, numbered{}
	}
	return from, numbered{held.Number, b.list[i]}
}
