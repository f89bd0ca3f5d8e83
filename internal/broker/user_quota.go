package broker

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

// UserLimits limit all connections of a user on this node together. Zero means that the user has no limit of its own.
type UserLimits struct {
	Connections  int // distinct client ids at a time, so that a client can always take over its own older connection
	PublishRate  int // publishes per second
	PublishBytes int // published bytes per second: topic, properties and payload
}

// userQuota is the state that the connections of one user share.
type userQuota struct {
	account
	user    replica.Holder // the key in Users; Account.Holder has the name that operators may see
	open    int            // connections; guarded by userQuotas.mu
	clients map[string]int // connections by client id, if the user has a name; guarded by Users.mu

	granted UserLimits // the limits that the last login has set; guarded by Users.mu
	limits  atomic.Pointer[UserLimits]
	mu      sync.Mutex
	pace    pace // guarded by mu
}

// limitsRate reports whether the user's publishes are limited.
func (a *userQuota) limitsRate() bool {
	limits := a.limits.Load()
	return limits.PublishRate != 0 || limits.PublishBytes != 0
}

// take counts a publish against the user's rates, and returns how long its reader must wait.
func (a *userQuota) take(size int, now int64) time.Duration {
	if !a.limitsRate() {
		return 0
	}
	limits := a.limits.Load()
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.pace.take(size, limits.PublishRate, limits.PublishBytes, now)
}

// userQuotas holds the users that have connections. It is safe for concurrent use.
type userQuotas struct {
	config func() *Config

	mu     sync.Mutex
	byUser map[replica.Holder]*userQuota // guarded by mu
}

// limitsOf returns a user's limits: the first that is set of the login's, the user's and the general ones. Clients without a
// user have none.
func (t *userQuotas) limitsOf(user string, granted UserLimits) *UserLimits {
	var said UserLimits
	if user == "" {
		return &said
	}
	if t.config().UserLimits != nil {
		said = t.config().UserLimits(user)
	}
	return &UserLimits{
		Connections:  cmp.Or(granted.Connections, said.Connections, t.config().MaxConnectionsPerUser),
		PublishRate:  cmp.Or(granted.PublishRate, said.PublishRate),
		PublishBytes: cmp.Or(granted.PublishBytes, said.PublishBytes),
	}
}

// enter counts a connection, unless its user has too many.
func (t *userQuotas) enter(user replica.Holder, shown, client string, granted UserLimits) (*userQuota, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.byUser[user]
	if a == nil {
		a = &userQuota{user: user, account: account{holder: replica.Holder{Kind: user.Kind, Name: shown}}, clients: map[string]int{}}
	}
	a.granted = granted
	a.limits.Store(t.limitsOf(user.Name, granted))
	if most := a.limits.Load().Connections; most > 0 && a.clients[client] == 0 && len(a.clients) >= most {
		return nil, false
	}
	if a.open++; user.Name != "" {
		a.clients[client]++
	}
	t.byUser[user] = a
	return a, true
}

// leave stops counting a connection that Enter has counted.
func (t *userQuotas) leave(a *userQuota, client string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a.clients[client] > 1 {
		a.clients[client]--
	} else {
		delete(a.clients, client)
	}
	if a.open--; a.open == 0 {
		delete(t.byUser, a.user)
	}
}

// refresh updates the users' limits.
func (t *userQuotas) refresh() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for user, a := range t.byUser {
		a.limits.Store(t.limitsOf(user.Name, a.granted))
	}
}

func (t *userQuotas) all() []*userQuota {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.byUser))
}

// openQuota counts the client among its user's connections. It fails if these have reached the user's limit or the user's share of
// the node.
func (h *handshake) openQuota() error {
	c, b := h.client, h.client.broker
	user := replica.Holder{Kind: replica.UserHolder, Name: c.user}
	if c.program != nil {
		user.Kind = replica.OperatorHolder
	}
	c.releasePacket(0) // CONNECT was charged to the account for connections without a user
	var ok bool
	if c.userQuota, ok = b.userQuotas.enter(user, c.shownUser(), c.id, h.granted); !ok {
		b.counters.crowdedUsers.Add(1)
		return &mqtt.Error{Code: mqtt.QuotaExceeded}
	}
	if c.program != nil {
		c.charge(PoolConnections, 1)
		return nil
	}
	// A client that takes over its own connection counts twice until that is ordered. It may use half of the reserve, so that many
	// such clients cannot use up all of it.
	limit := b.PoolSize(PoolConnections)
	if c.take(PoolConnections, 1) || b.replacesOwn(c) && c.takeBelow(PoolConnections, 1, limit-b.reservedConnections(limit)/2) {
		return nil
	}
	b.counters.crowdedUsers.Add(1)
	c.refusedShare(PoolConnections)
	b.userQuotas.leave(c.userQuota, c.id)
	c.userQuota = nil
	return &mqtt.Error{Code: mqtt.QuotaExceeded, Detail: "the user has its whole share of this node's connections"}
}

// replacesOwn reports whether the client takes over a connection of its own user to this node.
func (b *Broker) replacesOwn(c *client) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	old := b.newest[c.id]
	return old != nil && old.userQuota == c.userQuota
}

// leaveQuota releases the connection's share when it begins to close. Closing may take seconds, during which the connection may be
// evicted.
func (c *client) leaveQuota() {
	c.releasePacket(0)
	if c.userQuota != nil {
		c.broker.markStranger(c, 0)
		c.charge(PoolConnections, -1)
		c.broker.userQuotas.leave(c.userQuota, c.id)
	}
}
