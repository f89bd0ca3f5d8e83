package broker

import (
	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// Limits of one fetch of retained messages: messages, their bytes, and topics looked at.
const (
	replayBatch = 64
	replayBytes = 128 << 10
	replaySteps = 1024
)

// replay is a placeholder in a client's queue for the retained messages of new subscriptions, as of the index at which these
// began. The writer fetches a few messages at a time, so that a subscription to everything copies nothing. If a retained message
// has been replaced since that index, the replay skips it: the new one is already in the queue.
type replay struct {
	index uint64
	rest  []replayed // the subscriptions that are not done yet
	after string     // the last topic looked at for rest[0]

	lasting bool // the session is persistent, so the state machine sends the messages above QoS 0
	paused  bool // the state machine sends all the messages, in batches; see pausedMark
}

type replayed struct {
	filter string
	subscription
}

func (r *replay) add(filter string, s subscription) { r.rest = append(r.rest, replayed{filter, s}) }

// mark returns the queue entry for the replay.
func (r *replay) mark() session.Entry[outgoing] {
	size := entryOverhead
	for _, s := range r.rest {
		size += len(s.filter) + entryOverhead
	}
	return session.Entry[outgoing]{Message: outgoing{rare: &rare{replay: r}}, Size: size, Mark: true}
}

// continueReplay puts the next retained messages at the front of the queue, followed by the replay's mark if there may be more. It
// runs on the writer goroutine.
func (o *outbox) continueReplay(r *replay) error {
	if r.paused {
		o.requestReplay(r.index)
		return nil
	}
	c := o.client
	return c.broker.config.State.Do(func(m *replica.Machine) {
		if refused := o.prependRetained(c.broker.fetch(c, r, m)); refused != nil {
			c.loseEntry(loss.ClientSlow, refused)
			c.closeSlow(mqtt.QuotaExceeded)
		}
		c.broker.queued.publish()
	})
}

// prependRetained puts the batch at the front of the queue. It stops at the first entry for which there is no room, and returns
// that entry, or nil.
func (o *outbox) prependRetained(batch []session.Entry[outgoing]) (refused *session.Entry[outgoing]) {
	c := o.client
	o.whileConnected(func() {
		for i := range batch {
			if !batch[i].Mark && !c.broker.queued.countRetained(c, &batch[i]) {
				batch, refused = batch[:i], &batch[i]
				break
			}
		}
		o.session.Prepend(batch)
	})
	return refused
}

// fetch returns the next messages of a replay.
func (d *dispatcher) fetch(c *client, r *replay, m *replica.Machine) []session.Entry[outgoing] {
	var batch []session.Entry[outgoing]
	now, bytes, steps := d.broker.elapsed(), 0, replaySteps
	for len(r.rest) > 0 && len(batch) < replayBatch && bytes < replayBytes && steps > 0 {
		s, more := r.rest[0], false
		known := r.lasting && m.Subscribed(c.id, s.filter)
		if !r.lasting {
			_, known = c.routes.subscriptions[s.filter]
		}
		if known { // otherwise the client has unsubscribed meanwhile
			r.after, more = m.SomeRetained(s.filter, r.after, &steps, func(kept replica.Retained) bool {
				own := s.noLocal && kept.ClientID == c.id // [MQTT-3.8.3-3]
				if e := d.retained(s.subscription, kept, now); r.wants(s.subscription, &kept) && !own && c.outbox.takes(&e, kept.Index) {
					traceQueued(&e)
					batch = append(batch, e)
					bytes += e.Size
				}
				return len(batch) < replayBatch && bytes < replayBytes
			})
		}
		if !more {
			r.rest, r.after = r.rest[1:], ""
		}
	}
	if len(r.rest) > 0 {
		batch = append(batch, r.mark())
	}
	return batch
}

// retained makes the queue entry of a retained message. It has the RETAIN flag [MQTT-3.3.1-8].
func (d *dispatcher) retained(s subscription, kept replica.Retained, now int64) session.Entry[outgoing] {
	m := kept.Message
	var expires int64
	if m.HasExpiry {
		expires = now + int64(m.Expiry)*second - d.clock.age(kept.Time, now)
	}
	e := entry(outgoing{message: m, rare: s.extras(m, place{kept.Index, kept.Time + kept.Gaps, kept.Number})}, min(s.qos, m.QoS), expires)
	e.Retain = true
	return e
}
