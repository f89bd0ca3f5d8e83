package liveness

import (
	"slices"
	"sort"
	"time"
)

// timeline records when the cluster reached which index of the stream, to tell how long a member
// has been behind.
//
// It measures in "ordering time", which passes only when the cluster's index advances, and by at
// most half the timeout per advance. So no member is blamed for time in which nothing could be
// ordered, or in which this node was suspended.
type timeline struct {
	timeout time.Duration
	marks   []mark // ascending; only the first may be older than the timeout
}

// mark is an index that the cluster has reached.
type mark struct {
	index    uint64
	at       time.Time
	ordering time.Duration // the ordering time at which the index was reached
}

// observe records the index that the cluster has reached.
func (t *timeline) observe(index uint64, now time.Time) {
	next := mark{index: index, at: now}
	if len(t.marks) > 0 {
		last := t.marks[len(t.marks)-1]
		if index <= last.index { // the index can drop while members restart
			return
		}
		next.ordering = last.ordering + min(now.Sub(last.at), t.timeout/2)
	}
	t.marks = append(t.marks, next)
	for len(t.marks) > 1 && next.ordering-t.marks[1].ordering >= t.timeout {
		t.marks = slices.Delete(t.marks, 0, 1)
	}
}

// lag returns how long ago the cluster passed an index, in ordering time and in clock time.
func (t *timeline) lag(index uint64, now time.Time) (ordering, elapsed time.Duration) {
	first := sort.Search(len(t.marks), func(i int) bool { return t.marks[i].index > index })
	if first == len(t.marks) {
		return 0, 0
	}
	return t.marks[len(t.marks)-1].ordering - t.marks[first].ordering, now.Sub(t.marks[first].at)
}

// An unresponsive member counts as responsive again when its lag falls below the timeout divided by
// one of these numbers. If the limit were the full timeout, a member near that limit would
// disconnect and admit its clients over and over. A node applies the stricter ownRecovery to
// itself, so that its peers consider it responsive before it admits clients.
const (
	peerRecovery = 2
	ownRecovery  = 4
)

// unresponsive reports whether a member at that index is unresponsive. The parameter was holds the
// result of the previous check.
func (t *timeline) unresponsive(index uint64, was bool, recovery time.Duration) bool {
	lag, _ := t.lag(index, time.Time{})
	return lag >= t.timeout || was && lag >= t.timeout/recovery
}
