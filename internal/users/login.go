package users

import (
	"context"
	"errors"
	"hash/maphash"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/users/passwords"
)

// Reasons for a failed login.
var (
	ErrWrong = errors.New("wrong user name or password")
	ErrBusy  = errors.New("too many logins wait for their turn")
)

// login checks passwords. A check is expensive on purpose, so checks wait for a share of the processors. A generated secret and a
// recent successful login are recognised without one: if a thousand clients reconnect at once, MQTT continues.
type login struct {
	queue      *loginQueue
	processors *processors
	successes  *successes
	failures   failures
	checks     sync.Map // those that wait or run: *sharedCheck by checkKey
	seed       maphash.Seed
	foreign    atomic.Pointer[passwords.Hash] // the last known slow one that is not in users.toml
	noSecret   *passwords.Hash                // of a secret that nobody has
	counters   struct {
		checking                atomic.Int64
		failed, slowed, refused atomic.Uint64
	}
}

func newLogin() *login {
	processors := newProcessors(runtime.GOMAXPROCS(0))
	_, noSecret := passwords.NewSecret()
	return &login{
		queue:      newLoginQueue(processors.always),
		processors: processors,
		noSecret:   noSecret,
		successes:  newSuccesses(),
		failures:   failures{from: map[netip.Addr]*offender{}},
		seed:       maphash.MakeSeed(),
	}
}

// Login is a successful login.
type Login struct {
	store *Store
	user  string
	hash  *passwords.Hash
	proof proof
}

// Stands reports whether the same password would still be accepted.
func (l *Login) Stands() bool {
	h := l.store.accounts.Load().hashes[l.user]
	return h != nil && h.Equal(l.hash)
}

// Leave ends the login's connection. If the user soon logs in again, no check is needed.
func (l *Login) Leave() {
	if l.Stands() {
		l.store.login.successes.remember(l.proof)
	}
}

// authenticate checks the password of a user of users.toml; ctx limits the wait.
func (l *login) authenticate(
	ctx context.Context, a *accounts, from netip.Addr, user string, password []byte,
) (*passwords.Hash, proof, error) {
	h := a.hashes[user]
	p, err := l.verify(ctx, a, from, user, h, h != nil, password)
	if err != nil {
		return nil, proof{}, err
	}
	return h, p, nil
}

// decoy returns the slow hash of another user, for a name always the same: the time must not tell whether users.toml has the name,
// another system, or none. Without slow hashes all answers are quick, and it is nil.
func (l *login) decoy(a *accounts, user string) *passwords.Hash {
	n := maphash.String(l.seed, user)
	if h := l.foreign.Load(); len(a.slow) == 0 || h != nil && n%2 == 0 {
		return h
	}
	return a.slow[n/2%uint64(len(a.slow))]
}

// verify checks a password against a hash, which for an unknown user is that of another one, or nil.
//
// A right secret and a remembered login succeed at once. Every failure takes the same steps, whether the user has a secret, has a
// password or does not exist: one quick check, and one slow check when it is the address's turn.
func (l *login) verify(
	ctx context.Context, a *accounts, from netip.Addr, user string, h *passwords.Hash, known bool, password []byte,
) (proof, error) {
	from = origin(from)
	quick := l.noSecret
	if known && h.OfSecret() {
		quick = h
	}
	if h == nil || h.OfSecret() {
		h, known = l.decoy(a, user), false
	}
	var p proof
	if h != nil {
		if p = l.successes.proof(user, h, password); known && l.successes.recall(p) {
			return p, nil
		}
	}
	if quick.Matches(password) {
		return proof{}, nil // there is nothing to remember
	}
	if h == nil {
		return proof{}, l.fail(ctx, from)
	}
	right, err := l.checkOnce(ctx, from, p, h, password)
	switch {
	case err != nil:
		l.counters.refused.Add(1)
		return proof{}, err
	case !right || !known:
		l.queue.setSpare(l.processors.spareAfter(false))
		return proof{}, l.fail(ctx, from)
	}
	l.queue.setSpare(l.processors.spareAfter(true))
	l.successes.remember(p)
	return p, nil
}

// origin returns the address that is counted: for IPv6 its /64 network.
func origin(from netip.Addr) netip.Addr {
	if from = from.Unmap(); !from.Is6() {
		return from
	}
	network, _ := from.Prefix(64) // never fails for IPv6
	return network.Addr()
}

// fail delays the answer if the address has too many failures.
func (l *login) fail(ctx context.Context, from netip.Addr) error {
	l.counters.failed.Add(1)
	if l.failures.slow(ctx, from) {
		l.counters.slowed.Add(1)
	}
	return ErrWrong
}

// sharedCheck is the check of all simultaneous logins with one checkKey.
type sharedCheck struct {
	done           chan struct{} // closed when the other fields are set
	checked, right bool
}

type checkKey struct {
	proof proof
	from  netip.Addr
}

// checkOnce checks a password once for all simultaneous logins with it from the same address. If the one that waits for
// the check is cancelled, another one takes over.
func (l *login) checkOnce(
	ctx context.Context, from netip.Addr, p proof, h *passwords.Hash, password []byte,
) (right bool, err error) {
	key, mine := checkKey{p, from}, &sharedCheck{done: make(chan struct{})}
	for {
		stored, follows := l.checks.LoadOrStore(key, mine)
		if !follows {
			break
		}
		other := stored.(*sharedCheck)
		select {
		case <-ctx.Done():
			return false, ErrBusy
		case <-other.done:
		}
		if other.checked {
			return other.right, nil
		}
	}
	defer close(mine.done)
	defer l.checks.Delete(key)
	right, err = l.check(ctx, from, p, h, password)
	mine.checked, mine.right = err == nil, right
	return right, err
}

// check computes the hash when it is the address's turn.
func (l *login) check(ctx context.Context, from netip.Addr, p proof, h *passwords.Hash, password []byte) (right bool, err error) {
	failed := l.failures.count(from)
	if err := l.queue.enter(ctx, from, l.failures.allowance(from)); err != nil {
		return false, err
	}
	defer l.queue.leave(from)
	if l.successes.recall(p) { // checked meanwhile for another address
		return true, nil
	}
	if l.failures.count(from)-failed >= mostFailedAhead {
		return false, ErrBusy
	}
	l.counters.checking.Add(1)
	defer l.counters.checking.Add(-1)
	return h.Matches(password), nil
}
