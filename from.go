package foxmq

import (
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/client"
)

// From begins the subscription in the past: it gets every matching message from this index on, in order, and then the new ones.
// Index 0 is the oldest that is kept. The node must keep its stream (Options.KeepStream). Retained messages are not sent beforehand.
//
// After a lost connection the subscription goes on where it had read to, however old its last message is. If the stream is no longer
// kept from there on, it fails or ends with a *GapError. A Durable subscription that exists goes on where it was.
func From(index uint64) SubscribeOption {
	return func(o *subscribeOptions) { o.from = client.Place{Index: index}.String() }
}

// After is like From, and begins behind the message at a place, such as the last one that the program has dealt with. The zero Place
// is before the oldest that is kept.
func After(p Place) SubscribeOption {
	p.Number++
	return func(o *subscribeOptions) { o.from = client.Place(p).String() }
}

// FromTime is like From, and begins with the first message that was ordered at this time or later.
func FromTime(t time.Time) SubscribeOption {
	return func(o *subscribeOptions) { o.from = t.UTC().Format(time.RFC3339Nano) }
}

// GapError says that a subscription needs messages that are not kept. Find it with errors.As.
type GapError struct {
	First uint64 // the first index after the gap
}

// Error implements error.
func (e *GapError) Error() string {
	return fmt.Sprintf("foxmq: messages are not kept; the history goes on at index %d", e.First)
}
