package broker

import (
	"context"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// backlog holds a client's commands while the stream has no room for them. A goroutine submits them
// in order, and runs while the backlog is not empty. The Receive Maximum limits the number of
// publishes in it, and client.backlogLimit limits the bytes of all its commands. Publishes
// at QoS 0 do not wait here: reading from the client blocks instead. The
// Ack commands that report a client's acknowledgements go through the backlog even if the stream
// has room, because the outbox that creates them must not block.
//
// Concurrency: safe for use by many goroutines.
type backlog struct {
	client *client
	shrunk pace.LazySignal // tells the reader that a command was removed from waiting

	// dropped is set once a publish was given up without an answer. The client sends that one again,
	// so later ones must not pass it. Only run uses it.
	dropped bool

	mu      sync.Mutex
	waiting []postponed // guarded by mu
	bytes   int         // size of waiting; guarded by mu
}

// postponed is a command in a backlog.
type postponed struct {
	cmd      command.Command
	token    effect.Token
	size     int
	deadline time.Time // the earliest time at which a publish is refused; zero for other commands
}

func (b *backlog) add(p postponed) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.waiting = append(b.waiting, p)
	b.resize(p.size)
	if len(b.waiting) == 1 {
		b.client.goVital(func() { b.run(p) })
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
	b.shrunk.Raise()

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
	return b.bytes > bytes || bytes == 0 && len(b.waiting) > 0
}

// await blocks while exceeds(bytes) is true, or until ctx ends. Only the reader calls it.
func (b *backlog) await(ctx context.Context, bytes int) {
	for b.exceeds(bytes) {
		if !pace.Await(ctx, b.shrunk.Signal()) {
			return
		}
	}
}

// submitOne submits a postponed command. It gives up on commands other than CONNECT and publishes
// only when the broker stops.
func (c *client) submitOne(p postponed) {
	stream := c.broker.config.Stream
	switch {
	case !c.announced.Load():
		// The client's CONNECT was never submitted, so its other commands would have no effect.
	case p.token.Owner == &c.handshake:
		c.handshake.submitPostponed(p)
	case !p.deadline.IsZero():
		c.publisher.submitPostponed(p)
	case !c.ignoresCommand(p.cmd):
		_ = stream.Submit(c.broker.quit, c.streamKey, p.cmd, p.token)
	}
}

// submitPostponed submits a publish from the backlog. If nothing is ordered, it gives up and
// answers MQTT 5 with 0x97 (docs/reference/semantics.md, "Overload").
func (pub *publisher) submitPostponed(p postponed) {
	c := pub.client
	ctx, cancel := c.whileOrdering(p.deadline)
	defer cancel()

	err := errClosing
	if !c.backlog.dropped {
		err = pub.submitUnlessLeaving(ctx, p.cmd, p.token)
	}

	switch {
	case err == nil:
		pub.keepPostponed(p)
	case c.isLeaving():
		pub.leaving.Load().backlogCut.Store(true)
		pub.ignore(p.token)
	case c.version != mqtt.V5: // any answer would mean success
		c.close(cause.Busy)
		pub.reportUnordered(p.token, mqtt.ServerBusy)
		pub.countResults(1)
	default:
		c.broker.counters.RefusedPublishes.Add(1)
		c.outbox.answer(p.token, pub.reportUnordered(p.token, mqtt.QuotaExceeded))
		pub.countResults(1)
	}
	c.backlog.dropped = err != nil && c.ctx.Err() != nil
}

// whileOrdering returns the context in which a publish waits for room. After the deadline, it ends
// if the client has left, or if no transaction of this node has been applied for
// Config.ConnectTimeout. So a node that is merely slow refuses nothing.
func (c *client) whileOrdering(deadline time.Time) (context.Context, context.CancelFunc) {
	b := c.broker
	ctx, cancel := context.WithCancel(b.quit)
	if c.version != mqtt.V5 {
		return ctx, cancel // MQTT 3 cannot refuse a publish
	}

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

// awaitBacklog blocks the reader until the backlog holds at most the given bytes. For 0 it waits
// until the backlog is empty. It returns early if ctx ends: only the reader can close the socket.
func (c *client) awaitBacklog(ctx context.Context, bytes int) {
	if c.backlog.exceeds(bytes) {
		c.flushUnordered()
		c.outbox.wake()
		c.source.Turn.End()
		c.backlog.await(ctx, bytes)
	}
}
