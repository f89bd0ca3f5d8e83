package replica

import (
	"maps"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// However a member goes, passOn moves its deliveries at QoS 1 to other members. Its callers differ
// only in which deliveries they name, and in how they count those that stay.

// longestReassign bounds the counted work of moving one session's deliveries. It is reached only if
// hundreds of members are full, and are asked in vain for each of very many messages. The remaining
// deliveries then count as if all members were full.
const longestReassign = 8 * baseBudget

// reassignShared moves a disconnected session's QoS 1 deliveries from shared subscriptions to other
// members. Deliveries at QoS 2 stay with the session [MQTT-4.8.2-4] and are discarded when it ends
// [MQTT-4.8.2-5].
func (m *Machine) reassignShared(s *session, res *effect.Result) {
	m.waiting.expireQueue(s)
	ends := s.expiry == 0
	if !ends && !m.groups.hasTaker(s) {
		return
	}

	m.passOn(s, s.queue.fromGroups(), res, func(p numbered) {
		switch {
		case ends:
			m.step.Counts.SharedLost++
		case p.qos == 1 && (m.groups.hasLeft(s, p.group()) || m.groups.staysHolder(s, p.group())):
			m.groups.countLeftBehind(p)
		}
	})
}

// hasTaker reports whether a disconnected session has a delivery at QoS 1 that another member may
// have to take.
func (all *groups) hasTaker(s *session) bool {
	for name := range s.queue.movable {
		switch g := all.byName[name]; {
		case g == nil:
		case len(g.online) > 0, all.hasLeft(s, name), all.staysHolder(s, name) && len(g.members) > 1:
			return true
		}
	}
	return false
}

// hasLeft reports whether a session is no member of a group whose deliveries it has. No other member
// would ever look for them there.
func (all *groups) hasLeft(s *session, name string) bool {
	return all.step.Level >= level.ReturnedShares && s.subscriptions[name] == nil
}

// staysHolder reports whether a disconnected session remains a member of a group whose backlog the
// others take.
func (all *groups) staysHolder(s *session, name string) bool {
	g := all.byName[name]
	return g != nil && all.movesBacklog(g) && !s.connected && s.expiry > 0 && s.subscriptions[name] != nil
}

// returnUnsent passes on what a session has not been sent of the keyed groups that it has just left.
// Later messages of these keys go to other members from now on, and would overtake it. Deliveries
// below the number unsent must be completed by this session [MQTT-3.10.4-3].
func (m *Machine) returnUnsent(s *session, left map[string]bool, unsent uint64, res *effect.Result) {
	if len(left) == 0 {
		return
	}

	m.waiting.expireQueue(s)
	m.step.Meter.Count(s.queue.live, limit.StepPrice)
	list := slices.DeleteFunc(s.queue.fromGroups(), func(p numbered) bool {
		m.step.Meter.Count(len(p.group()), limit.BytePrice)
		return p.number < unsent || !left[p.group()]
	})
	m.passOn(s, list, res, m.groups.countLeftBehind)
}

// followKeys passes on what a session has of keyed groups, when its connection has ended together with
// others. Its keys have moved already, so a will, or a message that is published before the session is
// settled, would overtake these deliveries. Once the budget is spent, it only counts that risk. Such
// messages still wait in the session if it ranks highest for their key (holderOf).
func (m *Machine) followKeys(s *session, spent func() bool, res *effect.Result) {
	if m.step.Level < level.ReturnedShares || len(s.queue.movable) == 0 {
		return
	}

	goesOn := func(h *storedSubscription) bool { return h.session != s && !h.session.isEnding() }
	m.step.Meter.Count(sortingSteps(len(s.queue.movable)), limit.StepPrice)
	for _, name := range slices.Sorted(maps.Keys(s.queue.movable)) {
		m.step.Meter.Count(len(name), limit.BytePrice)
		g := m.groups.byName[name]
		if g == nil || !m.groups.keyed(g) {
			continue
		}

		m.step.Meter.Count(len(g.members), limit.StepPrice)
		switch {
		case !slices.ContainsFunc(g.members, goesOn):
		case spent():
			m.groups.countDiverted(g)
		default:
			m.passOn(s, m.movableOf(s, name), res, m.groups.countLeftBehind)
		}
	}
}

// countLeftBehind counts a delivery that stays with a session, although later ones go to others.
// Nothing is counted if the group has ended, since no other member misses it.
func (all *groups) countLeftBehind(p numbered) {
	if g := all.byName[p.group()]; g != nil {
		all.countDiverted(g)
	}
}

// handOver is a running passOn.
type handOver struct {
	from *session
	most time.Duration // the counted work at which it gives up
	res  *effect.Result

	refused map[string]int               // for each group, the size of the smallest message that no member could take
	full    map[*storedSubscription]bool // have refused a holder's delivery, so a smaller one would split its key
	holders []*storedSubscription        // the disconnected members that have got a delivery
}

// passOn moves deliveries of a session to other members, and calls stays for each that should move
// but cannot.
func (m *Machine) passOn(s *session, list []numbered, res *effect.Result, stays func(numbered)) {
	m.groups.moving = m.newMove(s)
	defer func() { m.groups.moving = move{} }()

	q := &s.queue
	m.step.Meter.Count(len(q.blocks)-q.emptied, limit.StepPrice)
	o := &handOver{
		from:    s,
		most:    m.Price() + longestReassign,
		res:     res,
		refused: map[string]int{},
		full:    map[*storedSubscription]bool{},
	}

	var backlog []numbered
	for _, p := range list {
		switch {
		case m.offer(o, p, m.chooseTaker):
		case p.qos == 1 && m.groups.staysHolder(s, p.group()):
			backlog = append(backlog, p)
		default:
			stays(p)
		}
	}

	// A member that returns gets its own messages first. So if only some of a key can move, the oldest
	// must stay.
	for _, p := range slices.Backward(backlog) {
		if !m.offer(o, p, m.chooseHolder) {
			stays(p)
		}
	}

	q.compact()
	m.sortBacklogs(o.holders, o.most+longestReassign)
}

// offer gives a delivery to the member that choose returns, and reports whether there is one.
func (m *Machine) offer(o *handOver, p numbered, choose func(*handOver, *group, *body) *storedSubscription) bool {
	m.step.Meter.Count(1, limit.RecipientPrice)
	m.step.Meter.Count(p.body.message.Size()+len(p.group()), limit.BytePrice)

	g := m.groups.byName[p.group()]
	gaveUp := m.Price() > o.most && (m.budgets.enforced() || m.step.Level >= level.BoundedTransactions)
	if p.qos != 1 || g == nil || gaveUp {
		return false
	}

	m.groups.moving.delivery = p.pending
	to := choose(o, g, p.body)
	if to == nil || to.session == o.from {
		return to != nil
	}

	m.send(to.session, g.deliveryTo(to, p.body), o.res)
	m.waiting.complete(&o.from.queue, p.number)
	if !to.session.connected {
		o.holders = append(o.holders, to)
		m.groups.noteHolder(g, to)
	}
	return true
}

// chooseTaker returns the member that takes a delivery over, or nil. Disconnected ones do only if the
// session is ending, has left the group, or is connected and therefore forbidden (giveBack).
func (m *Machine) chooseTaker(o *handOver, g *group, b *body) *storedSubscription {
	s, size := o.from, b.message.Size()
	if m.groups.staysHolder(s, g.name) {
		return m.chooseWinner(o, g, b)
	}
	if smallest, known := o.refused[g.name]; known && size >= smallest {
		return nil
	}

	least := able
	if s.connected || s.expiry == 0 || m.groups.hasLeft(s, g.name) {
		least = waiting
	}
	to := m.choose(g, b, least, o.res)

	// A suspended holder that is passed over at QoS 2 may still take a message at QoS 1.
	if to == nil && (b.message.QoS == 1 || g.suspended == 0 || !m.groups.keyed(g)) {
		o.refused[g.name] = size
	}
	return to
}

// chooseWinner returns the member that would take a holder's delivery from the backlog now, or nil.
func (m *Machine) chooseWinner(o *handOver, g *group, b *body) *storedSubscription {
	if len(g.online) == 0 {
		return nil
	}

	to := m.winner(g, b)
	if o.full[to] || !m.takesMore(to.session.queue.ordinary(), b.message.Size()) || m.ability(g, to, b) != able {
		o.full[to] = true
		return nil
	}
	return to
}

// chooseHolder returns the member behind which new messages of a key wait (holderOf), or nil if that
// cannot take a holder's delivery. It may be the holder itself.
func (m *Machine) chooseHolder(o *handOver, g *group, b *body) *storedSubscription {
	to := m.groups.rankHolders(g, m.groups.keyOf(g, b.message)).first
	if to == nil || to.session == o.from {
		return to
	}

	if o.full[to] || !to.keepsMovable(b) || m.ability(g, to, b) != waiting {
		o.full[to] = true
		return nil
	}
	return to
}
