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

// Limit returns the limit that bounds the pool.
func (p Pool) Limit() Limit {
	return [Pools]Limit{
		LimitConnections, LimitSessions, LimitWillBytes, LimitSubscriptionBytes, LimitRetained, LimitRetainedBytes,
		LimitQueues, LimitWaiting, LimitWaitingBytes, LimitWaiting, LimitWaitingBytes,
		LimitOnceIDs, LimitTimers, LimitTimerBytes, LimitClaims,
	}[p]
}

// Size returns the limit of a pool. The limit of PoolConnections applies to each node separately.
func (all *Limits) Size(p Pool) int64 { return all.Get(p.Limit()) }

// maxCountReserve applies to pools that count items rather than bytes. It bounds the reserve: the
// part of a pool that its largest user must leave free for others. With this bound, one user can
// still hold a million items in a pool of 2²⁰ (1,048,576).
const maxCountReserve = 1 << 15

func countPool(size, used int) share.Pool {
	p := share.Of(int64(size), int64(used))
	p.Reserve = min(p.Reserve, maxCountReserve)
	return p
}

func bytePool[N int | int64](size, used N) share.Pool { return share.Of(int64(size), int64(used)) }

// excess describes the share, quota or memory bound that a request would exceed. The zero value means
// that it exceeds none.
type excess struct {
	reason loss.Reason // ShareFull, QuotaFull or MemoryFull
	pool   Pool
	holder *account
}

func (e excess) found() bool { return e.holder != nil }

// exceptMemory returns no excess if only the memory bound is exceeded.
func (e excess) exceptMemory() excess {
	if e.reason == loss.MemoryFull {
		return excess{}
	}
	return e
}

// exceeds checks a request against the account's share and quota in a pool. The argument more is
// how much the pool's usage grows, and the argument own how much the account's usage grows. The two
// differ if an item changes its holder or is shared by several holders. A request that grows
// neither is always allowed.
func (m *Machine) exceeds(a *account, p Pool, room share.Pool, more, own int) excess {
	return m.exceedsBy(a, p, room, int64(more), int64(own))
}

// exceedsBy is exceeds for amounts that may need 64 bits.
func (m *Machine) exceedsBy(a *account, p Pool, room share.Pool, more, own int64) excess {
	if m.level < level.Shares || more <= 0 && own <= 0 {
		return excess{}
	}
	after := a.held[p] + own
	if a.quota != nil && own > 0 && after > a.quota.limits[p] {
		return excess{loss.QuotaFull, p, a}
	}

	// Above a lowered limit no share admits anything, but an item may still change its holder.
	if more <= 0 && room.Used > room.Size && m.isLowered(p.Limit()) {
		return excess{}
	}

	admits := room.Admits
	if a.Kind == OperatorHolder {
		admits = room.AdmitsOperator
	}
	if !admits(after-more, more) {
		return excess{loss.ShareFull, p, a}
	}
	if !m.fitsMemory(a, p, room, more) {
		return excess{loss.MemoryFull, p, a}
	}
	return excess{}
}

// allows reports whether no share or quota is exceeded. Otherwise it counts a refusal, and the
// caller must send the client an error.
func (m *Machine) allows(e excess) bool {
	if e.found() {
		reason := loss.ShareRefused
		switch e.reason {
		case loss.QuotaFull:
			reason = loss.QuotaRefused
		case loss.MemoryFull:
			reason = loss.MemoryRefused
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
	m.sessions.subscriptionBytes += int64(cost)
	s.subscriptionBytes += int64(cost)
	s.account.add(PoolSubscriptionBytes, cost)
}
