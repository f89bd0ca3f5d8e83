package broker

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// UserLimits limit all connections of a user on this node together. Zero means that the user has no limit of its own.
type UserLimits struct {
	Connections  int // open at a time; clients count, so that one may take over its own older connection
	PublishRate  int // publishes a second
	PublishBytes int // bytes a second of these: topic, properties and payload
}

// userQuota is what the connections of one user share.
type userQuota struct {
	clients map[string]int // open connections by client id; guarded by userQuotas.mu

	granted UserLimits // by the last login; guarded by userQuotas.mu
	limits  atomic.Pointer[UserLimits]
	mu      sync.Mutex
	pace    pace // guarded by mu
}

// limitsRate reports whether the user's publishes are limited. A nil userQuota, that of an anonymous client, has no limit.
func (a *userQuota) limitsRate() bool {
	if a == nil {
		return false
	}
	limits := a.limits.Load()
	return limits.PublishRate != 0 || limits.PublishBytes != 0
}

// take counts a publish as pace does.
func (a *userQuota) take(size int, now int64) time.Duration {
	if !a.limitsRate() {
		return 0
	}
	limits := a.limits.Load()
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.pace.take(size, limits.PublishRate, limits.PublishBytes, now)
}

// userQuotas are those of the connected users.
type userQuotas struct {
	config func() *Config

	mu     sync.Mutex
	byUser map[string]*userQuota // guarded by mu
}

// limitsOf returns a user's limits: the first that is set of the login's, the user's and the general ones.
func (t *userQuotas) limitsOf(user string, granted UserLimits) *UserLimits {
	var said UserLimits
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
func (t *userQuotas) enter(user, client string, granted UserLimits) (*userQuota, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.byUser[user]
	if a == nil {
		a = &userQuota{clients: map[string]int{}}
	}
	a.granted = granted
	a.limits.Store(t.limitsOf(user, granted))
	if most := a.limits.Load().Connections; most > 0 && a.clients[client] == 0 && len(a.clients) >= most {
		return nil, false
	}
	a.clients[client]++
	t.byUser[user] = a
	return a, true
}

// leave reverses enter.
func (t *userQuotas) leave(user, client string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.byUser[user]
	if a.clients[client]--; a.clients[client] == 0 {
		delete(a.clients, client)
	}
	if len(a.clients) == 0 {
		delete(t.byUser, user)
	}
}

// refresh updates the users' limits.
func (t *userQuotas) refresh() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for user, a := range t.byUser {
		a.limits.Store(t.limitsOf(user, a.granted))
	}
}

// openQuota counts the client among its user's connections, unless it is anonymous.
func (h *handshake) openQuota() error {
	c := h.client
	if c.user == "" {
		return nil
	}
	userQuota, ok := c.broker.userQuotas.enter(c.user, c.id, h.granted)
	if !ok {
		c.broker.counters.crowdedUsers.Add(1)
		return &mqtt.Error{Code: mqtt.QuotaExceeded}
	}
	c.userQuota = userQuota
	return nil
}

func (c *client) leaveQuota() {
	if c.userQuota != nil {
		c.broker.userQuotas.leave(c.user, c.id)
	}
}
