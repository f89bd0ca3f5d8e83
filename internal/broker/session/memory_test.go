package session_test

import (
	"runtime"
	"testing"

	"github.com/foxmq/foxmq/internal/broker/session"
)

// TestADrainedQueueGivesItsMemoryBack: after a long queue has been drained to a few entries, it
// takes little memory.
func TestADrainedQueueGivesItsMemoryBack(t *testing.T) {
	const messages, left = 1 << 16, 100
	s := session.New[int](session.Limits{Send: 1, QueueMessages: messages, QueueBytes: messages})
	before := heapInUse()
	for i := range messages {
		if v := s.Push(session.Entry[int]{Message: i, Size: 1}); v != session.Queued {
			t.Fatalf("verdict %d", v)
		}
	}
	for i := range messages - left {
		if e, ok := pop(s, 0); !ok || e.Message != i {
			t.Fatalf("entry %d is %d", i, e.Message)
		}
	}
	if grown := heapInUse() - before; grown > 128<<10 {
		t.Errorf("%d entries take %d bytes", left, grown)
	}
	runtime.KeepAlive(s)
}

func heapInUse() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
