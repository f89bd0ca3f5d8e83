package bridge

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Sizes in bytes. A window may exceed its bound by the records of one history read, and a batch by
// one record.
const (
	windowBytes    = 16 << 20
	batchBytes     = 4 << 20
	recordOverhead = 256
)

// window holds the records that were read from the history but are not finished (delivered, refused
// or skipped), and picks the next batch. Records with one key (topic or client) go out in order. A
// failing key's records wait in a lane, so others go on. It is goroutine-safe.
type window struct {
	retry         pace.Backoff
	byTarget      bool // order records by Record.Target instead of Record.Key
	perKey        int  // see connector.Traits.Window
	filled, freed pace.Signal

	// When a suspect last turned out to be good. Only the goroutine that sends uses it.
	acquitted time.Time

	mu     sync.Mutex
	next   uint64                            // the first index that has not been read
	floor  connector.RecordID                // records before it are skipped
	fresh  container.FIFO[*connector.Record] // read, and in no lane or batch yet
	lanes  map[string]*lane                  // by key; a lane's records are older than those of its key in fresh
	flight []*connector.Record               // the batch that is being sent

	// Indexes before next that no member has; the position stops at each until it is skipped.
	gaps []history.Range

	rewound windowRewind // see rewind_window.go

	count    int // records in fresh, lanes and flight
	bytes    int
	finished uint64
	beyond   recordCounter // counts the records at index w.next and later, which are not in the window yet
}

// lane is the queue of one key: a record that has failed or must wait, and the later ones.
type lane struct {
	records []*connector.Record
	backoff pace.Backoff
	due     time.Time

	suspicion suspicion // only the goroutine that sends uses it
}

func newWindow(position uint64, retry pace.Backoff, byTarget bool) *window {
	return &window{
		retry:    retry,
		byTarget: byTarget,
		filled:   pace.NewSignal(),
		freed:    pace.NewSignal(),
		next:     position,
		lanes:    map[string]*lane{},
	}
}

func sizeOf(r *connector.Record) int {
	return recordOverhead + len(r.Topic) + len(r.Target) + len(r.ClientID) +
		len(r.Username) + len(r.Properties) + len(r.Payload)
}

func before(a, b connector.RecordID) bool {
	return a.Index < b.Index || a.Index == b.Index && a.Number < b.Number
}

func inStreamOrder(a, b *connector.Record) int {
	return cmp.Or(cmp.Compare(a.ID.Index, b.ID.Index), cmp.Compare(a.ID.Number, b.ID.Number))
}

func (w *window) key(r *connector.Record) string {
	if w.byTarget {
		return r.Target
	}
	return r.Key
}

// unread returns the index to read next, and whether the window is full.
func (w *window) unread() (from uint64, full bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.next, w.bytes >= windowBytes
}

// stalled reports whether the window is full of records that wait in lanes. A bridge that is
// catching up is not stalled: its window is full of records that have not been tried yet.
func (w *window) stalled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.bytes >= windowBytes && w.fresh.Len() == 0
}

// add appends the records of the stream indexes that begin at from and end before next.
func (w *window) add(from uint64, records []*connector.Record, next uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if from > w.next { // a rewind has begun since they were read
		return
	}

	for _, r := range records {
		if !before(r.ID, w.floor) {
			w.beyond.remove(r.ID.Index)
			w.fresh.Push(r)
			w.count, w.bytes = w.count+1, w.bytes+sizeOf(r)
		}
	}
	w.next = max(w.next, next)
	w.beyond.trim(w.next)
	if len(records) > 0 {
		w.filled.Raise()
	}
}

// passGap makes reading continue at the index to, if it has stopped at from.
func (w *window) passGap(from, to uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.next == from && to > from {
		w.next, w.gaps = to, append(w.gaps, history.Range{First: from, Last: to - 1})
	}
}

// firstGap returns the oldest gap that reading has passed, if it begins at or before the index.
// Otherwise it returns zero.
func (w *window) firstGap(index uint64) history.Range {
	w.mu.Lock()
	defer w.mu.Unlock()
	return container.Find(w.gaps, func(g history.Range) bool { return g.First <= index })
}

// take returns the next batch of at most size records, without those suspected of breaking the
// connection (suspect.go). Unless the batch is empty, complete must be called before the next take.
func (w *window) take(now time.Time, size int) []*connector.Record {
	return w.takeKeys(now, size, func(string) bool { return true })
}

// takeKeys is like take, but uses only the keys for which wanted returns true. The records of other
// keys wait in their lanes.
func (w *window) takeKeys(now time.Time, size int, wanted func(key string) bool) []*connector.Record {
	w.mu.Lock()
	defer w.mu.Unlock()
	bytes := 0
	fits := func() bool { return len(w.flight) < size && bytes < batchBytes }
	board := func(r *connector.Record) { w.flight, bytes = append(w.flight, r), bytes+sizeOf(r) }

	unanswered := map[string]int{} // by key: the batch's records that count against w.perKey
	admit := func(key string, r *connector.Record) bool {
		if !wanted(key) || w.perKey > 0 && unanswered[key] == w.perKey {
			return false
		}
		if w.perKey > 0 && r.QoS > 0 {
			unanswered[key]++
		}
		return true
	}

	for key, l := range w.lanes {
		for n := w.quota(l, now); n > 0 && len(l.records) > 0 && fits() && admit(key, l.records[0]); n-- {
			bytes += w.boardFirst(l)
		}
		if len(l.records) == 0 && l.due.IsZero() {
			delete(w.lanes, key)
		}
		if !fits() {
			break
		}
	}
	for ; w.fresh.Len() > 0 && fits(); w.fresh.Pop() {
		r := *w.fresh.First()
		if key := w.key(r); w.lanes[key] != nil || !admit(key, r) {
			l := w.laneOf(r)
			l.records = append(l.records, r)
		} else {
			board(r)
		}
	}

	// With perKey, records wait in lanes even if nothing fails. They should not be shuffled for that.
	if w.perKey > 0 {
		slices.SortFunc(w.flight, inStreamOrder)
	}
	return w.flight
}

// quota returns how many records of a lane may go into the next batch. A failing key gets few, so
// that it does not crowd out the others.
func (w *window) quota(l *lane, now time.Time) int {
	switch {
	case now.Before(l.due) || l.suspected() && !l.suspicion.denied:
		return 0
	case l.due.IsZero():
		return len(l.records)
	}
	return 1
}

// complete applies the outcomes of the batch in flight. A nil outcome finishes its record.
// connector.ErrUnsent puts the record back, and any other error puts it back and delays its key.
func (w *window) complete(now time.Time, outcomes []error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	returned := map[*lane][]*connector.Record{}
	for i, r := range w.flight {
		l := w.lanes[w.key(r)]
		if outcomes[i] == nil || before(r.ID, w.floor) {
			w.finish(r)
			if l != nil && l.suspicion.record == r && l.suspicion.isolated && !l.suspicion.guilty {
				w.acquitted = now
			}
			if l != nil && returned[l] == nil {
				l.release()
			}
			continue
		}
		l = w.laneOf(r)
		if !errors.Is(outcomes[i], connector.ErrUnsent) && !l.due.After(now) {
			l.due = now.Add(l.backoff.Next())
		}
		returned[l] = append(returned[l], r)
	}
	for l, records := range returned {
		l.records = slices.Concat(records, l.records)
	}
	w.flight = nil
	w.freed.Raise()
}

// laneOf returns the lane of a record's key, which it creates if necessary. The caller holds mu.
func (w *window) laneOf(r *connector.Record) *lane {
	if w.lanes[w.key(r)] == nil {
		w.lanes[w.key(r)] = &lane{backoff: w.retry}
	}
	return w.lanes[w.key(r)]
}

// release ends the delay of a lane whose first record is gone.
func (l *lane) release() {
	l.due = time.Time{}
	l.backoff.Reset()
}

func (w *window) finish(r *connector.Record) {
	w.count--
	w.bytes -= sizeOf(r)
	w.finished++
}

// skip forgets the records before a position.
func (w *window) skip(to connector.RecordID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.skipLocked(to)
}

func (w *window) skipLocked(to connector.RecordID) {
	if !before(w.floor, to) {
		return
	}
	w.floor, w.next = to, max(w.next, to.Index)
	w.gaps = slices.DeleteFunc(w.gaps, func(g history.Range) bool { return g.Last < to.Index })
	w.beyond.trim(w.next)
	w.dropWhile(func(r *connector.Record) bool { return before(r.ID, to) })
}

// dropWhile finishes the first records of each queue for which a condition holds. The caller holds mu.
func (w *window) dropWhile(holds func(*connector.Record) bool) {
	for ; w.fresh.Len() > 0 && holds(*w.fresh.First()); w.fresh.Pop() {
		w.finish(*w.fresh.First())
	}
	for _, l := range w.lanes {
		for len(l.records) > 0 && holds(l.records[0]) {
			w.finish(l.records[0])
			l.records[0], l.records = nil, l.records[1:]
			l.release()
		}
	}
	w.freed.Raise()
}

// oldest returns the first record that is not finished, or nil. The caller holds mu.
func (w *window) oldest() (first *connector.Record) {
	consider := func(records ...*connector.Record) {
		for _, r := range records {
			if first == nil || r.ID.Index < first.ID.Index {
				first = r
			}
		}
	}
	consider(w.flight...)
	for _, l := range w.lanes {
		consider(l.records[:min(1, len(l.records))]...)
	}
	if w.fresh.Len() > 0 {
		consider(*w.fresh.First())
	}
	return first
}

// progress returns the first index that is not finished, and the number of finished records.
func (w *window) progress() (position, finished uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.position(), w.finished
}

// position returns the first index that is not finished. The caller holds mu.
func (w *window) position() uint64 {
	position := w.next
	if len(w.gaps) > 0 {
		position = w.gaps[0].First
	}
	if r := w.oldest(); r != nil {
		position = min(position, r.ID.Index)
	}
	return position
}

// delayed reports whether some key waits because it has failed.
func (w *window) delayed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.anyLane(func(l *lane) bool { return !l.due.IsZero() })
}

// anyLane reports whether a condition holds for some lane. The caller holds mu.
func (w *window) anyLane(holds func(*lane) bool) bool {
	for _, l := range w.lanes {
		if holds(l) {
			return true
		}
	}
	return false
}

// bucketSpan is how many stream indexes share a recordCounter bucket. After a skip, the reported
// lag may be too high by up to one bucket.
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

// add counts a record. The index must not be lower than that of the previous call.
func (c *recordCounter) add(index uint64) {
	if n := c.buckets.Len(); n == 0 || index >= c.buckets.At(n-1).first+bucketSpan {
		c.buckets.Push(bucket{first: index})
	}
	b := c.buckets.At(c.buckets.Len() - 1)
	b.last = index
	b.count++
	c.total++
}

// remove takes the oldest record, whose stream index is given, out of the count. It does nothing if
// that record was never counted.
func (c *recordCounter) remove(index uint64) {
	c.trim(index)
	if c.buckets.Len() > 0 && c.buckets.First().first <= index {
		c.buckets.First().count--
		c.total--
	}
}

// trim forgets the buckets before an index.
func (c *recordCounter) trim(index uint64) {
	for ; c.buckets.Len() > 0 && c.buckets.First().last < index; c.buckets.Pop() {
		c.total -= c.buckets.First().count
	}
}

// uncounted returns the stream index at which counting continues, and whether the window is so full
// that records may not fit into it.
func (w *window) uncounted() (from uint64, behind bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(w.next, w.beyond.next), w.bytes >= windowBytes/2
}

// countBeyond counts records that do not fit into the window, given by their stream indexes.
// Counting continues at the index next.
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
