package users

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/argon2"

	"github.com/foxmq/foxmq/internal/users/passwords"
)

// cheap is a hash of the password that costs next to nothing.
func cheap(password string) string {
	return costing(8, password)
}

// costing is a hash of the password whose check takes so many KiB.
func costing(memory uint32, password string) string {
	salt, b64 := []byte("somesalt"), base64.RawStdEncoding
	key := argon2.IDKey([]byte(password), salt, 1, memory, 1, 32)
	return fmt.Sprintf("$argon2id$v=19$m=%d,t=1,p=1$%s$%s", memory, b64.EncodeToString(salt), b64.EncodeToString(key))
}

func accountsOf(t testing.TB, passwords map[string]string) *accounts {
	t.Helper()
	var b strings.Builder
	for name, password := range passwords {
		b.WriteString(Record(name, cheap(password)))
	}
	a, err := parseAccounts("f", []byte(b.String()))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// try tells whether the login succeeds.
func try(l *authenticator, a *accounts, from, user, password string) error {
	_, _, err := l.authenticate(context.Background(), a, netip.MustParseAddr(from), user, []byte(password))
	return err
}

const here = "192.0.2.1"

func TestAuthenticate(t *testing.T) {
	a := accountsOf(t, map[string]string{"alice": "a", "bob": "b", "a b.c": "", "ü\"": "x"})
	l := newAuthenticator()
	for i, test := range []struct {
		user, password string
		want           error
	}{
		{"alice", "a", nil},
		{"alice", "b", ErrWrong},
		{"alice", "", ErrWrong},
		{"bob", "b", nil},
		{"bob", "a", ErrWrong},
		{"a b.c", "", nil},
		{"ü\"", "x", nil},
		{"nobody", "a", ErrWrong},
		{"nobody", "b", ErrWrong},
		{"", "", ErrWrong},
	} {
		from := fmt.Sprintf("192.0.2.%d", i) // each from its own, so that none is slowed
		for range 2 {                        // the second time, a success is remembered
			if got := try(l, a, from, test.user, test.password); !errors.Is(got, test.want) {
				t.Errorf("%q with %q: %v", test.user, test.password, got)
			}
		}
	}
	if try(l, &accounts{}, here, "alice", "a") == nil {
		t.Error("a user is known where there are none")
	}
}

func TestVerify(t *testing.T) {
	s, err := Open(Config{})
	if err != nil {
		t.Fatal(err)
	}
	h, err := passwords.Parse("{SHA256}K7gNU3sdo+OL0wNhqoVWhr3g6s1xYv72ol/pe/Unols=") // of secret
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		password string
		hash     *passwords.Hash
		known    bool
		want     error
	}{
		{"secret", h, true, nil},
		{"secret", h, false, ErrWrong},
		{"secret", nil, false, ErrWrong},
		{"guess", h, true, ErrWrong},
	} {
		err := s.Verify(t.Context(), netip.MustParseAddr(here), "alice", test.hash, test.known, []byte(test.password))
		if !errors.Is(err, test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
	if got := s.Stats().Failed; got != 3 {
		t.Errorf("%d logins failed, want 3", got)
	}
	if s.auth.foreign.Load() != h {
		t.Error("the hash is not kept for logins of unknown users")
	}
}

// TestUnknownUserTakesAsMuchWork: nearly all memory of a login is that of the hash, so it shows
// whether one was computed.
func TestUnknownUserTakesAsMuchWork(t *testing.T) {
	const size = 4 << 20
	a, err := parseAccounts("f", []byte(Record("alice", costing(size>>10, "a"))))
	if err != nil {
		t.Fatal(err)
	}
	elsewhere, err := Open(Config{}) // has no users, but knows the hash of one
	if err != nil {
		t.Fatal(err)
	}
	from, l := netip.MustParseAddr(here), newAuthenticator()
	for what, login := range map[string]func() error{
		"alice":                   func() error { return try(l, a, here, "alice", "guess") },
		"nobody":                  func() error { return try(l, a, here, "nobody", "guess") },
		"a client without a name": func() error { return try(l, a, here, "", "guess") },
		"nobody elsewhere": func() error {
			elsewhere.auth.foreign.Store(a.hashes["alice"])
			_, err := elsewhere.Authenticate(t.Context(), from, "nobody", []byte("guess"))
			return err
		},
		"a user without a hash": func() error {
			elsewhere.auth.foreign.Store(a.hashes["alice"])
			return elsewhere.Verify(t.Context(), from, "bob", nil, false, []byte("guess"))
		},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if err := login(); !errors.Is(err, ErrWrong) {
			t.Errorf("%s: %v", what, err)
		}
		runtime.ReadMemStats(&after)
		if taken := after.TotalAlloc - before.TotalAlloc; taken < size || taken > 2*size {
			t.Errorf("%s takes %d bytes", what, taken)
		}
	}
}

// busy tries a login while no slot is free, so only remembered ones succeed.
func busy(l *authenticator, a *accounts, user, password string) error {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	slots := l.queue.free
	l.queue.free = 0
	defer func() { l.queue.free = slots }()
	_, _, err := l.authenticate(ctx, a, netip.MustParseAddr(here), user, []byte(password))
	return err
}

func TestASuccessIsRememberedForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := accountsOf(t, map[string]string{"alice": "a"})
		l := newAuthenticator()
		if busy(l, a, "alice", "a") == nil {
			t.Fatal("a password was accepted unseen")
		}
		if try(l, a, here, "alice", "a") != nil || busy(l, a, "alice", "a") != nil {
			t.Fatal("a success was not remembered")
		}
		if busy(l, a, "alice", "b") == nil || busy(l, a, "bob", "a") == nil {
			t.Error("somebody else's success counts")
		}
		time.Sleep(rememberFor)
		if busy(l, a, "alice", "a") != nil {
			t.Error("a success was forgotten early")
		}
		time.Sleep(rememberFor + 1)
		if busy(l, a, "alice", "a") == nil {
			t.Error("a success is remembered for ever")
		}
		_ = try(l, a, here, "alice", "a")
		a = accountsOf(t, map[string]string{"alice": "new"})
		if busy(l, a, "alice", "a") == nil {
			t.Error("an old password is good for a user who has a new one")
		}
	})
}

func TestALoginStandsAsLongAsItsPassword(t *testing.T) {
	running(t, func(t *testing.T, f *fixture) {
		log := func(user, password string) *Login {
			l, err := f.Authenticate(t.Context(), netip.Addr{}, user, []byte(password))
			if err != nil {
				t.Fatalf("%s: %v", user, err)
			}
			return l
		}
		alice := log("alice", "a")
		f.write("users.toml",
			"# moved\n"+readFile(t, f.path("users.toml"))+"max-connections = 1\n"+Record("bob", cheap("b")))
		if f.look(1); !alice.Stands() {
			t.Error("a login ends though its user and password did not change")
		}
		bob := log("bob", "b")
		f.write("users.toml", Record("bob", Hash([]byte("b"))))
		if f.look(1); alice.Stands() || bob.Stands() {
			t.Error("a removed user's login stands, or one by a password that was given anew")
		}
	})
}

// A client that was connected for hours reconnects after a network failure, together with
// all others.
func TestLoginIsRememberedAfterALongConnection(t *testing.T) {
	running(t, func(t *testing.T, f *fixture) {
		alice, err := f.Authenticate(t.Context(), netip.Addr{}, "alice", []byte("a"))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * rememberFor)
		alice.Leave()
		if busy(f.auth, f.accounts.Load(), "alice", "a") != nil {
			t.Error("who has just left is not remembered")
		}
		f.write("users.toml", Record("alice", cheap("new")))
		f.look(1)
		alice.Leave()
		if busy(f.auth, f.accounts.Load(), "alice", "a") == nil {
			t.Error("an old password is remembered")
		}
	})
}

func TestRememberedLoginsAreBounded(t *testing.T) {
	l := newAuthenticator()
	for i := range maxRemembered + 10 {
		l.remember(l.successes.Digest([]byte(strconv.Itoa(i))))
	}
	if n := len(l.successes.all); n != maxRemembered {
		t.Errorf("%d logins are remembered", n)
	}
}

// Many clients with the same name and password behind one address need a single check; if it fails,
// each counts as a failure.
func TestConcurrentEqualLoginsAreCheckedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := accountsOf(t, map[string]string{"alice": "a"})
		l := newAuthenticator()
		var refused atomic.Int64
		herd := func(password string, n int) {
			slots := l.queue.free
			l.queue.free = 0
			for range n {
				go func() {
					if try(l, a, here, "alice", password) != nil {
						refused.Add(1)
					}
				}()
			}
			synctest.Wait()
			if got := l.queue.waiting(); got != 1 {
				t.Errorf("%d logins of the herd wait for a check", got)
			}
			l.queue.mu.Lock()
			l.queue.free = slots
			l.queue.grantPermits()
			l.queue.mu.Unlock()
			synctest.Sleep(time.Minute)
		}
		if herd("a", maxWaitingPerAddress+100); refused.Load() != 0 {
			t.Errorf("%d of the herd were refused", refused.Load())
		}
		if herd("b", 20); refused.Load() != 20 || l.counters.failed.Load() != 20 || l.counters.slowed.Load() != 10 {
			t.Errorf("of 20 wrong ones %d were refused, %d failed, %d were slowed",
				refused.Load(), l.counters.failed.Load(), l.counters.slowed.Load())
		}
	})
}

// A flood of wrong passwords from one address leaves the others their turn, and takes
// bounded memory.
func TestAFloodDelaysNobodyElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := accountsOf(t, map[string]string{"alice": "a"})
		l := newAuthenticator()
		slots := l.queue.free
		l.queue.free = 0
		for i := range 2 * maxWaitingPerAddress {
			go func() { _ = try(l, a, here, "alice", strconv.Itoa(i)) }()
		}
		synctest.Wait()
		if got := l.queue.waiting(); got != maxWaitingPerAddress || l.counters.refused.Load() != maxWaitingPerAddress {
			t.Errorf("%d logins wait, %d were refused", got, l.counters.refused.Load())
		}
		good := make(chan uint64)
		go func() {
			if err := try(l, a, "192.0.2.2", "alice", "a"); err != nil {
				t.Errorf("a good login beside a flood: %v", err)
			}
			good <- l.counters.failed.Load()
		}()
		synctest.Wait()
		l.queue.mu.Lock()
		l.queue.free = slots
		l.queue.grantPermits()
		l.queue.mu.Unlock()
		if before := <-good; before > 2*uint64(slots)+2 {
			t.Errorf("%d checks of the flood came before the good login", before)
		}
		time.Sleep(time.Minute)
	})
}

func TestBadAccountsNameTheLine(t *testing.T) {
	good := Record("alice", cheap("a"))
	for _, test := range []struct{ in, want string }{
		{"[auth]\nallow-anonymous = true\n", `f:2: unknown key "auth.allow-anonymous"`},
		{good + "password = 'x'\n", `f:3: unknown key "users.alice.password"`},
		{good + good, `f:3: `},
		{good + "[users.bob]\n\n", `f:3: user "bob": not a hash`},
		{good + "[users.bob]\npassword-hash = 'x'\n", `f:4: user "bob": not a hash`},
		{good + "[users.'*']\npassword-hash = 'x'\n", `f:3: the user name * stands for all users`},
		{"[auth]\nallow-anonymous-login = 'yes'\n", `f:2: "auth.allow-anonymous-login" cannot be of the type string`},
		{good + "max-connections = -1\n", `f:3: user "alice": max-connections = -1: want 0`},
		{good + "\npublish-bytes = 1_000_000_000_000\n", `f:4: user "alice": publish-bytes = 1000000000000: want 0`},
		{good + "publish-rate = 0.5\n", `f:3: "users.alice.publish-rate" cannot be of the type float`},
		{"[users", `f:1: `},
	} {
		if _, err := parseAccounts("f", []byte(test.in)); err == nil || !strings.HasPrefix(err.Error(), test.want) {
			t.Errorf("%q: %v, want %s", test.in, err, test.want)
		}
	}
}

func FuzzAccounts(f *testing.F) {
	f.Add([]byte("[auth]\nallow-anonymous-login = true\n" + Record("alice", cheap("a"))))
	f.Add(
		[]byte(
			"[[access]]\naction = 'deny'\nclients = ['x']\n[[access]]\naction = 'trust'\nusers = ['m*']\nnetworks = ['10.0.0.0/8', '::1']\n",
		),
	)
	f.Add([]byte("[[access]]\naction = 'trust'\nnetworks = []\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		a, err := parseAccounts("f", data)
		if err != nil {
			return
		}
		var s Store
		s.accounts.Store(a)
		if _, trusted := s.Access("m", "c", Origin{}); trusted {
			t.Error("a client that is in no network needs no password")
		}
		if len(a.names) != len(a.hashes) {
			t.Errorf("%d names of %d users", len(a.names), len(a.hashes))
		}
	})
}

// authenticate checks the password of a user in the accounts, as Store.Authenticate does.
func (auth *authenticator) authenticate(
	ctx context.Context, a *accounts, from netip.Addr, user string, password []byte,
) (*passwords.Hash, Digest, error) {
	h := a.hashes[user]
	p, err := auth.verify(ctx, a, from, user, h, h != nil, password)
	return h, p, err
}
