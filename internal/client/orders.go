package client

import (
	"errors"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// ordering is a connection that tells what becomes of each PUBLISH, in the order in which they were written.
type ordering interface {
	OnOrdered(func(code mqtt.ReasonCode, index uint64, number uint32, at time.Time))
}

// errNoRecipient comes with the place of a direct message whose client does not exist.
var errNoRecipient = errors.New("the recipient is not connected and has no session")

// orders are the publishes on such a connection that nothing was told of.
type orders struct {
	concluded func() // is called for each

	mu    sync.Mutex
	queue []func(Place, error) // the first are done with; guarded by mu
	done  int                  // how many; guarded by mu
}

func (o *orders) push(done func(Place, error)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.done > 1024 && o.done > len(o.queue)/2 {
		n := copy(o.queue, o.queue[o.done:])
		clear(o.queue[n:])
		o.queue, o.done = o.queue[:n], 0
	}
	o.queue = append(o.queue, done)
}

// next is told what became of the oldest one.
func (o *orders) next(code mqtt.ReasonCode, index uint64, number uint32, at time.Time) {
	o.mu.Lock()
	if o.done == len(o.queue) {
		o.mu.Unlock()
		return // it was abandoned
	}
	done := o.queue[o.done]
	o.queue[o.done] = nil
	o.done++
	o.mu.Unlock()
	o.concluded()
	switch {
	case done == nil:
	case code.Failed():
		done(Place{}, &RefusedError{Packet: mqtt.TypePublish, Code: code})
	case code == mqtt.NoMatchingSubscribers:
		done(Place{Index: index, Number: number, Time: at}, errNoRecipient)
	default:
		done(Place{Index: index, Number: number, Time: at}, nil)
	}
}

// Abandon gives up the publishes of which the server has told nothing yet: they end with ErrClosed. It is called when the
// connection is over.
func (c *Client) Abandon() {
	if c.orders == nil {
		return
	}
	o := c.orders
	o.mu.Lock()
	left := o.queue[o.done:]
	o.queue, o.done = nil, 0
	o.mu.Unlock()
	for _, done := range left {
		if done != nil {
			done(Place{}, ErrClosed)
		}
	}
}
