package broker

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/util/share"
)

// UserLimits bound all connections of one user on this node.
type UserLimits = quota.Limits

const (
	// maxHistoryReaders is the size of PoolReaders. One user's share of it is 1,024 clients; the
	// rest is reserved for other users.
	maxHistoryReaders = 1170
	// maxReceipts is how many receipts (proofs that a message was ordered) are issued at a time.
	maxReceipts = 32
)

// PoolSize returns the limit of a pool.
func (b *Broker) PoolSize(p quota.Pool) int64 {
	l := b.limits.Load()
	return int64([quota.Pools]int{
		l.MaxConnections, l.MaxSubscriptionBytes, l.MaxQueuedBytesTotal, maxHistoryReaders,
		l.MaxQueuedBytesTotal / 2, maxReceipts, l.MaxIncomingBytes, backlogReaders(l.MaxQueuedBytesTotal),
	}[p])
}

// PoolUsed returns how much of a pool all users hold. For PoolQueuedBytes, see Stats instead.
func (b *Broker) PoolUsed(p quota.Pool) int64 { return b.shares.Used(p) }

// account returns the account that the client is charged to.
func (c *client) account() *quota.Account {
	if c.userQuota == nil {
		return &c.broker.shares.NoUser
	}
	return &c.userQuota.Account
}

// poolState returns the size of a pool and the part that is reserved for other users, given the
// pool's current use.
func (b *Broker) poolState(p quota.Pool, used int64) share.Pool {
	state := share.Of(b.PoolSize(p), used)
	if p == quota.PoolConnections {
		state.Reserve = b.reservedConnections(state.Size)
	}
	return state
}

// reservedConnections returns how many connections are kept free for other users when one user
// takes all that it can. The number is small, because operators plan with the node's connection
// limit and expect a single user to be able to come close to it.
func (b *Broker) reservedConnections(limit int64) int64 {
	// If names are ignored, all clients are one user.
	if limit < 4 || b.IgnoresNames() {
		return 0
	}
	return (limit + 63) / 64
}

// IgnoresNames reports whether a client counts as anonymous whatever user its CONNECT names.
func (b *Broker) IgnoresNames() bool {
	return b.config.Hooks.Authenticate == nil && b.config.Hooks.Auth == nil && b.config.Logins.IgnoresNames()
}

// await takes n units of a pool as soon as the user's share allows it. If ctx ends first, it
// records a refusal and returns false.
func (c *client) await(ctx context.Context, p quota.Pool, n int) bool {
	ok := c.account().Await(ctx, p, n)
	if !ok && c.ctx.Err() == nil {
		c.recordShareRefusal(p)
	}
	return ok
}

// recordShareRefusal records that the client was refused something because its user has used up its
// share of the pool.
func (c *client) recordShareRefusal(p quota.Pool) {
	owner := loss.Owner{Kind: loss.Pool, Name: p.String(), User: c.account().Holder.String()}
	c.broker.Losses().Add(loss.Drop{Reason: loss.ShareRefused, Owner: owner, Count: 1}, time.Now())
}

// Holding lists how much of each pool a user holds on this node.
type Holding struct {
	account.Holder
	Held    [quota.Pools]int64
	fullest float64 // the largest fraction of any pool that the user holds
}

// Holdings returns a Holding for each user that has clients on this node. The users that hold the
// largest fraction of a pool come first.
func (b *Broker) Holdings() ([]Holding, error) {
	accounts := b.userQuotas.All()
	list := make([]Holding, len(accounts))
	err := b.config.State.Do(func(*replica.Machine) {
		for i, a := range accounts {
			list[i].Held[quota.PoolQueuedBytes] = a.Queued()
		}
	})
	if err != nil {
		return nil, err
	}
	for i, a := range accounts {
		h := &list[i]
		h.Holder = a.Holder
		for p := range quota.Pools {
			h.Held[p] += a.Held[p].Load()
			h.fullest = max(h.fullest, float64(h.Held[p])/float64(b.PoolSize(p)))
		}
	}
	slices.SortFunc(list, func(a, b Holding) int {
		return cmp.Or(cmp.Compare(b.fullest, a.fullest), cmp.Compare(a.Name, b.Name))
	})
	return list, nil
}

// limitsOf returns a user's limits. Limits granted at login override Logins.UserLimits, which
// overrides MaxConnectionsPerUser. Clients without a user have no limits.
func (b *Broker) limitsOf(user string, granted UserLimits) *UserLimits {
	if user == "" {
		return &UserLimits{}
	}

	said := b.config.Logins.UserLimits(user)
	return &UserLimits{
		Connections:  cmp.Or(granted.Connections, said.Connections, b.limits.Load().MaxConnectionsPerUser),
		PublishRate:  cmp.Or(granted.PublishRate, said.PublishRate),
		PublishBytes: cmp.Or(granted.PublishBytes, said.PublishBytes),
	}
}

// acceptsAnySpelling reports whether the login takes all Unicode spellings of a name for one user.
// For a source or a hook, two spellings may be two users.
func (h *handshake) acceptsAnySpelling() bool {
	c := h.client
	_, inFile := c.first.login.(*users.Login)
	_, inCluster := c.first.login.(*replicated.Login)
	return inFile || inCluster || c.isCertifiedUser() || h.trusted
}

// needsUsualSpelling reports whether the cluster must know the user by the usual Unicode spelling of
// its name, although it logged in with another one: quotas and trust.toml compare bytes. Other users
// keep their spelling, since stored sessions and receipts have it.
func (h *handshake) needsUsualSpelling() (needs bool) {
	c, usual := h.client, users.Normal(h.client.user)
	if usual == c.user || !h.acceptsAnySpelling() {
		return false
	}

	c.source.Pause()
	defer c.source.TakeTurn() // the hook for the will may run only in a turn

	usual = h.userSecrecy.show(usual, credential)
	_ = c.withState(func(m *replica.Machine) { // fails only if the node has stopped
		a := m.ViewAccount(account.UserNamed(usual))
		hasQuota := a.Quota != limit.AllAmounts(command.NoQuota) || a.AtLimit != command.DropNew

		// After the rules are switched off, the user must still reach the session that it made under them.
		stored, _ := m.ViewSession(c.id)
		needs = hasQuota || m.Trust().Enforced() || m.Trust().Rules() != nil && stored.User == usual
	})
	return needs
}

// openQuota counts the client among its user's connections. It fails if these have reached the
// user's limit or the user's share of the node.
func (h *handshake) openQuota() error {
	c, b := h.client, h.client.broker
	user := account.Holder{Kind: account.UserHolder, Name: users.Normal(c.user)}
	shown := c.shownUser()
	if c.program != nil { // on its own node it has no user's limits, whoever it is to the cluster
		user = account.Holder{Kind: account.OperatorHolder}
		shown = ""
	}
	c.ReleasePacket(0) // CONNECT was charged to the account for connections without a user
	var ok bool
	c.userQuota, ok = b.userQuotas.Enter(user, shown, c.id, h.granted)
	if !ok {
		b.counters.CrowdedUsers.Add(1)
		return cause.UserFull.Err("")
	}
	if c.program != nil {
		c.account().Charge(quota.PoolConnections, 1)
		return nil
	}
	// A client that reconnects while its old connection is still open counts twice until its
	// CONNECT is ordered. Such clients may use up to half of the connections that are reserved for
	// other users.
	limit := b.PoolSize(quota.PoolConnections)
	if c.account().Take(quota.PoolConnections, 1) ||
		b.conns.replacesOwn(c) &&
			c.account().TakeBelow(quota.PoolConnections, 1, limit-b.reservedConnections(limit)/2) {
		return nil
	}
	b.counters.CrowdedUsers.Add(1)
	c.recordShareRefusal(quota.PoolConnections)
	b.userQuotas.Leave(c.userQuota, c.id, b.elapsed)
	c.userQuota = nil
	return cause.UserFull.Err("the user has used up its share of this node's connections")
}

// leaveQuota stops counting a closing connection for its user. Closing may take seconds; meanwhile
// a full node may evict it.
func (c *client) leaveQuota() {
	c.ReleasePacket(0)
	if s := c.publisher.slowed.Load(); s != nil {
		s.releaseMemory()
	}
	if c.userQuota != nil {
		c.broker.conns.markEvictable(c, 0)
		c.account().Charge(quota.PoolConnections, -1)
		c.broker.userQuotas.Leave(c.userQuota, c.id, c.broker.elapsed)
	}
}
