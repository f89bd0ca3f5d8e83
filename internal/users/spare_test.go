package users

import (
	"context"
	"errors"
	"net/netip"
	"strconv"
	"testing"
	"testing/synctest"
)

func TestSharesOfProcessors(t *testing.T) {
	for n, want := range map[int][2]int{1: {1, 0}, 2: {1, 1}, 4: {2, 1}, 16: {8, 7}} {
		if p := newProcessors(n); [2]int{p.always, p.spare} != want || p.waiting() < 0 {
			t.Errorf("of %d processors %d always check and %d are spare, want %v", n, p.always, p.spare, want)
		}
	}
}

func TestSpareProcessorsAreForRightPasswordsOnAnIdleNode(t *testing.T) {
	fleet := map[string]string{}
	for i := range 100 {
		fleet[strconv.Itoa(i)] = "right"
	}
	a, l, waiting, next := accountsOf(t, fleet), newAuthenticator(), 0, 0
	l.queue, l.processors = newLoginQueue(4), newProcessors(8)
	l.processors.waiting = func() int { return waiting }
	after := func(what string, logins int, password string, want int) {
		for range logins {
			_ = try(l, a, address(next).String(), strconv.Itoa(next), password)
			next++
		}
		if l.queue.free != want {
			t.Errorf("after %s there are %d slots, want %d", what, l.queue.free, want)
		}
	}
	after("guesses", 20, "guess", 4)
	after("a fleet", 20, "right", 7)
	after("one mistake", 1, "guess", 7)
	waiting = 50
	after("other work has come", 1, "right", 4)
	waiting = 0
	after("that is done", 1, "right", 7)
	after("a few guesses", 2, "guess", 4)
}

func TestAFleetBehindOneAddressWaitsAndIsNotRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := map[string]string{}
		for i := range 3000 {
			fleet[strconv.Itoa(i)] = "right"
		}
		a, l := accountsOf(t, fleet), newAuthenticator()
		l.queue = newLoginQueue(0)
		for name := range fleet {
			go func() {
				if err := try(l, a, here, name, "right"); err != nil {
					t.Error(err)
				}
			}()
		}
		synctest.Wait()
		if got := l.queue.waiting(); got != len(fleet) {
			t.Errorf("%d logins wait", got)
		}
		l.queue.mu.Lock()
		l.queue.free = 1
		l.queue.grantPermits()
		l.queue.mu.Unlock()
		synctest.Wait()
	})
}

func TestLoginThatSharesACheckCanBeCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, l := accountsOf(t, map[string]string{"alice": "a"}), newAuthenticator()
		l.queue = newLoginQueue(0)
		login := func() (context.CancelFunc, chan error) {
			ctx, cancel := context.WithCancel(t.Context())
			result := make(chan error)
			go func() {
				_, _, err := l.authenticate(ctx, a, netip.MustParseAddr(here), "alice", []byte("a"))
				result <- err
			}()
			synctest.Wait()
			return cancel, result
		}
		cancelFirst, first := login()
		cancelSecond, second := login()
		_, third := login()
		if cancelSecond(); !errors.Is(<-second, ErrBusy) {
			t.Error("a login that follows another one does not end")
		}
		if cancelFirst(); !errors.Is(<-first, ErrBusy) {
			t.Error("the first login does not end")
		}
		if l.queue.setSpare(1); <-third != nil {
			t.Error("the last login has not taken over")
		}
	})
}
