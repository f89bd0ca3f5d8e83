package broker

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// maxThrottled is how long a client may continuously exceed its publish rate before it
// is disconnected.
const maxThrottled = time.Minute

// errTooFast disconnects a client that does not slow down.
var errTooFast = cause.TooFast.Wrap(errors.New("the client publishes too fast"))

// slowdown is the state of a client whose publishes wait for a rate limit, or wait long for the stream
// (publish_pause.go). Only the reader uses the fields above mu.
type slowdown struct {
	client *client
	since  int64 // since when the client has continuously exceeded its rate; 0 if it is within its rate
	ahead  lookahead

	failed   error       // ends the connection after the accepted packets
	stopWait func() bool // ends the wait for a close that accept has begun

	mu       sync.Mutex
	accepted int         // packets, from the current one on; only the reader changes it, under mu
	hurried  bool        // the accepted publishes no longer wait for the rate; guarded by mu
	leave    func()      // sends the client away after the accepted packets; guarded by mu
	wake     pace.Signal // ends a pause when hurried is set
}

// beginSlowdown marks the client as slowed, until a packet is handled within the rate.
func (c *client) beginSlowdown() *slowdown {
	s := &slowdown{client: c, ahead: lookahead{lastAnswer: c.since}, wake: pace.NewSignal()}
	c.publisher.slowed.Store(s)
	return s
}

// limitsRate reports whether a connected client has any rate limit.
func (c *client) limitsRate() bool {
	limits := c.broker.limits.Load()
	return c.program == nil && (limits.MaxPublishRate != 0 || limits.MaxPublishBytes != 0 || c.userQuota.LimitsRate())
}

// limitRate delays a publish of a client that exceeds its own publish rate or its user's. The
// delay does not count against the keep alive. A client that stays above the rate for maxThrottled
// is disconnected.
func (pub *publisher) limitRate(p *mqtt.Publish) error {
	c, s := pub.client, pub.slowed.Load()
	if s == nil && !c.limitsRate() {
		return nil
	}

	now := c.broker.elapsed()
	size := len(p.Topic) + len(p.Payload) + len(p.Forward)
	longest := maxThrottled
	if s != nil {
		if s.isHurried() {
			c.overdraw(size, now)
			return nil
		}
		longest = max(0, maxThrottled-time.Duration(now-cmp.Or(s.since, now)))
	}

	limits := c.broker.limits.Load()
	wait := pub.rate.Count(size, limits.MaxPublishRate, limits.MaxPublishBytes, now)
	wait = c.userQuota.CountPublish(size, now, wait, longest)
	if wait == 0 {
		if s != nil {
			s.since = 0
		}
		return nil
	}

	if s == nil {
		s = c.beginSlowdown()
	}
	if s.since == 0 {
		s.since = now
		c.broker.counters.HeldUp.Add(1)
	}

	if wait <= longest {
		return s.pause(p, wait)
	}

	// An upload that was read to its end would be lost at QoS 0. A flood is not accepted, nor is a
	// publish that needs most of the minute by itself.
	if s.ahead.scanned && !s.ahead.full && wait <= maxThrottled/2 {
		s.accept()
	}
	if s.accepted == 0 {
		return errTooFast
	}

	// An accepted publish cannot be refused, so it waits for as long as any may.
	err := s.pause(p, longest)
	c.overdraw(size, now)
	if !s.isHurried() {
		s.accept()
		s.failed = errTooFast
	}
	return err
}

// pause holds a publish back for the given time, and attends to the packets behind it.
func (s *slowdown) pause(p *mqtt.Publish, wait time.Duration) error {
	c := s.client
	over := time.NewTimer(wait)
	defer over.Stop()

	s.beginLookahead(p)
	for c.ctx.Err() == nil && !s.isHurried() {
		input := s.lookAhead()
		s.warnOfUnread(p)
		pingDue := s.answerPings()

		c.source.Pause()
		select {
		case <-over.C:
			return nil
		case <-input:
		case <-pingDue:
		case <-s.wake:
		case <-c.ctx.Done():
		}
	}

	if !c.publisher.isAccepted() {
		return errClosing
	}
	s.accept() // the connection is about to end, so the other scanned packets would be lost
	return nil
}

// handled moves on to the next packet, given the error from handling the current one. It returns
// the error that ends the connection now, if any.
func (s *slowdown) handled(err error) error {
	c := s.client
	if s.accepted > 0 {
		err = s.countAccepted(err)
	}

	s.ahead.scanned = c.source.Scanned() > 0
	if c.source.QueuedBytes() == 0 {
		s.releaseMemory()
		if s.since == 0 {
			c.publisher.slowed.Store(nil)
		}
	}
	return err
}

// releaseMemory returns the memory for reading ahead to the user's share.
func (s *slowdown) releaseMemory() {
	if s.ahead.charged > 0 {
		s.client.account().Charge(quota.PoolIncomingBytes, -s.ahead.charged)
		s.ahead.charged = 0
	}
}

// outlastsWrites reports whether the client's input is read to its end although a write has
// failed. A slowed client can have sent everything and left long before it is read.
// Others wait for the end of a claimant or a worker, so these are closed at once.
func (c *client) outlastsWrites() bool {
	slowed := func() bool { return c.limitsRate() || c.publisher.slowed.Load() != nil }
	if c.outbox.isConnected() && slowed() && c.claiming.Load() == nil && !c.isWorker.Load() {
		c.outbox.gone.Store(true)
	}
	return c.outbox.gone.Load()
}
