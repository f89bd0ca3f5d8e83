package users

import (
	"context"
	"errors"
	"hash/maphash"
	"net/netip"
	"runtime"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"github.com/foxmq/foxmq/internal/passwords"
)

// Reasons for a failed login.
var (
	ErrWrong = errors.New("wrong user name or password")
	ErrBusy  = errors.New("too many logins wait for their turn")
)

// login checks passwords. A check is expensive on purpose, so at most half of the cores work on checks, and a recent
// successful login is recognised without one: if a thousand clients reconnect at once, MQTT continues.
type login struct {
	queue     *loginQueue
	successes *successes
	failures  failures
	checks    singleflight.Group
	seed      maphash.Seed
	foreign   atomic.Pointer[passwords.Hash] // the last known one that is not in users.toml
	counters  struct {
		checking                atomic.Int64
		failed, slowed, refused atomic.Uint64
	}
}

func newLogin() *login {
	return &login{
		queue:     newLoginQueue(max(1, runtime.GOMAXPROCS(0)/2)),
		successes: newSuccesses(),
		failures:  failures{from: map[netip.Addr]*offender{}},
		seed:      maphash.MakeSeed(),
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

// authenticate checks a user's password when it is the address's turn; ctx limits the wait. For an unknown user it
// takes as long, by checking another user's hash.
func (l *login) authenticate(
	ctx context.Context, a *accounts, from netip.Addr, user string, password []byte,
) (*passwords.Hash, proof, error) {
	h, known := a.hashes[user]
	if !known {
		h = l.decoy(a, user)
	}
	p, err := l.verify(ctx, from, user, h, known, password)
	if err != nil {
		return nil, proof{}, err
	}
	return h, p, nil
}

// decoy returns the hash of another user, for a name always the same: the time must not tell whether users.toml has the name, another
// system, or none. Without any users there is nothing to hide, and it is nil.
func (l *login) decoy(a *accounts, user string) *passwords.Hash {
	n := maphash.String(l.seed, user)
	if h := l.foreign.Load(); len(a.names) == 0 || h != nil && n%2 == 0 {
		return h
	}
	return a.hashes[a.names[n/2%uint64(len(a.names))]]
}

// verify checks a password against a hash, which for an unknown user is that of another one, or nil.
func (l *login) verify(
	ctx context.Context, from netip.Addr, user string, h *passwords.Hash, known bool, password []byte,
) (proof, error) {
	from = origin(from)
	if h == nil {
		return proof{}, l.fail(ctx, from)
	}
	p := l.successes.proof(user, h, password)
	if known && l.successes.recall(p) {
		return p, nil
	}
	right, err := l.checkOnce(ctx, from, p, h, password)
	switch {
	case err != nil:
		l.counters.refused.Add(1)
		return proof{}, err
	case !right || !known:
		return proof{}, l.fail(ctx, from)
	}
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

// checkOnce checks a password once for all simultaneous logins with it from the same address. If the one that waits for
// the check is cancelled, another one takes over.
func (l *login) checkOnce(
	ctx context.Context, from netip.Addr, p proof, h *passwords.Hash, password []byte,
) (right bool, err error) {
	for {
		leads := false
		got, err, _ := l.checks.Do(string(p[:])+from.String(), func() (any, error) {
			leads = true
			right, err := l.check(ctx, from, p, h, password)
			return right, err
		})
		if err == nil || leads || ctx.Err() != nil {
			return got.(bool), err
		}
	}
}

// check computes the hash when it is the address's turn.
func (l *login) check(ctx context.Context, from netip.Addr, p proof, h *passwords.Hash, password []byte) (right bool, err error) {
	if err := l.queue.enter(ctx, from, l.failures.allowance(from)); err != nil {
		return false, err
	}
	defer l.queue.leave(from)
	if l.successes.recall(p) { // checked meanwhile for another address
		return true, nil
	}
	l.counters.checking.Add(1)
	defer l.counters.checking.Add(-1)
	return h.Matches(password), nil
}
