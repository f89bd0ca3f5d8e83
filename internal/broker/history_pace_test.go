package broker

import (
	"testing"
	"time"
)

// TestPaceOfReaders simulates a second in which a reader could scan a million messages.
func TestPaceOfReaders(t *testing.T) {
	const batch, work = 100, 100 * time.Microsecond
	for published, want := range map[int64]int{0: 1_000_000, 1000: 20_000, 100_000: 200_000, 900_000: 500_000} {
		var r readers
		var l lag
		began, scanned := time.Unix(1, 0), 0
		for at := time.Duration(0); at < time.Second; at = max(at+work, r.free.Sub(began)) {
			r.published.Store(published * int64(at) / int64(time.Second))
			l.scanned, scanned = batch, scanned+batch
			r.charge(began.Add(at), work, &l)
		}
		if scanned < want*9/10 || scanned > want*12/10 {
			t.Errorf("while %d messages are published, %d are scanned, want about %d", published, scanned, want)
		}
	}
}
