package users

import (
	"context"
	"errors"
	"net/netip"
	"runtime"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/users/passwords"
)

// withDevice returns a store whose users.toml has a device with a secret, and alice, whose check
// takes so many KiB.
func withDevice(t *testing.T, memory uint32) (s *Store, secret string) {
	t.Helper()
	secret, hash := NewSecret()
	a, err := parseAccounts("f", []byte(Record("device", hash)+Record("alice", costing(memory, "a"))))
	if err != nil {
		t.Fatal(err)
	}
	if s, err = Open(Config{}); err != nil {
		t.Fatal(err)
	}
	s.accounts.Store(a)
	return s, secret
}

func TestOnlyGeneratedSecretsHaveQuickHashes(t *testing.T) {
	secret, text := NewSecret()
	other, _ := NewSecret()
	h, err := passwords.Parse(text)
	if err != nil || !h.OfSecret() || !h.Argon2id() || !h.Matches([]byte(secret)) ||
		h.Matches([]byte(other)) || len(secret) < 26 {
		t.Errorf("secret %s, hash %s: %v", secret, text, err)
	}
	if passwords.New([]byte(secret)).OfSecret() {
		t.Error("a password that looks like a secret has a quick hash")
	}
}

// The flood fills the queue from the device's own address, and no check ever ends.
func TestASecretWaitsForNoFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, secret := withDevice(t, 8)
		from := netip.MustParseAddr(here)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s.auth.queue.free = 0
		for range 100 {
			s.auth.failures.record(from)
			s.auth.failures.from[from].held = 0
		}
		for i := range 2 * maxWaitingSlowed {
			go func() { _, _ = s.Authenticate(ctx, from, "device", []byte(strconv.Itoa(i))) }()
		}
		synctest.Wait()
		if got := s.Stats(); got.Waiting != maxWaitingSlowed || got.Refused != maxWaitingSlowed {
			t.Fatalf("the flood: %+v", got)
		}
		start := time.Now()
		login, err := s.Authenticate(ctx, from, "device", []byte(secret))
		if err != nil || !login.Stands() {
			t.Errorf("a device of users.toml: %v", err)
		}
		secret, h := passwords.NewSecret()
		if err := s.Verify(ctx, from, "other", h, true, []byte(secret)); err != nil || time.Since(start) > 0 {
			t.Errorf("a device of the cluster: %v after %v", err, time.Since(start))
		}
	})
}

// As in TestUnknownUserTakesAsMuchWork, memory shows whether a slow hash was computed.
func TestAWrongSecretTakesAsMuchWorkAsAWrongPassword(t *testing.T) {
	const size = 4 << 20
	s, secret := withDevice(t, size>>10)
	foreignSecret, foreign := passwords.NewSecret()
	wrong := func(what string, login func(from netip.Addr) error) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := login(address(int(s.Stats().Failed)))
		runtime.ReadMemStats(&after)
		if taken := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, ErrWrong) || taken < size || taken > 2*size {
			t.Errorf("%s: %v, with %d bytes", what, err, taken)
		}
	}
	for _, password := range []string{"guess", "a", secret} {
		wrong("a device of the cluster with "+password, func(from netip.Addr) error {
			return s.Verify(t.Context(), from, "other", foreign, true, []byte(password))
		})
	}
	wrong("an unknown user with the secret of the hash that is passed", func(from netip.Addr) error {
		return s.Verify(t.Context(), from, "other", foreign, false, []byte(foreignSecret))
	})
	wrong("a user without a hash, with the password of the decoy", func(from netip.Addr) error {
		return s.Verify(t.Context(), from, "other", nil, true, []byte("a"))
	})
	logins := [][2]string{{"device", "guess"}, {"device", "a"}, {"device", foreignSecret}, {"alice", secret}}
	for i := range 10 {
		logins = append(logins, [2]string{"nobody" + strconv.Itoa(i), secret})
	}
	for _, l := range logins {
		wrong(l[0]+" with "+l[1], func(from netip.Addr) error {
			_, err := s.Authenticate(t.Context(), from, l[0], []byte(l[1]))
			return err
		})
	}
}
