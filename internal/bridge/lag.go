package bridge

import (
	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/util/container"
)

// bucketSpan is how many indexes share a bucket. After a skip, the lag may be too high by the records of one bucket.
const bucketSpan = 1024

// recordCounter counts records by their indexes, without keeping them.
type recordCounter struct {
	next    uint64 // the first index that has not been counted
	buckets container.FIFO[bucket]
	total   int
}

type bucket struct {
	first, last uint64
	count       int
}

// add counts a record. Indexes do not decrease.
func (t *recordCounter) add(index uint64) {
	if n := t.buckets.Len(); n == 0 || index >= t.buckets.At(n-1).first+bucketSpan {
		t.buckets.Push(bucket{first: index})
	}
	b := t.buckets.At(t.buckets.Len() - 1)
	b.last, b.count, t.total = index, b.count+1, t.total+1
}

// remove takes the first record out, if it was counted.
func (t *recordCounter) remove(index uint64) {
	if t.trim(index); t.buckets.Len() > 0 && t.buckets.First().first <= index {
		t.buckets.First().count--
		t.total--
	}
}

// trim forgets the buckets before an index.
func (t *recordCounter) trim(index uint64) {
	for ; t.buckets.Len() > 0 && t.buckets.First().last < index; t.buckets.Pop() {
		t.total -= t.buckets.First().count
	}
}

// uncounted returns the index to count next, and whether there may be records beyond the window.
func (w *window) uncounted() (from uint64, behind bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(w.next, w.beyond.next), w.bytes >= windowBytes/2
}

// countBeyond counts records that do not fit into the window. The indexes are those of all records before next.
func (w *window) countBeyond(indexes []uint64, next uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, index := range indexes {
		if index >= w.next {
			w.beyond.add(index)
		}
	}
	w.beyond.next = next
}

// lag returns how many records are not finished, and the oldest one or nil.
func (w *window) lag() (records int, oldest *connector.Record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count + w.beyond.total, w.oldest()
}
