package node

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// The members that a node waits for are logged once, and only if the wait is long.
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
