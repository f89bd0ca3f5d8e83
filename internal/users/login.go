package users

import (
	"context"
	"errors"
	"hash/maphash"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/cores"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Reasons for a failed login.
var (
	ErrWrong = errors.New("wrong user name or password")
	ErrBusy  = errors.New("too many logins are waiting for a password check")
)

// authenticator checks passwords. A check is expensive on purpose, so only some of the processors
// run checks, and MQTT traffic continues when a thousand clients reconnect at once. Random secrets
// from NewSecret and recent successful logins need no expensive check.
type authenticator struct {
	queue      *loginQueue
	processors *processors
	successes  *Recent[struct{}]
	suspects   *Recent[struct{}] // addresses and names of failed logins
	failures   failures
	checks     sync.Map // the checks that wait or run: *sharedCheck by checkKey
	seed       maphash.Seed
	foreign    atomic.Pointer[passwords.Hash] // the latest slow hash from a source other than users.toml; see decoy
	noSecret   *passwords.Hash                // the hash of a secret that nobody has
	counters   struct {
		checking                atomic.Int64
		failed, slowed, refused atomic.Uint64
	}
}

func newAuthenticator() *authenticator {
	processors := newProcessors(cores.Count())
	_, noSecret := passwords.NewSecret()
	return &authenticator{
		queue:      newLoginQueue(processors.always),
		processors: processors,
		noSecret:   noSecret,
		successes:  NewRecent[struct{}](maxRemembered),
		suspects:   NewRecent[struct{}](maxOffenders),
		failures:   failures{from: map[netip.Addr]*offender{}},
		seed:       maphash.MakeSeed(),
	}
}

// Login is a successful login.
type Login struct {
	store  *Store
	user   string
	hash   *passwords.Hash
	digest Digest
}

// Stands reports whether the same password would still be accepted.
func (l *Login) Stands() bool {
	h := l.store.accounts.Load().hashes[l.user]
	return h != nil && h.Equal(l.hash)
}

// Leave is called when the connection ends. It remembers the login, so that the password need not
// be hashed if the user soon returns.
func (l *Login) Leave() {
	if l.Stands() {
		l.store.auth.remember(l.digest)
	}
}

// decoy returns another user's slow hash, chosen by the given name. Checking against it takes as
// long as a real check, so timing does not reveal which users exist. It returns nil if there is no
// slow hash, since all answers are quick then.
func (auth *authenticator) decoy(a *accounts, user string) *passwords.Hash {
	n := maphash.String(auth.seed, user)
	if h := auth.foreign.Load(); len(a.slow) == 0 || h != nil && n%2 == 0 {
		return h
	}
	return a.slow[n/2%uint64(len(a.slow))]
}

// verify checks a password against the hash h. For an unknown user, known is false, and h is
// another user's hash or nil.
//
// A correct generated secret (see NewSecret) and a remembered login succeed at once. Every failure
// takes the same steps, whether the user has a secret, has a password or does not exist: one quick
// check, and one slow check after waiting in the queue.
func (auth *authenticator) verify(
	ctx context.Context, a *accounts, from netip.Addr, user string, h *passwords.Hash, known bool, password []byte,
) (Digest, error) {
	from = fair.Host(from)
	quick := auth.noSecret
	if known && h.OfSecret() {
		quick = h
	}
	if h == nil || h.OfSecret() {
		h, known = auth.decoy(a, user), false
	}
	var p Digest
	if h != nil {
		p = auth.successes.Digest([]byte(user), []byte(h.String()), password)
		if known && auth.recall(p) {
			return p, nil
		}
	}
	if quick.Matches(password) {
		return Digest{}, nil // there is nothing to remember
	}
	if h == nil {
		return Digest{}, auth.fail(ctx, from, user)
	}
	right, err := auth.checkOnce(ctx, from, user, p, h, password)
	switch {
	case err != nil:
		auth.counters.refused.Add(1)
		return Digest{}, err
	case !right || !known:
		auth.queue.setSpare(auth.processors.spareAfter(false))
		return Digest{}, auth.fail(ctx, from, user)
	}
	auth.queue.setSpare(auth.processors.spareAfter(true))
	auth.remember(p)
	return p, nil
}

// How long a successful login is remembered after its last use, and how many logins are remembered.
const (
	rememberFor   = 10 * time.Minute
	maxRemembered = 1 << 17
)

func (auth *authenticator) remember(p Digest) {
	// The extra nanosecond lets the end of rememberFor still count.
	auth.successes.Put(p, struct{}{}, time.Now().Add(rememberFor+time.Nanosecond))
}

// recall reports whether the login is remembered, and if so extends its expiry.
func (auth *authenticator) recall(p Digest) bool {
	_, ok := auth.successes.Get(p)
	if ok {
		auth.remember(p)
	}
	return ok
}

// fail counts a failed login, waits if the address has too many failures, and returns ErrWrong.
func (auth *authenticator) fail(ctx context.Context, from netip.Addr, user string) error {
	auth.suspect(from, user)
	auth.counters.failed.Add(1)
	if auth.failures.slow(ctx, from) {
		auth.counters.slowed.Add(1)
	}
	return ErrWrong
}

// sharedCheck is one password check whose result is shared by all simultaneous logins with the
// same checkKey.
type sharedCheck struct {
	done           chan struct{} // closed when the other fields are set
	checked, right bool
}

type checkKey struct {
	digest Digest
	from   netip.Addr
}

// checkOnce runs one check for all simultaneous logins with the same credentials and address. If
// the login that runs the check is cancelled, another one takes over.
func (auth *authenticator) checkOnce(
	ctx context.Context, from netip.Addr, user string, p Digest, h *passwords.Hash, password []byte,
) (right bool, err error) {
	key, mine := checkKey{p, from}, &sharedCheck{done: make(chan struct{})}
	for {
		stored, follows := auth.checks.LoadOrStore(key, mine)
		if !follows {
			break
		}
		other := stored.(*sharedCheck)
		if !pace.Await(ctx, other.done) {
			return false, ErrBusy
		}
		if other.checked {
			return other.right, nil
		}
	}
	defer close(mine.done)
	defer auth.checks.Delete(key)
	right, err = auth.check(ctx, from, user, p, h, password)
	mine.checked, mine.right = err == nil, right
	return right, err
}

// check waits in the queue, and then computes the hash.
func (auth *authenticator) check(
	ctx context.Context, from netip.Addr, user string, p Digest, h *passwords.Hash, password []byte,
) (right bool, err error) {
	failed := auth.failures.count(from)
	line, err := auth.awaitPermit(ctx, from, user)
	if err != nil {
		return false, err
	}
	defer auth.queue.leave(line)
	if auth.recall(p) { // the same login from another address has succeeded meanwhile
		return true, nil
	}
	if auth.failures.count(from)-failed >= maxFailuresWhileWaiting {
		return false, ErrBusy
	}
	auth.counters.checking.Add(1)
	defer auth.counters.checking.Add(-1)
	cores.WantAll() // on a single processor, messages would wait for the hash
	return h.Matches(password), nil
}
