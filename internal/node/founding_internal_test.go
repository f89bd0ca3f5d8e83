package node

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// Whom a node waits for is logged once, when that takes long, and not where all start at about the same time.
func TestWaitingToFoundIsLoggedOnce(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	var f foundingLog
	show := func(absent []int, now int64, lines int) {
		t.Helper()
		if f.logIfDue(absent, now, zap.New(core)); logs.Len() != lines {
			t.Fatalf("%d lines, want %d: %v", logs.Len(), lines, logs.All())
		}
	}
	show([]int{1, 2, 3}, 1, 0)
	show(nil, foundingPatience, 0)
	show([]int{1, 2, 3}, foundingPatience+1, 0)
	show([]int{2}, 2*foundingPatience, 0)
	show([]int{2}, 2*foundingPatience+1, 1)
	show([]int{2}, 9*foundingPatience, 1)
	show(nil, 10*foundingPatience, 1)
	if f.due != 0 {
		t.Errorf("a further line is due at %d", f.due)
	}
}
