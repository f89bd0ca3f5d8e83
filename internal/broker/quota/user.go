package quota

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Limits apply to all connections of a user on this node together. A zero field means that the user
// has no such limit of its own.
type Limits struct {
	Connections  int // counts distinct client ids, so that a client can always take over its own older connection
	PublishRate  int // publishes per second
	PublishBytes int // published bytes per second: topic, properties and payload
}

// burst sets the burst size: after a pause, a client may send at once what its rate allows in
// this time.
const burst = 5 * time.Second

// Rate limits publishes and their bytes per second. The zero value is ready to use.
type Rate struct{ messages, bytes pace.Meter }

// Count counts a publish of the given size, and returns how long to pause reading from its client.
// A limit of 0 means none.
func (r *Rate) Count(size, maxMessages, maxBytes int, now int64) time.Duration {
	return max(spend(&r.messages, 1, maxMessages, now), spend(&r.bytes, size, maxBytes, now))
}

func spend(m *pace.Meter, n, perSecond int, now int64) time.Duration {
	if perSecond == 0 {
		return 0
	}
	return max(0, m.Spend(now, time.Duration(n)*time.Second/time.Duration(perSecond))-burst)
}

// User is the state that the connections of one user share.
type User struct {
	Account
	user    replica.Holder // the key in Users; Account.Holder has the name that operators may see
	open    int            // connections, with a limited rate also those that ended within burst; guarded by Users.mu
	clients map[string]int // connections by client id, if the user has a name; guarded by Users.mu

	granted Limits // the limits that the last login has set; guarded by Users.mu
	limits  atomic.Pointer[Limits]
	mu      sync.Mutex
	rate    Rate // guarded by mu
}

// LimitsRate reports whether the user's publishes are limited.
func (a *User) LimitsRate() bool {
	limits := a.limits.Load()
	return limits.PublishRate != 0 || limits.PublishBytes != 0
}

// CountPublish counts a publish against the user's rates, and returns how long to pause reading
// from its client, at least shortest. If that exceeds longest, the publish is not counted: its
// client is disconnected instead, and the debt would lock the user out.
func (a *User) CountPublish(size int, now int64, shortest, longest time.Duration) time.Duration {
	if !a.LimitsRate() {
		return shortest
	}
	limits := a.limits.Load()
	a.mu.Lock()
	defer a.mu.Unlock()
	rate := a.rate
	wait := max(shortest, rate.Count(size, limits.PublishRate, limits.PublishBytes, now))
	if wait <= longest {
		a.rate = rate
	}
	return wait
}

// Users holds the users that have connections. It is safe for concurrent use.
type Users struct {
	ledger   *Ledger
	limitsOf func(user string, granted Limits) *Limits

	mu     sync.Mutex
	byUser map[replica.Holder]*User // guarded by mu
}

// NewUsers returns an empty Users, whose accounts are in the ledger. The function limitsOf returns
// a user's limits, given those that its last login has set.
func NewUsers(ledger *Ledger, limitsOf func(user string, granted Limits) *Limits) *Users {
	return &Users{ledger: ledger, limitsOf: limitsOf, byUser: map[replica.Holder]*User{}}
}

// Enter counts a connection, unless its user has too many. The argument shown is the user's name as
// operators may see it.
func (t *Users) Enter(user replica.Holder, shown, client string, granted Limits) (*User, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.byUser[user]
	if a == nil {
		a = &User{
			user:    user,
			Account: Account{ledger: t.ledger, Holder: replica.Holder{Kind: user.Kind, Name: shown}},
			clients: map[string]int{},
		}
	}
	a.granted = granted
	a.limits.Store(t.limitsOf(user.Name, granted))
	if most := a.limits.Load().Connections; most > 0 && a.clients[client] == 0 && len(a.clients) >= most {
		return nil, false
	}
	a.open++
	if user.Name != "" {
		a.clients[client]++
	}
	t.byUser[user] = a
	return a, true
}

// Leave stops counting a connection that Enter has counted.
func (t *Users) Leave(a *User, client string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a.clients[client] > 1 {
		a.clients[client]--
	} else {
		delete(a.clients, client)
	}
	forget := func() {
		a.open--
		if a.open == 0 {
			delete(t.byUser, a.user)
		}
	}
	if a.LimitsRate() { // the rate must outlast the connection, or each reconnect would allow another burst
		time.AfterFunc(burst, func() { t.mu.Lock(); defer t.mu.Unlock(); forget() })
	} else {
		forget()
	}
}

// Refresh reloads the limits of all users by calling limitsOf.
func (t *Users) Refresh() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for user, a := range t.byUser {
		a.limits.Store(t.limitsOf(user.Name, a.granted))
	}
}

// All returns the users, in no order.
func (t *Users) All() []*User {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.byUser))
}
