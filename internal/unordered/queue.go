package unordered

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// A link's queue holds this much at most.
	maxWait       = time.Second
	maxQueueBytes = 8 << 20

	// maxBatch leaves room in a frame for its header, and for the batches before the last one.
	maxBatch = MaxFrame - 2*maxSend

	// turnBytes is what a source may send in each turn. It saves up for a larger batch.
	turnBytes = 2 << 10

	// A queue drains if its link has taken from it within drainTime.
	drainTime = 250 * time.Millisecond
)

// fullness says whether a queue would gain if its publishers were slower.
type fullness int

const (
	short   fullness = iota // or it does not drain
	long                    // it holds several sends
	crowded                 // it is half full, and the source has its share of that
)

// queue holds the batches that wait for a link. Sources take turns, so a light one does not wait
// behind a flood, and only heavy ones reach the limits.
type queue struct {
	mesh   *Mesh
	memory atomic.Int64 // bytes

	mu       sync.Mutex
	closed   bool
	bytes    int // the batches' sizes
	flows    map[*source]*flow
	turns    container.FIFO[*flow] // all flows; some have lost their last batch
	heaviest container.Heap[*flow] // the flows with batches
	moved    time.Duration         // when the link last took batches, or had none to take
	idle     bool                  // the link has found the queue empty
	room     chan struct{}         // closed when paused publishers may go on; nil if there are none
}

// flow holds one source's batches in a queue.
type flow struct {
	source      *source
	first, last *batch
	bytes       int
	credit      int // bytes that it may send
	slot        int // in queue.heaviest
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

	for q.bytes > maxQueueBytes {
		q.drop(q.pop(q.heaviest[0]))
	}

	switch {
	case q.bytes < 2*maxSend || now-q.moved > drainTime:
		return short
	case q.exceeds(2) && 2*f.bytes >= q.bytes/len(q.heaviest):
		return crowded
	}
	return long
}

// exceeds reports whether the given part of a limit is used, such as 2 for a half.
func (q *queue) exceeds(part int) bool {
	allQueues := q.mesh.queued.Load() > q.mesh.maxQueued.Load()/int64(part)
	return q.bytes > maxQueueBytes/part || allQueues && q.bytes > maxSend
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
	q.memory.Add(memory)
	q.mesh.queued.Add(memory)
}

// pop removes a flow's oldest batch.
func (q *queue) pop(f *flow) *batch {
	b := f.first
	f.first = b.next
	q.resize(f, -b.size(), -b.memory())
	return b
}

func (q *queue) drop(b *batch) {
	q.mesh.counters.dropped.Add(b.count)
	b.release()
}

// take appends batches to dst until they have the given bytes, or the queue is empty.
func (q *queue) take(dst []*batch, room int, now time.Duration) []*batch {
	q.mu.Lock()
	defer q.mu.Unlock()

	for room > 0 && q.turns.Len() > 0 {
		f := q.beginTurn(now)
		if f.first != nil && f.credit < f.first.size() {
			f.credit += turnBytes
		}
		for room > 0 && f.first != nil && f.credit >= f.first.size() {
			b := q.pop(f)
			f.credit -= b.size()
			room -= b.size()
			dst = append(dst, b)
		}
		q.endTurn(f)
	}

	q.moved = now
	q.idle = len(dst) == 0
	q.offerRoom()
	return dst
}

// beginTurn returns the next flow, without the batches that have waited too long.
func (q *queue) beginTurn(now time.Duration) *flow {
	f := *q.turns.First()
	q.turns.Pop()
	for f.first != nil && (q.closed || now-f.first.queued > maxWait) {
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
	for range q.turns.Len() {
		q.endTurn(q.beginTurn(now))
	}
	q.offerRoom()
}

// close drops all batches, now and later.
func (q *queue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.expire(0)
}

// shed drops the oldest batch of the heaviest source.
func (q *queue) shed() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.heaviest) > 0 {
		q.drop(q.pop(q.heaviest[0]))
	}
}

// trimQueues drops batches from the longest queues, until all fit their memory.
func (m *Mesh) trimQueues() {
	m.mu.Lock()
	defer m.mu.Unlock()

	for m.queued.Load() > m.maxQueued.Load() && len(m.links) > 0 {
		// Take any queue that is not below the mean, since finding the longest means looking at all.
		mean := m.queued.Load() / int64(len(m.links))
		for _, l := range m.links {
			if l.queue.memory.Load() >= mean {
				l.queue.shed()
				break
			}
		}
	}
}

func (q *queue) hasRoom() bool { return !q.exceeds(3) }

func (q *queue) offerRoom() {
	if q.room != nil && q.hasRoom() {
		close(q.room)
		q.room = nil
	}
}

// awaitRoom waits until the queue is no longer crowded, for at most the given time.
func (q *queue) awaitRoom(ctx context.Context, limit time.Duration) {
	q.mu.Lock()
	if q.room == nil {
		q.room = make(chan struct{})
	}
	room := q.room
	q.offerRoom()
	q.mu.Unlock()

	pace.Signal(room).Wait(ctx, min(limit, drainTime))
}
