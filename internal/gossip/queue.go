package gossip

import (
	"sync"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// queue holds the messages to be sent to one peer on one connection.
type queue struct {
	maxMessages, maxBytes int

	ready pace.Signal // raised when there may be messages
	// direct, if not nil, writes a message without waiting, or returns false. That saves waking the sending goroutine.
	direct func(*outgoing) bool

	mu    sync.Mutex
	items container.FIFO[*outgoing] // guarded by mu
	bytes int                       // of the items; guarded by mu
	taken bool                      // the sender is writing what it took last; guarded by mu
}

func newQueue(maxMessages, maxBytes int) *queue {
	return &queue{maxMessages: maxMessages, maxBytes: maxBytes, ready: pace.NewSignal()}
}

// push appends a message. If the queue is full, it drops all messages, the new one included, and returns their number. Keeping some
// would not help: a peer that lacks one event cannot use those that build on it.
func (q *queue) push(o *outgoing) (dropped int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.direct != nil && !q.taken && q.items.Len() == 0 && q.direct(o) {
		return 0
	}
	if waiting := q.items.Len(); waiting == q.maxMessages || q.bytes+o.size > q.maxBytes {
		q.items, q.bytes = container.FIFO[*outgoing]{}, 0
		return waiting + 1
	}
	q.items.Push(o)
	q.bytes += o.size
	q.ready.Raise()
	return 0
}

// take moves messages from the front of the queue to dst: the first, and more while their total size is at most limit.
// If some are left, ready is signalled again. The caller goes on until it gets none.
func (q *queue) take(dst []*outgoing, limit int) []*outgoing {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.taken = q.items.Len() > 0
	for total := 0; q.items.Len() > 0; {
		o := *q.items.First()
		if total += o.size; total > limit && len(dst) > 0 {
			q.ready.Raise()
			return dst
		}
		dst = append(dst, o)
		q.items.Pop()
		q.bytes -= o.size
	}
	return dst
}
