package replica

import "cmp"

// TimerView describes a waiting timer.
type TimerView struct {
	ID       uint64 // rises with each timer that is set
	Name     string
	Deadline int64    // on the running clock, so it never changes
	Due      int64    // the consensus time at which it will be published, unless the cluster stalls
	Message  *Message // has a Sender
}

// Compare orders timers by deadline, then by arrival.
func (v TimerView) Compare(other TimerView) int {
	return cmp.Or(cmp.Compare(v.Deadline, other.Deadline), cmp.Compare(v.ID, other.ID))
}

// ViewTimers is the sequence of all timers, unordered like those of view.go.
func (m *Machine) ViewTimers(yield func(TimerView) bool) {
	for _, t := range m.timers.byID {
		if !yield(TimerView{t.id, t.name, t.at, m.consensusTimeOf(t.at), t.message}) {
			return
		}
	}
}
