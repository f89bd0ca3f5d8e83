package liveness

import (
	"slices"
	"sort"
	"time"
)

// timeline remembers when the cluster reached which index, in order to tell for how long a member has been behind.
//
// It measures in ordering time, which passes only when the cluster advances, and then by half the timeout at most. Time in which
// nothing could be ordered therefore counts against nobody, and neither does time in which this node was suspended.
type timeline struct {
	timeout time.Duration
	marks   []mark // ascending; only the first may be older than the timeout
}

// mark is an index that the cluster has reached.
type mark struct {
	index    uint64
	at       time.Time
	ordering time.Duration // the ordering time then
}

// observe records how far the cluster is.
func (t *timeline) observe(index uint64, now time.Time) {
	next := mark{index: index, at: now}
	if len(t.marks) > 0 {
		last := t.marks[len(t.marks)-1]
		if index <= last.index { // lower while members start again
			return
		}
		next.ordering = last.ordering + min(now.Sub(last.at), t.timeout/2)
	}
	t.marks = append(t.marks, next)
	for len(t.marks) > 1 && next.ordering-t.marks[1].ordering >= t.timeout {
		t.marks = slices.Delete(t.marks, 0, 1)
	}
}

// lag returns for how long the cluster has been beyond an index: in ordering time, and by the clock.
func (t *timeline) lag(index uint64, now time.Time) (ordering, elapsed time.Duration) {
	first := sort.Search(len(t.marks), func(i int) bool { return t.marks[i].index > index })
	if first == len(t.marks) {
		return 0, 0
	}
	return t.marks[len(t.marks)-1].ordering - t.marks[first].ordering, now.Sub(t.marks[first].at)
}

// A member that was unresponsive recovers when its lag is below this fraction of the timeout. With the timeout itself, one near the
// limit would close and admit its clients over and over. A node is stricter with itself, so that its peers have cleared it by then.
const (
	peerRecovery = 2
	ownRecovery  = 4
)

// unresponsive reports whether a member at that index is, given whether it was.
func (t *timeline) unresponsive(index uint64, was bool, recovery time.Duration) bool {
	lag, _ := t.lag(index, time.Time{})
	return lag >= t.timeout || was && lag >= t.timeout/recovery
}
