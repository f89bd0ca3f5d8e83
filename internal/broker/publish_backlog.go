package broker

import (
	"context"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// backlog holds a client's commands while the stream has no room for them. A goroutine submits them
// in order, and runs while the backlog is not empty. The Receive Maximum limits the number of
// publishes in it, and client.backlogLimit limits the bytes of all its commands. Publishes of MQTT
// 3 clients and publishes at QoS 0 do not wait here: reading from the client blocks instead. The
// Ack commands that report a client's acknowledgements go through the backlog even if the stream
// has room, because the outbox that creates them must not block.
//
// Concurrency: safe for use by many goroutines.
type backlog struct {
	client *client

	mu      sync.Mutex
	change  sync.Cond   // uses mu; signals that a command was removed from waiting
	waiting []postponed // guarded by mu
	bytes   int         // size of waiting; guarded by mu
}

// postponed is a command in a backlog.
type postponed struct {
	cmd      replica.Command
	token    replica.Token
	size     int
	deadline time.Time // the earliest time at which a publish is refused; zero for other commands
}

func (b *backlog) add(p postponed) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.waiting = append(b.waiting, p)
	b.resize(p.size)
	if len(b.waiting) == 1 {
		b.client.helpers.Go(func() { b.run(p) })
	}
}

// run submits the waiting commands, of which head is the oldest, until none is left.
func (b *backlog) run(head postponed) {
	for more := true; more; {
		b.client.submitOne(head)
		head, more = b.next()
	}
}

// next removes the oldest command and returns the one after it.
func (b *backlog) next() (postponed, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.resize(-b.waiting[0].size)
	b.waiting[0] = postponed{}
	b.waiting = b.waiting[1:]
	b.change.Broadcast()

	if len(b.waiting) == 0 {
		b.waiting = nil
		return postponed{}, false
	}
	return b.waiting[0], true
}

// exceeds reports whether more than the given bytes wait. For 0 it reports whether any
// command waits.
func (b *backlog) exceeds(bytes int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.over(bytes)
}

func (b *backlog) over(bytes int) bool { return b.bytes > bytes || bytes == 0 && len(b.waiting) > 0 }

// await blocks while exceeds(bytes) is true.
func (b *backlog) await(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.over(bytes) {
		b.change.Wait()
	}
}

// submitOne submits a postponed command. It gives up on a CONNECT when its client has left, and on
// a publish if nothing is ordered, which is then answered with 0x97 (docs/reference/semantics.md,
// "Overload"). It gives up on other commands only when the broker stops.
func (c *client) submitOne(p postponed) {
	if !c.announced.Load() {
		return // the client's CONNECT was never submitted, so its other commands would have no effect
	}

	ctx := c.broker.quit
	from := c.streamKey
	switch {
	case p.token.Owner == &c.handshake:
		ctx = c.ctx
		from = *c.handshake.connectKey
	case !p.deadline.IsZero():
		var cancel context.CancelFunc
		ctx, cancel = c.whileOrdering(p.deadline)
		defer cancel()
	}

	if err := c.broker.config.Stream.Submit(ctx, from, p.cmd, p.token); err != nil {
		c.giveUpOn(p)
	}
}

// whileOrdering returns the context in which a publish waits for room. After the deadline, it ends
// if the client has left, or if no transaction of this node has been applied for
// Config.ConnectTimeout. So a node that is merely slow refuses nothing.
func (c *client) whileOrdering(deadline time.Time) (context.Context, context.CancelFunc) {
	b := c.broker
	ctx, cancel := context.WithCancel(b.quit)

	timer := time.AfterFunc(time.Until(deadline), func() {
		defer cancel()
		stop := context.AfterFunc(c.ctx, cancel)
		defer stop()

		for {
			left := b.config.ConnectTimeout - time.Duration(b.elapsed()-b.lastOwn.Load())
			if left <= 0 || !pace.Sleep(ctx, left) {
				return
			}
		}
	})
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

// giveUpOn handles a command that was not submitted.
func (c *client) giveUpOn(p postponed) {
	switch {
	case p.token.Owner == &c.handshake:
		c.announced.Store(false)
	case !p.deadline.IsZero():
		c.publisher.countResults(1)
		c.broker.counters.RefusedPublishes.Add(1)
		c.outbox.answer(p.token, c.publisher.reportUnordered(p.token, mqtt.QuotaExceeded))
	}
}

// awaitBacklog blocks the reader until the backlog holds at most the given bytes. For 0 it waits
// until the backlog is empty.
func (c *client) awaitBacklog(bytes int) {
	if c.backlog.exceeds(bytes) {
		c.outbox.wake()
		c.source.Turn.End()
		c.backlog.await(bytes)
	}
}
