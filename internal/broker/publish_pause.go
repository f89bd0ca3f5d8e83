package broker

import (
	"context"
	"errors"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// A publisher is paused while the stream has no room for it, or too many of its publishes wait for
// their answers. Its PINGREQ is then behind unread publishes. Without an answer its library would
// reconnect, and lose them. So during long pauses the reader reads ahead, as it does for a rate limit
// (limits_rate_lookahead.go).
//
// Reading ahead takes memory, and decodes each packet twice. A publisher that gets on quickly needs
// none: its PINGREQ is soon reached in order.

const (
	// The reader reads ahead once its pauses add up to a part of the keep alive, or to longestPatience,
	// before it has handled quickProgress bytes.
	patienceFraction = 8
	longestPatience  = 5 * time.Second
	quickProgress    = 1 << 20
)

// pauses adds up how long a publisher has been paused.
type pauses struct {
	total time.Duration
	from  uint64 // the bytes of input that had been handled when total was 0
}

// pause lets the reader wait for the function wait, and returns its error. That function must end
// with its context, and then have no effect, since it may be called again on another goroutine. The
// argument unchecked is the current publish, or nil if that has passed its checks.
func (pub *publisher) pause(unchecked *mqtt.Publish, wait func(context.Context) error) error {
	c := pub.client
	c.source.Pause()
	if c.keepAlive == 0 || c.program != nil || c.claiming.Load() != nil { // PINGRESP renews a claim's lease
		return wait(pub.context())
	}

	if patience := pub.patience(); patience > 0 {
		began := time.Now()
		ctx, cancel := context.WithTimeout(pub.context(), patience)
		defer cancel()

		err := wait(ctx)
		pub.pauses.total += time.Since(began)
		if err == nil || !errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return err
		}
	}
	return pub.readAheadDuring(unchecked, wait)
}

// patience returns how much longer the reader may be paused without reading ahead.
func (pub *publisher) patience() time.Duration {
	c := pub.client
	handled := c.received.bytes.Load() - uint64(c.source.QueuedBytes())
	if handled > pub.pauses.from+quickProgress {
		pub.pauses = pauses{from: handled}
	}

	keepAlive := time.Duration(c.keepAlive) * time.Second
	return min(keepAlive/patienceFraction, longestPatience) - pub.pauses.total
}

// readAheadDuring calls wait on another goroutine, and meanwhile attends to the packets behind the
// current publish. It ends the wait if the connection closes, unless that publish is accepted by then.
func (pub *publisher) readAheadDuring(unchecked *mqtt.Publish, wait func(context.Context) error) (err error) {
	c := pub.client
	ctx, giveUp := context.WithCancel(c.broker.quit)
	done := make(chan struct{})
	c.goVital(func() {
		defer close(done)
		err = wait(ctx)
	})
	defer func() {
		giveUp()
		<-done
	}()

	s := pub.slowed.Load()
	if s == nil {
		s = c.beginSlowdown()
	}
	s.beginLookahead(unchecked)

	for c.ctx.Err() == nil {
		input := s.lookAhead()
		pingDue := s.answerPings()

		c.source.Pause()
		select {
		case <-done:
			return err
		case <-input:
		case <-pingDue:
		case <-c.ctx.Done():
		}
	}

	if pub.isAccepted() {
		s.accept() // the connection is about to end, so the other scanned packets would be lost
	} else {
		giveUp()
	}
	<-done
	return err
}

// pauseForBacklog pauses the publisher until its backlog holds at most the given bytes. For 0 it waits
// until the backlog is empty. It fails if the reader must give up the current publish.
func (pub *publisher) pauseForBacklog(bytes int) error {
	c := pub.client
	if !c.backlog.exceeds(bytes) {
		return nil
	}

	c.outbox.wake()
	return pub.pause(nil, func(ctx context.Context) error {
		c.backlog.await(ctx, bytes)
		if ctx.Err() != nil && c.backlog.exceeds(bytes) {
			return errClosing
		}
		return nil
	})
}

// pauseToSubmit pauses the publisher until the stream has taken the current publish.
func (pub *publisher) pauseToSubmit(token effect.Token) error {
	return pub.pause(nil, func(ctx context.Context) error { return pub.submitUnlessLeaving(ctx, &pub.publish, token) })
}
