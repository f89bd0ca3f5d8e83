package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/share"
)

// Pool is a limited resource of the state that clients use up. The numeric values are stored
// in records.
type Pool uint8

// The pools. Limits describes what counts towards each.
const (
	PoolConnections Pool = iota
	PoolSessions
	PoolWillBytes
	PoolSubscriptionBytes
	PoolRetained
	PoolRetainedBytes
	PoolQueues
	PoolWaiting // messages that are queued for sessions or in work queues
	PoolWaitingBytes
	PoolDirect // queued messages to one client ($to/), charged to their senders; they share the limit of PoolWaiting
	PoolDirectBytes
	PoolOnceIDs
	PoolTimers
	PoolTimerBytes
	PoolClaims

	Pools // the number of pools
)

var poolNames = [Pools]string{
	"connections", "sessions", "will_bytes", "subscription_bytes", "retained", "retained_bytes", "queues",
	"waiting", "waiting_bytes", "direct", "direct_bytes",
	"once_ids", "timers", "timer_bytes", "claims",
}

// String returns the name that operators see.
func (p Pool) String() string { return poolNames[p] }

// Size returns the limit of a pool. The limit of PoolConnections applies to each node separately.
func (l *Limits) Size(p Pool) int64 {
	return int64([Pools]int{
		l.Connections, l.Sessions, l.SessionBytes, l.SubscriptionBytes, l.Retained, l.RetainedBytes, l.WorkQueues,
		l.Queued, l.QueuedBytes, l.Queued, l.QueuedBytes,
		l.OnceIDs, l.Timers, l.TimerBytes, l.Claims,
	}[p])
}

// maxCountReserve applies to pools that count items rather than bytes. It bounds the reserve: the
// part of a pool that its largest user must leave free for others. With this bound, one user can
// still hold a million items in a pool of 2²⁰ (1,048,576).
const maxCountReserve = 1 << 15

func countPool(size, used int) share.Pool {
	p := share.Of(int64(size), int64(used))
	p.Reserve = min(p.Reserve, maxCountReserve)
	return p
}

func bytePool(size, used int) share.Pool { return share.Of(int64(size), int64(used)) }

// excess describes the share or quota that a request would exceed. The zero value means that it
// exceeds none.
type excess struct {
	reason loss.Reason // ShareFull or QuotaFull
	pool   Pool
	holder *account
}

func (e excess) found() bool { return e.holder != nil }

// exceeds checks a request against the account's share and quota in a pool. The argument more is
// how much the pool's usage grows, and the argument own how much the account's usage grows. The two
// differ if an item changes its holder or is shared by several holders. A request that grows
// neither is always allowed.
func (m *Machine) exceeds(a *account, p Pool, room share.Pool, more, own int) excess {
	if m.level < level.Shares || more <= 0 && own <= 0 {
		return excess{}
	}
	after := a.held[p] + int64(own)
	if a.quota != nil && own > 0 && after > a.quota.limits[p] {
		return excess{loss.QuotaFull, p, a}
	}
	admits := room.Admits
	if a.Kind == OperatorHolder {
		admits = room.AdmitsOperator
	}
	if !admits(after-int64(more), int64(more)) {
		return excess{loss.ShareFull, p, a}
	}
	return excess{}
}

// allows reports whether no share or quota is exceeded. Otherwise it counts a refusal, and the
// caller must send the client an error.
func (m *Machine) allows(e excess) bool {
	if e.found() {
		reason := loss.ShareRefused
		if e.reason == loss.QuotaFull {
			reason = loss.QuotaRefused
		}
		m.lose(reason, loss.Owner{Kind: loss.Pool, Name: e.pool.String(), User: e.holder.String()}, 1)
	}
	return !e.found()
}

// exceedsSubscriptions checks whether the account's share and quota allow its subscriptions to grow
// by cost bytes.
func (m *Machine) exceedsSubscriptions(a *account, cost int) excess {
	return m.exceeds(a, PoolSubscriptionBytes,
		bytePool(m.limits.SubscriptionBytes, m.sessions.subscriptionBytes), cost, cost)
}

// chargeSubscription charges cost bytes to a session's account: for a subscription, for a cursor (a
// subscription's progress through the retained messages), or for a membership in a work queue. A
// negative cost releases the charge.
func (m *Machine) chargeSubscription(s *session, cost int) {
	m.sessions.subscriptionBytes += cost
	s.subscriptionBytes += cost
	s.account.add(PoolSubscriptionBytes, cost)
}
