// Package kit has what most tests need: waiting for a condition, free ports, and MQTT clients,
// including a raw one that sends and reads single packets.
package kit

import (
	"context"
	"testing"
	"time"
)

// Patience is how long tests wait for something that must happen. It is long because the machine
// may be busy; it does not measure speed.
const Patience = 60 * time.Second

// Must fails the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Await waits until holds() returns true, and fails the test if that takes longer than Patience.
func Await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	if !Comes(Patience, holds) {
		t.Fatalf("waited %v for %s", Patience, what)
	}
}

// Comes calls holds() until it returns true or the time is over, and reports whether it
// returned true.
func Comes(within time.Duration, holds func() bool) bool {
	start := time.Now()
	for !holds() {
		waited := time.Since(start)
		if waited > within {
			return false
		}

		// Poll less often as the wait gets longer.
		time.Sleep(min(max(waited/10, time.Millisecond), 20*time.Millisecond))
	}
	return true
}

// Context returns a context that ends after Patience, or with the test.
func Context(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	t.Cleanup(cancel)
	return ctx
}
