package broker

import (
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// With Config.StallDispatchPass, a stalled node passes messages at QoS 0 on to all its connected
// subscribers, and then forgets them. So they neither fill the stream, however long the stall lasts,
// nor arrive after it. Two kinds are ordered all the same: retained messages, and those that were
// submitted before the node noticed the stall. This node then drops their ordered copies.

// mayPass reports whether pub.publish can be passed on in place of being ordered. Whether it has to be
// retained is left to the caller.
func (pub *publisher) mayPass(token effect.Token) bool {
	c, m := pub.client, &pub.publish.Message
	if m.QoS > 0 || !c.broker.config.StallDispatchPass && !pub.wouldBypass() {
		return false
	}
	return pub.mayBeEarly() && !getsAnswer(token) && c.broker.config.State.Stalled()
}

// pass delivers pub.publish to this node's subscribers, after all messages that wait to be ordered.
func (pub *publisher) pass(token effect.Token) error {
	c := pub.client
	f := pub.tracked(&token)
	f.early = pub.newEarlyCopy()
	f.early.message = pub.publish.Message
	f.early.final = true
	pub.detach(&f.early.message)

	c.source.Pause()
	return c.withState(func(*replica.Machine) {
		d := &c.broker.dispatcher
		d.deliverWaiting()
		d.deliverUnordered(f)
		d.wakeAll()
	})
}

// passUnretained passes on a message for which the stream has no room. Its publisher would otherwise
// be paused until the stall is over.
func (pub *publisher) passUnretained(token effect.Token) error {
	pub.countResults(1)
	pub.client.logRefusal("message passed on but not retained: too many wait to be ordered",
		zap.String("topic", pub.publish.Message.Topic))
	return pub.pass(token)
}

// giveUpRetaining lets a message at QoS 0 go on without its RETAIN flag if the node has no room to
// store it.
func (pub *publisher) giveUpRetaining(token effect.Token) {
	c, m := pub.client, &pub.publish.Message
	if !c.broker.config.StallDispatchPass || !m.Retain || pub.publish.Instructions != nil || getsAnswer(token) {
		return
	}

	if pub.lacksMemory() {
		m.Retain = false
		c.recordMemoryRefusal()
		c.logRefusal("message passed on but not retained", zap.Error(errNoMemory))
	}
}

// notePassed records that a message which waits to be ordered has been passed on.
func (d *dispatcher) notePassed(f *trackedPublish) {
	f.early.passed = true
	if m := &f.early.message; m.Retain {
		d.passedRetained[m.Topic] = f
	}
}

// forgetPassed is called when a message that was passed on has been ordered at the index.
func (d *dispatcher) forgetPassed(f *trackedPublish, index uint64) {
	m := &f.early.message
	if m.Retain {
		d.notePassedValue(m.Topic, index)
	}
	if d.passedRetained[m.Topic] == f {
		delete(d.passedRetained, m.Topic)
	}
}

// wasPassed reports whether a delivery of the state machine is the ordered copy of a message that was
// passed on, and so must be dropped.
func (d *dispatcher) wasPassed(c *client, delivery *effect.Delivery) bool {
	f := d.tracked
	if f == nil || !f.wasPassed() || delivery.QoS > 0 || delivery.Message.Topic != f.early.message.Topic {
		return false
	}
	if c.gapless.Load() || c.routes.snapshots > 0 {
		return false // these promise that nothing is missing
	}

	// A new subscription has just got the value that this message replaces, and must not keep it.
	isLatest := d.passedRetained[delivery.Message.Topic] == f
	early := d.earlySessions[c]
	return !isLatest || early == nil || early.subscribedAt < f.early.serial
}

func (f *trackedPublish) wasPassed() bool { return f.early != nil && f.early.passed }

// replayPassed returns a replay of the retained messages that match a new subscription, and
// have been passed on but not ordered. It returns nil if there are none.
func (d *dispatcher) replayPassed(c *client, filter string, s subscription) *replay {
	var rest []*trackedPublish
	for name, f := range d.passedRetained {
		own := s.noLocal && f.client.id == c.id // [MQTT-3.8.3-3]
		if len(f.early.message.Payload) > 0 && !own && topic.Match(filter, name) {
			rest = append(rest, f)
		}
	}
	if len(rest) == 0 {
		return nil
	}
	slices.SortFunc(rest, func(a, b *trackedPublish) int {
		return strings.Compare(a.early.message.Topic, b.early.message.Topic)
	})

	feed := func(*replica.Machine) (batch []session.Entry[outgoing], more bool) {
		for bytes := 0; len(rest) > 0 && len(batch) < replayBatch && bytes < replayBytes; rest = rest[1:] {
			if e := d.passedEntry(rest[0], s); c.outbox.accepts(&e, 0) {
				batch = append(batch, e)
				bytes += e.Size
			}
		}
		return batch, len(rest) > 0
	}
	return &replay{feed: feed}
}

// passedEntry makes the queue entry of a retained message that is not ordered yet.
func (d *dispatcher) passedEntry(f *trackedPublish, s subscription) session.Entry[outgoing] {
	extras := &entryExtras{ids: idList(s.id), sender: s.sender, unordered: true}
	e := entry(outgoing{message: f.unorderedMessage(), extras: extras}, 0)
	e.Retain = true

	d.early = f.early
	d.setExpiry(&e, d.times.time, d.broker.elapsed())
	d.early = nil
	return e
}
