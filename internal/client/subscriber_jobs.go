package client

import (
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// takesJobs reports whether the feed has a work queue among its filters.
func (f *Feed) takesJobs() bool {
	return slices.ContainsFunc(f.Filters, func(s mqtt.Subscription) bool {
		return topic.IsQueue(s.Filter) && !s.NoLocal
	})
}

// leaveQueues prepares the DISCONNECT of a worker. The end of a connection counts as a failure of
// its oldest job, unless the worker says that it has started none of the jobs that it still has.
func (s *Subscriber) leaveQueues(c *Client) {
	if !s.feed.takesJobs() {
		return
	}
	c.lingers.Store(true)

	s.mu.Lock()
	defer s.mu.Unlock()
	goodbye := &c.options.Goodbye
	if s.started == 0 && goodbye.UserProperties.Get("foxmq-unstarted") == "" {
		goodbye.UserProperties = slices.Clip(goodbye.UserProperties).Add("foxmq-unstarted", "1")
	}
}

// Skip says that the caller has done nothing with the message, and will not acknowledge it. If it
// is a job, closing the Subscriber then does not count as its failure.
func (r *Received) Skip() {
	r.subscriber.mu.Lock()
	defer r.subscriber.mu.Unlock()
	r.setStarted(false)
}

// setStarted records whether the caller of Next works on the message. The caller holds
// subscriber.mu.
func (r *Received) setStarted(started bool) {
	switch {
	case started && !r.started:
		r.subscriber.started++
	case !started && r.started:
		r.subscriber.started--
	}
	r.started = started
}
