package broker

import (
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// A client may subscribe and then publish, without waiting for SUBACK, and expects its own message.
// So a message does not bypass the stream while such a request is being ordered.

// requestPatience is the longest that a message waits for its client's requests.
const requestPatience = time.Second

// delayBypass makes the client's next unordered message wait for the request, if that has a filter for
// unordered topics. The reader calls it.
func (r *request) delayBypass(filter func(index int) string) {
	list := r.client.broker.unordered.list()
	if list.Empty() {
		return
	}

	overlaps := func(index int) bool {
		_, plain, _ := topic.Parse(filter(index))
		return list.Overlaps(plain)
	}
	r.delaysBypass = slices.ContainsFunc(r.ordered, overlaps) || slices.ContainsFunc(r.local, overlaps)
	if r.delaysBypass {
		u := r.client.useUnordered()
		u.requests.Add(1)
		u.outgoing.afterRequest = true
	}
}

// allowBypass undoes delayBypass when the request has taken effect.
func (r *request) allowBypass() {
	if r.delaysBypass {
		r.client.useUnordered().requests.Add(-1)
		r.client.publisher.caughtUp.Raise()
	}
}

// awaitRequests waits until the client's requests have taken effect, unless there is no quorum.
func (u *unorderedClient) awaitRequests() {
	c := u.client
	deadline := time.Now().Add(requestPatience)
	for u.requests.Load() > 0 && !c.broker.config.State.Stalled() {
		left := time.Until(deadline)
		if left <= 0 || !c.publisher.caughtUp.Signal().Wait(c.ctx, left) {
			return
		}
	}
}
