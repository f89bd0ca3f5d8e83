package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/share"
)

// Pool is a bounded part of the state that clients fill. The numbers are stored.
type Pool uint8

// The pools. See Limits for what counts.
const (
	PoolConnections Pool = iota
	PoolSessions
	PoolWillBytes
	PoolSubscriptionBytes
	PoolRetained
	PoolRetainedBytes
	PoolQueues
	PoolWaiting // deliveries and jobs
	PoolWaitingBytes
	PoolDirect // direct messages, charged to their senders; they share the limit of PoolWaiting
	PoolDirectBytes

	Pools // how many there are
)

var poolNames = [Pools]string{
	"connections", "sessions", "will_bytes", "subscription_bytes", "retained", "retained_bytes", "queues",
	"waiting", "waiting_bytes", "direct", "direct_bytes",
}

// String returns the name that operators see.
func (p Pool) String() string { return poolNames[p] }

// Size returns the limit of a pool. That of PoolConnections is for each node.
func (l *Limits) Size(p Pool) int64 {
	return int64([Pools]int{
		l.Connections, l.Sessions, l.SessionBytes, l.SubscriptionBytes, l.Retained, l.RetainedBytes, l.WorkQueues,
		l.Queued, l.QueuedBytes, l.Queued, l.QueuedBytes,
	}[p])
}

// maxCountReserve bounds the reserve of the pools that count items, so that a single user can still have a million of 2²⁰ items.
const maxCountReserve = 1 << 15

func countPool(size, used int) share.Pool {
	p := share.Of(int64(size), int64(used))
	p.Reserve = min(p.Reserve, maxCountReserve)
	return p
}

func bytePool(size, used int) share.Pool { return share.Of(int64(size), int64(used)) }

// excess describes the share or quota that a request would exceed. The zero value means that it exceeds none.
type excess struct {
	reason loss.Reason // ShareFull or QuotaFull
	pool   Pool
	holder *account
}

func (e excess) found() bool { return e.holder != nil }

// exceeds checks whether the account may grow in a pool. More is how much the pool grows, and own how much the account grows. The two
// differ if something changes its holder or is shared. A request that grows neither is always allowed.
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

// allows reports whether there is no excess. Otherwise it counts the refusal, and the caller tells the client.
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

// exceedsSubscriptions checks the account's share for cost more bytes of subscriptions.
func (m *Machine) exceedsSubscriptions(a *account, cost int) excess {
	return m.exceeds(a, PoolSubscriptionBytes, bytePool(m.limits.SubscriptionBytes, m.sessions.subscriptionBytes), cost, cost)
}

// chargeSubscription counts a subscription, cursor or membership of a session. The cost is negative for one that ends.
func (m *Machine) chargeSubscription(s *session, cost int) {
	m.sessions.subscriptionBytes += cost
	s.subscriptionBytes += cost
	s.account.add(PoolSubscriptionBytes, cost)
}
