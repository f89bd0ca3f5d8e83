package client

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A worker that is told to stop finishes its job, and its server may fail meanwhile. The cluster
// then keeps the job for it. So the worker stays subscribed, also on later connections, until the
// cluster has the job's acknowledgement. But a program that is stopped during an outage expects to
// end, so it does not wait for a server to come back.

const (
	keepJobsProperty = "foxmq-keep-jobs"

	// keptJobsLevel is the machine level from which the cluster keeps jobs.
	keptJobsLevel = 9
	// stoppingLevel is the machine level from which a worker can ask for only its kept jobs.
	stoppingLevel = 10
)

// StopTakingJobs asks for no jobs but those that are kept for this Subscriber. It needs
// Feed.KeepJobs. Below stoppingLevel the subscription stays as it is, since UNSUBSCRIBE would keep
// nothing, and a worker whose Feed.Window is full gets no new job anyway.
func (s *Subscriber) StopTakingJobs() {
	if !s.feed.KeepJobs {
		return
	}
	s.beginStop()

	s.subscribing.Lock()
	defer s.subscribing.Unlock()
	if c := s.joined.Load(); c != nil && c.level() >= stoppingLevel {
		_ = s.sendSubscribe(context.Background(), c) // after a failure it is an ordinary worker, or reconnects
	}
}

func (s *Subscriber) beginStop() {
	s.stopping.Store(true)
	if c := s.joined.Load(); c != nil && c.Err() == nil {
		s.wasOnline.Store(true)
	}
}

func (s *Subscriber) noteJoined(c *Client) {
	s.failures.Store(0)
	s.joined.Store(c)
	if s.stopping.Load() {
		s.wasOnline.Store(true)
	}
	s.attempted.Raise()
}

func (s *Subscriber) noteFailure() {
	s.failures.Add(1)
	s.attempted.Raise()
}

// isStoppedInOutage reports whether the Subscriber has had no connection since it was told to stop,
// and has tried each server in vain.
func (s *Subscriber) isStoppedInOutage() bool {
	servers := 1
	if s.config.Servers != nil {
		servers = len(s.config.Servers())
	}

	attempts := int(s.failures.Load()) - 1 // the first failure was the end of the connection
	return !s.wasOnline.Load() && attempts >= servers
}

// askToKeepJobs adds Feed.KeepJobs to a SUBSCRIBE.
func (s *Subscriber) askToKeepJobs(c *Client, p *mqtt.Subscribe) {
	if !s.stopping.Load() || c.level() < stoppingLevel {
		p.UserProperties = p.UserProperties.Add(keepJobsProperty, "1")
		return
	}

	// With the name alone, the request cannot create a queue that was removed.
	for i := range p.Subscriptions {
		f := &p.Subscriptions[i]
		if name, _, ok := topic.ParseQueue(f.Filter); ok {
			f.Filter = topic.QueuePrefix + name
		}
	}
	p.UserProperties = p.UserProperties.Add(keepJobsProperty, "only")
}

// AwaitKeptJobs is called before Close by a worker whose last acknowledgement, at the given time,
// may have been lost. It returns when Next has that job again, or the cluster does not keep it. It
// also returns if the worker was stopped in an outage.
func (s *Subscriber) AwaitKeptJobs(acknowledged time.Time) {
	if !s.feed.KeepJobs {
		return
	}
	s.beginStop()

	ctx, cancel := context.WithDeadline(context.Background(), acknowledged.Add(moveTime))
	defer cancel()

	for ctx.Err() == nil && !pace.Closed(s.over) && !s.isStoppedInOutage() {
		// After SUBACK, kept jobs come before the answer to the next ordered request.
		c := s.joined.Load()
		if c == nil || c.level() < keptJobsLevel || c.Unsubscribe(ctx, probeFilter) == nil {
			return
		}

		select {
		case <-s.attempted:
		case <-s.over:
		case <-ctx.Done():
		}
	}
}
