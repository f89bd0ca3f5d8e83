package broker

import (
	"cmp"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

// limitsOf returns a user's limits: the first that is set of the login's, the user's and the general ones. Clients without a
// user have none.
func (b *Broker) limitsOf(user string, granted UserLimits) *UserLimits {
	var said UserLimits
	if user == "" {
		return &said
	}
	if b.limits.Load().UserLimits != nil {
		said = b.limits.Load().UserLimits(user)
	}
	return &UserLimits{
		Connections:  cmp.Or(granted.Connections, said.Connections, b.limits.Load().MaxConnectionsPerUser),
		PublishRate:  cmp.Or(granted.PublishRate, said.PublishRate),
		PublishBytes: cmp.Or(granted.PublishBytes, said.PublishBytes),
	}
}

// openQuota counts the client among its user's connections. It fails if these have reached the user's limit or the user's share of
// the node.
func (h *handshake) openQuota() error {
	c, b := h.client, h.client.broker
	user := replica.Holder{Kind: replica.UserHolder, Name: c.user}
	if c.program != nil {
		user.Kind = replica.OperatorHolder
	}
	c.ReleasePacket(0) // CONNECT was charged to the account for connections without a user
	var ok bool
	if c.userQuota, ok = b.userQuotas.Enter(user, c.shownUser(), c.id, h.granted); !ok {
		b.counters.crowdedUsers.Add(1)
		return &mqtt.Error{Code: mqtt.QuotaExceeded}
	}
	if c.program != nil {
		c.account().Charge(PoolConnections, 1)
		return nil
	}
	// A client that takes over its own connection counts twice until that is ordered. It may use half of the reserve, so that many
	// such clients cannot use up all of it.
	limit := b.PoolSize(PoolConnections)
	if c.account().Take(PoolConnections, 1) || b.replacesOwn(c) && c.account().TakeBelow(PoolConnections, 1, limit-b.reservedConnections(limit)/2) {
		return nil
	}
	b.counters.crowdedUsers.Add(1)
	c.recordShareRefusal(PoolConnections)
	b.userQuotas.Leave(c.userQuota, c.id)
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
	c.ReleasePacket(0)
	if c.userQuota != nil {
		c.broker.markEvictable(c, 0)
		c.account().Charge(PoolConnections, -1)
		c.broker.userQuotas.Leave(c.userQuota, c.id)
	}
}

// A connection that has not logged in, or is closing, belongs to no user, so no user's share limits it. When the node is full,
// such a connection is evicted to make room for a new one, if it was refused, is closing, or is slow to send CONNECT. Otherwise
// anybody could fill the room that is reserved for other users.
const (
	// evictAfter is how long a connection has to send CONNECT before it may be evicted.
	evictAfter = 2 * time.Second
	// maxEvictionTries limits the search for a connection to evict.
	maxEvictionTries = 64
)

// markEvictable allows the connection to be evicted from the given time on the broker's clock.
func (b *Broker) markEvictable(c *client, from int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, open := b.open[c]; open {
		b.evictable[c] = from
	}
}

func (b *Broker) unmarkEvictable(c *client) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.evictable, c)
}

// evictOne closes one evictable connection, and reports whether there was one. The caller holds mu.
func (b *Broker) evictOne() bool {
	now, tried := b.elapsed(), 0
	for c, from := range b.evictable {
		if from <= now {
			delete(b.evictable, c)
			delete(b.open, c)
			b.clients.Go(func() { // closing TLS may block
				b.arrivals.Leave(&c.source)
				c.conn.Close()
			})
			return true
		}
		if tried++; tried == maxEvictionTries {
			break
		}
	}
	return false
}
