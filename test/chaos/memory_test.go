package chaos

import (
	"testing"
	"time"
)

// maxMemory is what a node may occupy in these tests, in MiB: what is kept for peers that lag, a
// full pool and room for the rest.
const maxMemory = 512

// One node is down for a minute under load. What the others keep for it is bounded.
func TestMemoryWhileOneIsDown(t *testing.T) {
	onlyLong(t)
	s := steady(t)
	s.Kill(3)
	for range 6 {
		time.Sleep(10 * time.Second)
		s.AwaitProgress(0, 1, 2)
		for i := range 3 {
			used := s.Metrics(i).Memory()
			now := s.AwaitStatus(i).Node
			t.Logf("node %d: %.0f MiB, %d own events, index %d", i, used, now.Own, now.Index)
			if used > maxMemory {
				t.Errorf("node %d occupies %.0f MiB", i, used)
			}
		}
	}
}
