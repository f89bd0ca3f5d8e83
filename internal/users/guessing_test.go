package users

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestHangingUpMakesNoRoomForMoreGuesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailures()
		gone, hangUp := context.WithCancel(t.Context())
		hangUp()
		for range 10 + maxWaitingSlowed {
			f.slow(gone, address(1))
		}
		if got := f.allowance(address(1)); got != 0 {
			t.Errorf("%d more guesses may come at once", got)
		}
		synctest.Sleep(maxDelay)
		if got := f.allowance(address(1)); got != maxWaitingSlowed {
			t.Errorf("%d logins may wait when the delays are over", got)
		}
	})
}

// All guesses are in the queue before the first one fails and slows the address.
func TestFillingTheQueueEarnsNoMoreGuesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const guesses = 3 * maxFailuresWhileWaiting
		a, l := accountsOf(t, map[string]string{"alice": "a"}), newAuthenticator()
		l.queue, l.processors = newLoginQueue(1), newProcessors(1)
		if err := l.queue.enter(t.Context(), origin{address: address(1)}, 1); err != nil {
			t.Fatal(err)
		}
		for i := range guesses {
			go func() { _ = try(l, a, here, "alice", strconv.Itoa(i)) }()
		}
		synctest.Wait()
		l.queue.leave(origin{address: address(1)})
		time.Sleep(time.Minute)
		// A failure is counted after the next check has begun, so a few more may be checked.
		failed, refused := l.counters.failed.Load(), l.counters.refused.Load()
		if failed < maxFailuresWhileWaiting || failed > 2*maxFailuresWhileWaiting || failed+refused != guesses {
			t.Errorf("%d guesses were checked, and %d refused", failed, refused)
		}
	})
}
