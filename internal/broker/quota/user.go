package quota

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Limits apply to all connections of a user on this node together. A zero field means that the user
// has no such limit of its own.
type Limits struct {
	Connections  int // counts distinct client ids, so that a client can always take over its own older connection
	PublishRate  int // publishes per second
	PublishBytes int // published bytes per second: topic, properties and payload
}

// TimeFor returns how long so many publishes, with so many bytes in all, take at the rates.
func (l *Limits) TimeFor(publishes, bytes int) time.Duration {
	return max(timeFor(publishes, l.PublishRate), timeFor(bytes, l.PublishBytes))
}

func timeFor(n, perSecond int) time.Duration {
	if perSecond == 0 {
		return 0
	}
	return time.Duration(n) * time.Second / time.Duration(perSecond)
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

func (r *Rate) debt(now int64) time.Duration { return max(r.messages.Debt(now), r.bytes.Debt(now)) }

func spend(m *pace.Meter, n, perSecond int, now int64) time.Duration {
	if perSecond == 0 {
		return 0
	}
	return max(0, m.Spend(now, timeFor(n, perSecond))-burst)
}

// User is the state that the connections of one user share.
type User struct {
	Account
	user    account.Holder // the key in Users; Account.Holder has the name that operators may see
	open    int            // connections, with a limited rate also those that ended within burst; guarded by Users.mu
	clients map[string]int // connections by client id, if the user has a name; guarded by Users.mu

	granted Limits // the limits that the last login has set; guarded by Users.mu
	limits  atomic.Pointer[Limits]
	mu      sync.Mutex
	rate    Rate // guarded by mu
	excess  Rate // counts the publishes that could not wait for the rate; guarded by mu
}

// LimitsRate reports whether the user's publishes are limited.
func (u *User) LimitsRate() bool {
	limits := u.limits.Load()
	return limits.PublishRate != 0 || limits.PublishBytes != 0
}

// TimeFor is Limits.TimeFor with the user's rates.
func (u *User) TimeFor(publishes, bytes int) time.Duration {
	return u.limits.Load().TimeFor(publishes, bytes)
}

// CountPublish counts a publish against the user's rates, and returns how long to pause reading
// from its client, at least shortest. If that exceeds longest, the publish is not counted: its
// client is disconnected instead, and the debt would lock the user out.
func (u *User) CountPublish(size int, now int64, shortest, longest time.Duration) time.Duration {
	if !u.LimitsRate() {
		return shortest
	}
	limits := u.limits.Load()
	u.mu.Lock()
	defer u.mu.Unlock()
	rate := u.rate
	wait := max(shortest, rate.Count(size, limits.PublishRate, limits.PublishBytes, now))
	if wait <= longest {
		u.rate = rate
	}
	return wait
}

// Overdraw counts a publish that passes without waiting for the user's rates. It delays no other
// publish, since a large debt would lock the user out.
func (u *User) Overdraw(size int, now int64) {
	limits := u.limits.Load()
	u.mu.Lock()
	defer u.mu.Unlock()
	u.excess.Count(size, limits.PublishRate, limits.PublishBytes, now)
}

// Overdraft returns how much longer the overdrawn publishes would have taken at the user's rates.
func (u *User) Overdraft(now int64) time.Duration {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.excess.debt(now)
}

// Users holds the users that have connections. It is safe for concurrent use.
type Users struct {
	ledger   *Ledger
	limitsOf func(user string, granted Limits) *Limits

	mu     sync.Mutex
	byUser map[account.Holder]*User // guarded by mu
}

// NewUsers returns an empty Users, whose accounts are in the ledger. The function limitsOf returns
// a user's limits, given those that its last login has set.
func NewUsers(ledger *Ledger, limitsOf func(user string, granted Limits) *Limits) *Users {
	return &Users{ledger: ledger, limitsOf: limitsOf, byUser: map[account.Holder]*User{}}
}

// Enter counts a connection, unless its user has too many. The argument shown is the user's name as
// operators may see it.
func (us *Users) Enter(user account.Holder, shown, client string, granted Limits) (*User, bool) {
	us.mu.Lock()
	defer us.mu.Unlock()
	u := us.byUser[user]
	if u == nil {
		u = &User{
			user:    user,
			Account: Account{ledger: us.ledger, Holder: account.Holder{Kind: user.Kind, Name: shown}},
			clients: map[string]int{},
		}
	}
	u.granted = granted
	u.limits.Store(us.limitsOf(user.Name, granted))
	if most := u.limits.Load().Connections; most > 0 && u.clients[client] == 0 && len(u.clients) >= most {
		return nil, false
	}
	u.open++
	if user.Name != "" {
		u.clients[client]++
	}
	us.byUser[user] = u
	return u, true
}

// Leave stops counting a connection that Enter has counted. The clock is that of User.Overdraw.
func (us *Users) Leave(u *User, client string, clock func() int64) {
	us.mu.Lock()
	defer us.mu.Unlock()
	if u.clients[client] > 1 {
		u.clients[client]--
	} else {
		delete(u.clients, client)
	}
	if u.LimitsRate() { // the rate must outlast the connection, or each reconnect would allow another burst
		us.uncountLater(u, clock)
	} else {
		us.uncount(u)
	}
}

// uncountLater calls uncount after a while. The last connection counts while there is an overdraft.
func (us *Users) uncountLater(u *User, clock func() int64) {
	time.AfterFunc(burst, func() {
		us.mu.Lock()
		defer us.mu.Unlock()
		if u.open == 1 && u.Overdraft(clock()) > 0 {
			us.uncountLater(u, clock)
		} else {
			us.uncount(u)
		}
	})
}

// uncount counts one connection less, and forgets the user after its last one. The caller holds mu.
func (us *Users) uncount(u *User) {
	u.open--
	if u.open == 0 {
		delete(us.byUser, u.user)
	}
}

// Refresh reloads the limits of all users by calling limitsOf.
func (us *Users) Refresh() {
	us.mu.Lock()
	defer us.mu.Unlock()
	for user, u := range us.byUser {
		u.limits.Store(us.limitsOf(user.Name, u.granted))
	}
}

// All returns the users, in no order.
func (us *Users) All() []*User {
	us.mu.Lock()
	defer us.mu.Unlock()
	return slices.Collect(maps.Values(us.byUser))
}
