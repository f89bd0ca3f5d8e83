package broker

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/share"
)

// Pool is a limited resource of one node, which its users share by the rule of package share.
type Pool uint8

// The pools (docs/limits.md, "Shares of one node").
const (
	PoolConnections Pool = iota
	PoolSubscriptionBytes
	PoolQueuedBytes // counted by the broker's apply goroutine, without a lock; see Account.Queued
	PoolReaders
	PoolHistoryBytes
	PoolReceipts
	PoolIncomingBytes

	Pools // the number of pools
)

var poolNames = [Pools]string{
	"node_connections", "node_subscription_bytes", "node_queued_bytes", "node_history_readers", "node_history_bytes", "node_receipts",
	"node_incoming_bytes",
}

// String returns the pool's name in metrics and in the API.
func (p Pool) String() string { return poolNames[p] }

const (
	// maxHistoryReaders lets one user have 1,024 clients that read the history; the rest is reserved for other users.
	readerSlots = 1170
	// maxReceipts is how many receipts are issued at a time.
	receiptSlots = 32
	// retryInterval is how often a client that waits for room in a pool tries again.
	lookForRoom = 2 * time.Millisecond
)

// PoolSize returns the limit of a pool.
func (b *Broker) PoolSize(p Pool) int64 {
	l := b.limits.Load()
	return int64([Pools]int{
		l.MaxConnections, l.MaxSubscriptionBytes, l.MaxQueuedBytesTotal, readerSlots, l.MaxQueuedBytesTotal / 2, receiptSlots, l.MaxIncomingBytes,
	}[p])
}

// account records how much of each pool one user holds. All anonymous clients share one account, and so do all embedding programs.
type account struct {
	holder replica.Holder
	held   [Pools]atomic.Int64 // changed under Ledger.mu; zero for PoolQueuedBytes, see Queued

	dequeued atomic.Int64 // total bytes that have left the queues of the user's clients

	// A user's clients queue up here first, so that other users compete with one of them and not with all.
	scanning sync.Mutex           // held by the client that scans the history, or is the next to do so
	waiting  [Pools]chan struct{} // capacity 1; held by the client that is first in Ledger.Await; created under Ledger.mu

	_        [64]byte // keeps Dequeued and Enqueued in different cache lines
	enqueued int64    // total bytes that have entered the queues of the user's clients; owned by the apply goroutine
}

// queued returns the length in bytes of the user's queues together. Only the apply goroutine calls it.
func (a *account) queued() int64 { return a.enqueued - a.dequeued.Load() }

// admits reports whether the user, who holds held units of the pool, may take wants more.
func (a *account) admits(p share.Pool, held, wants int64) bool {
	if a.holder.Kind == replica.OperatorHolder {
		return p.AdmitsOperator(held, wants)
	}
	return p.Admits(held, wants)
}

// shares has what all accounts hold together.
type shares struct {
	mu   sync.Mutex
	used [Pools]int64 // guarded by mu

	strangers account // for connections that have not logged in
}

// account returns the account that the client is charged to.
func (c *client) account() *account {
	if c.userQuota == nil {
		return &c.broker.shares.strangers
	}
	return &c.userQuota.account
}

// pool returns the state of a pool. The caller holds shares.mu.
func (b *Broker) pool(p Pool) share.Pool {
	state := share.Of(b.PoolSize(p), b.shares.used[p])
	if p == PoolConnections {
		state.Reserve = b.reservedConnections(state.Size)
	}
	return state
}

// reservedConnections returns how many connections are kept free for other users. They are few, because operators size a node by
// its limit and expect one user to reach it.
func (b *Broker) reservedConnections(limit int64) int64 {
	if limit < 4 || b.config.Hooks.Authenticate == nil && b.config.IgnoreNames() { // in the second case all clients are one user
		return 0
	}
	return (limit + 63) / 64
}

// hasRoom reports whether take would succeed now.
func (c *client) hasRoom(p Pool, n int) bool {
	b, a := c.broker, c.account()
	b.shares.mu.Lock()
	defer b.shares.mu.Unlock()
	return a.admits(b.pool(p), a.held[p].Load(), int64(n))
}

// take charges the client's user for so much of a pool, unless that exceeds its share.
func (c *client) take(p Pool, n int) bool {
	a := c.account()
	return c.takeIf(p, n, func() bool { return a.admits(c.broker.pool(p), a.held[p].Load(), int64(n)) })
}

// takeBelow charges the client's user regardless of its share, unless all users together would then hold more than the limit.
func (c *client) takeBelow(p Pool, n int, limit int64) bool {
	return c.takeIf(p, n, func() bool { return c.broker.shares.used[p]+int64(n) <= limit })
}

// charge is take without a limit. A negative n returns what was taken.
func (c *client) charge(p Pool, n int) { c.takeIf(p, n, func() bool { return true }) }

// takeIf calls allowed with shares.mu held.
func (c *client) takeIf(p Pool, n int, allowed func() bool) bool {
	s := &c.broker.shares
	s.mu.Lock()
	defer s.mu.Unlock()
	if !allowed() {
		return false
	}
	s.used[p] += int64(n)
	c.account().held[p].Add(int64(n))
	return true
}

// await takes so much of a pool as soon as that is possible, and reports whether that was before ctx ended.
func (c *client) await(ctx context.Context, p Pool, n int) bool {
	next := &c.account().waiting[p]
	c.broker.shares.mu.Lock()
	if *next == nil {
		*next = make(chan struct{}, 1)
	}
	c.broker.shares.mu.Unlock()
	select {
	case *next <- struct{}{}:
		defer func() { <-*next }()
	case <-ctx.Done():
	}
	for ; ctx.Err() == nil; sleep(ctx, lookForRoom) {
		if c.take(p, n) {
			return true
		}
	}
	if c.ctx.Err() == nil {
		c.refusedShare(p)
	}
	return false
}

// refusedShare records that the client is refused something because its user has its whole share of a pool.
func (c *client) refusedShare(p Pool) {
	owner := loss.Owner{Kind: loss.Pool, Name: p.String(), User: c.account().holder.String()}
	c.broker.Losses().Add(loss.Drop{Reason: loss.ShareRefused, Owner: owner, Count: 1}, time.Now())
}

// Holding says how much of each pool a user holds on this node.
type Holding struct {
	replica.Holder
	Held    [Pools]int64
	fullest float64 // the largest fraction that it holds of any pool
}

// Holdings returns the holdings of the users that have clients on this node. Those with the largest fraction of a pool come first.
func (b *Broker) Holdings() ([]Holding, error) {
	accounts := b.userQuotas.all()
	list := make([]Holding, len(accounts))
	err := b.config.State.Do(func(*replica.Machine) {
		for i, a := range accounts {
			list[i].Held[PoolQueuedBytes] = a.queued()
		}
	})
	if err != nil {
		return nil, err
	}
	for i, a := range accounts {
		h := &list[i]
		h.Holder = a.holder
		for p := range Pools {
			h.Held[p] += a.held[p].Load()
			h.fullest = max(h.fullest, float64(h.Held[p])/float64(b.PoolSize(p)))
		}
	}
	slices.SortFunc(list, func(a, b Holding) int { return cmp.Or(cmp.Compare(b.fullest, a.fullest), cmp.Compare(a.Name, b.Name)) })
	return list, nil
}
