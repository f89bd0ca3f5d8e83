package client

import (
	"errors"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// ordering is an in-process connection that reports the result of each PUBLISH, in the order in which they were written.
type ordering interface {
	OnOrdered(func(code mqtt.ReasonCode, index uint64, number uint32, at time.Time))
}

// errNoRecipient is returned, together with a position, for a direct message whose recipient does not exist.
var errNoRecipient = errors.New("the recipient is not connected and has no session")

// orders holds the callbacks of the publishes on such a connection that have no result yet.
type orders struct {
	concluded func() // called for each result

	mu    sync.Mutex
	queue []func(Place, error) // guarded by mu
	done  int                  // how many at the front of queue have their result; guarded by mu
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

// next passes a result to the oldest publish.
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

// Abandon ends the publishes that have no result yet with ErrClosed. Call it after the connection has ended.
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
