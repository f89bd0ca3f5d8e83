package replica

import (
	"iter"

	"github.com/foxmq/foxmq/internal/util/container"
)

// TimerView describes a waiting timer.
type TimerView struct {
	ID      uint64 // rises with each timer that is set
	Name    string
	Due     int64    // the consensus time at which it will be published, unless the cluster stalls
	Message *Message // has a Sender
}

// ViewTimers returns the timers, the earliest first; overdue ones may be out of order. Its cost depends on how many timers the caller
// reads, not on how many exist. Apply must not be called during the iteration.
func (m *Machine) ViewTimers() iter.Seq[TimerView] {
	return func(yield func(TimerView) bool) {
		var candidates container.Heap[timerCandidate] // the timers whose parents in the heaps have been returned
		lines := m.timers.next
		if len(lines) > 0 {
			candidates.Push(timerCandidate{lines[0].waiting[0]})
		}
		for len(candidates) > 0 {
			t := candidates.Remove(0)
			if !yield(TimerView{t.id, t.name, m.consensusTimeOf(t.at), t.message}) {
				return
			}
			for child := 1; child <= 2; child++ {
				if i := 2*t.heapIndex + child; i < len(t.line.waiting) {
					candidates.Push(timerCandidate{t.line.waiting[i]})
				}
				if i := 2*t.line.heapIndex + child; t.heapIndex == 0 && i < len(lines) {
					candidates.Push(timerCandidate{lines[i].waiting[0]})
				}
			}
		}
	}
}

// timerCandidate lets a timer be in a second heap without changing its heapIndex.
type timerCandidate struct{ *delayed }

// Before implements container.Item.
func (c timerCandidate) Before(other timerCandidate) bool { return c.delayed.Before(other.delayed) }

// Moved implements container.Item.
func (timerCandidate) Moved(int) {}
