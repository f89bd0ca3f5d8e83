package unordered

import (
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// A link's queue holds this much at most. While the link is fast, the bytes are for each source.
	maxWait       = time.Second
	maxQueueBytes = 8 << 20

	// maxBatch leaves room in a frame for its header, and for the batches before the last one.
	maxBatch = MaxFrame - 2*maxSend

	// turnBytes is what a source may send in each turn. It saves up for a larger batch.
	turnBytes = 2 << 10
)

// fullness says whether a queue would gain if its publishers were slower.
type fullness int

const (
	short   fullness = iota // or its link is slow
	long                    // it holds several sends
	crowded                 // the source should pause
)

// queue holds the batches that wait for a link. Sources take turns, so a light one does not wait
// behind a flood, and only heavy ones reach the limits.
type queue struct {
	mesh *Mesh
	node int // at the other end

	mu       sync.Mutex
	closed   bool
	bytes    int   // the batches' sizes
	memory   int64 // their memory, in bytes
	flows    map[*source]*flow
	turns    container.FIFO[*flow] // all flows; some have lost their last batch
	heaviest container.Heap[*flow] // the flows with batches
	pauses
}

// flow holds one source's batches in a queue.
type flow struct {
	source      *source
	first, last *batch
	bytes       int
	credit      int  // bytes that it may send
	slot        int  // in queue.heaviest
	paused      bool // its publisher waits for source.room
}

// Before implements container.Item.
func (f *flow) Before(other *flow) bool { return f.bytes > other.bytes }

// Moved implements container.Item.
func (f *flow) Moved(slot int) { f.slot = slot }

var flowPool = sync.Pool{New: func() any { return &flow{} }}

// push takes over a batch.
func (q *queue) push(b *batch, now time.Duration) fullness {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || !b.isFrame() && b.size() > maxBatch {
		q.drop(b)
		return short
	}

	q.charge(now)
	if q.idle {
		q.idle = false
		q.moved = now
	}

	f := q.flowOf(b.source)
	b.queued = now
	if f.first == nil {
		f.first = b
	} else {
		f.last.next = b
	}
	f.last = b
	q.resize(f, b.size(), b.memory())

	// Many publishers may each add a batch before they pause.
	fast := q.longestPause() > 0
	for !fast && q.bytes > maxQueueBytes || f.bytes > maxQueueBytes {
		q.drop(q.pop(q.heaviest[0]))
	}

	switch {
	case fast && q.isCrowdedBy(f):
		return crowded
	case fast && !q.strict && q.bytes >= 2*maxSend:
		return long
	}
	return short
}

func (q *queue) flowOf(from *source) *flow {
	f := q.flows[from]
	if f == nil {
		f, _ = flowPool.Get().(*flow)
		f.source = from
		q.flows[from] = f
		q.turns.Push(f)
	}
	return f
}

func (q *queue) resize(f *flow, bytes int, memory int64) {
	if f.bytes > 0 {
		q.heaviest.Remove(f.slot)
	}
	f.bytes += bytes
	if f.bytes > 0 {
		q.heaviest.Push(f)
	}

	q.bytes += bytes
	q.memory += memory
	q.mesh.queued.Add(memory)
}

// pop removes a flow's oldest batch.
func (q *queue) pop(f *flow) *batch {
	b := f.first
	f.first = b.next
	q.resize(f, -b.size(), -b.memory())
	q.offerRoom(f)
	return b
}

func (q *queue) drop(b *batch) {
	q.mesh.counters.dropped.Add(b.count)
	q.mesh.counters.lastDrop.Store(&drop{b.source, q.node})
	b.release()
}

// take appends batches to dst until they have the given bytes, or the queue is empty. See pauses for strict.
func (q *queue) take(dst []*batch, room int, strict bool, now time.Duration) []*batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.charge(now)
	q.strict = strict

	for room > 0 && q.turns.Len() > 0 {
		f := q.beginTurn(now)
		if f.first != nil && f.credit < f.first.size() {
			f.credit += turnBytes
		}
		for room > 0 && f.first != nil && f.credit >= f.first.size() {
			b := q.pop(f)
			f.credit -= b.size()
			room -= b.size()
			q.earn(b)
			dst = append(dst, b)
		}
		q.endTurn(f)
	}

	q.moved = now
	q.idle = len(dst) == 0
	return dst
}

// beginTurn returns the next flow, without the batches that have waited too long.
func (q *queue) beginTurn(now time.Duration) *flow {
	f := *q.turns.First()
	q.turns.Pop()
	for f.first != nil && (q.closed || now-max(f.first.queued, q.heldBack) > maxWait) {
		q.drop(q.pop(f))
	}
	return f
}

func (q *queue) endTurn(f *flow) {
	if f.first != nil {
		q.turns.Push(f)
		return
	}

	delete(q.flows, f.source)
	*f = flow{}
	flowPool.Put(f)
}

// expire drops the batches that have waited too long.
func (q *queue) expire(now time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.charge(now)
	for range q.turns.Len() {
		q.endTurn(q.beginTurn(now))
	}
}

// close drops all batches, now and later.
func (q *queue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.expire(0)
}

// shed frees some of the queue's memory, with the oldest batches of the heaviest sources. It frees more
// than is needed, since finding the queue means looking at all.
func (q *queue) shed() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for kept := q.memory * 7 / 8; q.memory > kept; {
		q.drop(q.pop(q.heaviest[0]))
	}
}

// burden ranks the queues when memory is short. That of a slow link would drop its batches anyway.
func (q *queue) burden(now time.Duration) int64 {
	const slowFactor = 16

	q.mu.Lock()
	defer q.mu.Unlock()
	q.charge(now)
	if q.longestPause() <= 0 {
		return slowFactor * q.memory
	}
	return q.memory
}

// trimQueues drops batches until all queues fit their memory.
func (m *Mesh) trimQueues(now time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for m.queued.Load() > m.maxQueued.Load() && len(m.links) > 0 {
		var worst *queue
		var highest int64
		for _, l := range m.links {
			if burden := l.queue.burden(now); burden >= highest {
				worst, highest = &l.queue, burden
			}
		}
		worst.shed()
	}
}
