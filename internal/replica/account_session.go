package replica

import (
	"cmp"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/step"
	"github.com/foxmq/foxmq/internal/util/share"
)

// A session is charged to the user who connected to it last. The charge includes its will,
// subscriptions and queued messages.

// heldBy reports whether the session, which a new connection is about to replace, counts as
// belonging to the account. A session without a user that last connected below level.Shares belongs
// to every account, because an older release may not have recorded its user.
func (s *session) heldBy(a *account.Account) bool {
	return s != nil && (s.account == a || s.user == "" && !s.anonymous)
}

// Bars reports whether the CONNECT would be Refused because its client ID is reserved by another
// user's session (see Connect.Bound). Under trust.toml, all client IDs are bound.
func (m *Machine) Bars(c *command.Connect) bool {
	old := m.sessions.byClient[c.ClientID]
	switch {
	case old == nil || m.hasEnded(old):
		return false
	case m.trust.enforced:
		return m.takeoverOf(c, &step.Meter{}) == takeoverBarred
	case old.scoped: // the rules are off now, and the program is the operator again
		return false
	}
	return c.BarredBy(old.user)
}

// exceedsConnect checks whether a CONNECT would exceed the account's share of a limit. The argument
// old is the session that the CONNECT replaces, or nil.
func (m *Machine) exceedsConnect(
	a *account.Account, c *command.Connect, node int, old *session, persistent bool,
) account.Excess {
	var here, connected, wasPersistent, had int
	if old != nil {
		here = limit.OneIf(old.connected && old.conn.Node == node)
		connected = limit.OneIf(old.connected)
		wasPersistent = limit.OneIf(old.persistent)
		had = old.cost()
	}
	own, wants := limit.OneIf(old.heldBy(a)), c.Cost()

	var ofFollowers account.Excess
	if follower.Is(node) {
		room, more := m.followers.connectionPool(old)
		ofFollowers = m.accounts.Exceeds(a, limit.PoolConnections, room, more, 1-own*connected)
	}

	ofNode := limit.CountPool(m.step.Limits.Connections, len(m.node(node).connections))
	return cmp.Or(
		ofFollowers,
		m.accounts.Exceeds(a, limit.PoolConnections, ofNode, 1-here, 1-own*connected),
		m.accounts.Exceeds(a, limit.PoolSessions, limit.CountPool(m.step.Limits.Sessions, m.step.Counts.Sessions),
			limit.OneIf(persistent)-wasPersistent, limit.OneIf(persistent)-own*wasPersistent),
		m.accounts.Exceeds(a, limit.PoolWillBytes, m.sessions.willPool(), wants-had, wants-own*had))
}

func (all *sessions) willPool() share.Pool {
	return limit.BytePool(all.step.Limits.SessionBytes, all.step.Counts.SessionBytes+all.pageBytes)
}

// exceedsResume checks whether the account has room for the contents of another user's session. If
// not, the client gets a new session. Without this check, two users could pass sessions to each
// other until the pools are full, or push each other over their quotas.
func (m *Machine) exceedsResume(a *account.Account, s *session) account.Excess {
	if s.heldBy(a) {
		return account.Excess{}
	}
	m.step.Meter.Count(s.queue.live, limit.StepPrice)

	var waiting limit.Tally
	for _, p := range s.queue.from(0) {
		if !p.body.message.Direct { // direct messages are discarded when the user changes
			waiting.Add(p.body.chargeFor(a, p.ownBytes()), 1)
		}
	}

	// No pool grows, so it does not matter if its limit was lowered.
	wills := limit.BytePool(m.step.Highest(limit.WillBytes), m.sessions.willPool().Used)
	subscriptions := limit.BytePool(m.step.Highest(limit.SubscriptionBytes), m.sessions.subscriptionBytes)
	return cmp.Or(m.waiting.exceedsTransfer(a, waiting),
		m.accounts.Exceeds(a, limit.PoolWillBytes, wills, 0, s.pageCost()),
		m.accounts.ExceedsBy(a, limit.PoolSubscriptionBytes, subscriptions, 0, s.subscriptionBytes))
}

// chargeSession adds a session and its contents to its account (sign 1), or subtracts them (sign
// -1). The connection is counted separately.
func (m *Machine) chargeSession(s *session, sign int) {
	for _, p := range s.queue.from(0) {
		if p.body.sender == nil {
			m.waiting.charge(s.account, p.body, p.room, p.ownBytes(), sign)
		}
	}
	m.step.Counts.Sessions += sign * limit.OneIf(s.persistent)
	s.account.Add(limit.PoolSessions, sign*limit.OneIf(s.persistent))
	s.account.Add64(limit.PoolSubscriptionBytes, int64(sign)*s.subscriptionBytes)
	m.sessions.chargeWill(&s.publisher, sign*s.cost())
	m.sessions.chargePages(s, sign*s.pageCost())
	m.sessions.unchargedBytes += int64(sign * s.uncharged())
	m.accounts.AddPins(s.account, sign)
}

// chargeWill counts bytes towards Limits.SessionBytes.
func (all *sessions) chargeWill(p *publisher, bytes int) {
	all.step.Counts.SessionBytes += int64(bytes)
	p.account.Add(limit.PoolWillBytes, bytes)
}

// chargeConnection counts a connection that begins (sign 1) or ends (sign -1).
func (all *sessions) chargeConnection(s *session, sign int) {
	s.countConnection(&all.step.Meter)

	all.step.Counts.Connections += sign
	all.step.Counts.FollowerConnections += sign * limit.OneIf(follower.Is(s.conn.Node))
	s.account.Add(limit.PoolConnections, sign)
}

// changeUser transfers a session to another user. It must be called before the session's new
// connection is charged.
func (m *Machine) changeUser(s *session, user string, a *account.Account) {
	m.step.Meter.Count(s.queue.live, limit.DeliveryPrice)

	if !m.trust.respells(s, user) {
		m.waiting.discardDirect(s)
	}
	m.chargeSession(s, -1)
	s.user, s.account = user, a
	m.chargeSession(s, 1)
}

// exceedsSubscriptions checks whether the account's share and quota allow its subscriptions to grow
// by cost bytes.
func (all *sessions) exceedsSubscriptions(a *account.Account, cost int) account.Excess {
	return all.accounts.Exceeds(a, limit.PoolSubscriptionBytes,
		limit.BytePool(all.step.Limits.SubscriptionBytes, all.subscriptionBytes), cost, cost)
}

// chargeSubscription charges cost bytes to a session's account: for a subscription, for a cursor (a
// subscription's progress through the retained messages), or for a membership in a work queue. A
// negative cost releases the charge.
func (all *sessions) chargeSubscription(s *session, cost int) {
	all.subscriptionBytes += int64(cost)
	s.subscriptionBytes += int64(cost)
	s.account.Add(limit.PoolSubscriptionBytes, cost)
}
