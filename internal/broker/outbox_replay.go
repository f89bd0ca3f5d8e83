package broker

import (
	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// continueReplay puts the next retained messages at the front of the queue, followed by the
// placeholder again if there may be more. It runs on the writer goroutine.
func (o *outbox) continueReplay(r *replay) error {
	if r.paused {
		o.requestReplay(r.index)
		return nil
	}

	c := o.client
	return c.withState(func(m *replica.Machine) {
		if r.resumes {
			c.resumed.reached()
			return
		}
		if r.end != nil {
			r.end.reached(&c.broker.dispatcher, c, m)
			return
		}

		batch := c.broker.fetch(c, r, m)
		refused := o.prependRetained(batch)
		if refused != nil {
			c.recordLostEntry(loss.ClientSlow, refused)
			c.closeSlow(cause.QueueFull)
		}
		c.broker.queued.flush()
	})
}

// prependRetained puts the batch at the front of the queue. It stops at the first entry for which
// there is no room, and returns that entry, or nil.
func (o *outbox) prependRetained(batch []session.Entry[outgoing]) (refused *session.Entry[outgoing]) {
	o.whileConnected(func() {
		for i := range batch {
			if batch[i].Mark {
				continue
			}
			fits := o.client.broker.queued.countRetained(o.client, &batch[i])
			if !fits {
				refused = &batch[i]
				batch = batch[:i]
				break
			}
		}
		o.session.Prepend(batch)
	})
	return refused
}

// requestReplay asks the state machine for the next batch of retained messages, and pauses the
// queue until it comes. It reports the client's acknowledgements first, so that the replicated
// session holds few retained messages at a time.
func (o *outbox) requestReplay(index uint64) {
	c := o.client
	o.whileConnected(func() {
		o.session.Pause()
		o.report()
		_, inFlight := o.session.Load()
		c.backlog.add(postponed{
			cmd:   &command.Replay{Connection: c.number, Index: index},
			token: effect.Token{Owner: &replayRequest{c, index, inFlight}},
		})
	})
}

// hasReplay reports whether retained messages remain to be fetched for the queue.
func (o *outbox) hasReplay() (found bool) {
	o.whileConnected(func() {
		for e := range o.session.Marks() {
			r := e.Message.extras.replay
			found = found || r != nil && r.end == nil
		}
	})
	return found
}

// prependReplayed puts the batch that requestReplay has asked for at the front of the queue. The
// caller wakes the writer.
func (o *outbox) prependReplayed(batch []session.Entry[outgoing]) {
	o.whileConnected(func() { o.session.Prepend(batch) })
}

// belowHalf reports whether the client is connected, and its queue is not half full.
func (o *outbox) belowHalf() (below bool) {
	o.whileConnected(func() { below = !o.session.HalfFull() })
	return below
}

// halt stops the queue for the rest of the connection.
func (o *outbox) halt() {
	o.whileConnected(func() { o.session.Halt() })
}
