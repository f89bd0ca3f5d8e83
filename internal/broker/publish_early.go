package broker

import (
	"context"
	"runtime"
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// trackedPublish receives the result of a publish that is tracked individually: because an
// embedding program or a trace wants the result, or because the message may be delivered early. Early
// delivery goes to local (not persistent) sessions while the node has no quorum, before the message
// is ordered (docs/reference/semantics.md, "Losing the quorum").
type trackedPublish struct {
	client   *client
	timeline *trace.Timeline // nil if the publish is not traced

	instructed *instructed // nil if the publish has no instructions
	early      *earlyCopy  // nil unless the message may be delivered early

	// When the message arrived and when it expires, as values of Broker.elapsed, or 0 (publish_jump.go).
	arrived, expires int64

	// Guarded by program.mu.
	hasResult bool
	result    publishResult // valid if hasResult
}

// trackEarly returns the trackedPublish for a publish that may be delivered early, and stores it
// in t.Owner, so that it receives the result of the publish. It returns nil for other publishes.
func (pub *publisher) trackEarly(p *mqtt.Publish, t *effect.Token) *trackedPublish {
	c := pub.client
	if !c.broker.config.StallDispatchLocal {
		return nil
	}
	if !pub.mayBeEarly() {
		return nil
	}

	f := pub.tracked(t)
	f.early = pub.newEarlyCopy()
	if c.broker.config.StallDispatchPass {
		// At QoS 2, a session knows a repeat by its packet identifier, and some libraries never set DUP.
		f.early.packetID = p.PacketID
		f.early.resent = p.Dup || p.QoS == 2 && c.persistent && !c.handshake.clean
	}
	return f
}

// mayBeEarly reports whether pub.publish can be delivered before it is ordered.
func (pub *publisher) mayBeEarly() bool {
	c, m := pub.client, &pub.publish.Message
	if m.Direct || pub.publish.Instructions != nil {
		return false
	}

	// The will of the client's previous connection may wait to be ordered, and would be its last word.
	mayPassWill := c.hasWillOn(m.Topic) && c.handshake.undecided.Load() != nil && c.handshake.followsWill
	return !c.broker.config.StallDispatchPass || !mayPassWill
}

func (pub *publisher) newEarlyCopy() *earlyCopy {
	e := &earlyCopy{}
	if pub.publish.Message.HasExpiry {
		e.arrived = pub.client.broker.elapsed()
	}
	return e
}

// tracked returns the trackedPublish that owns a token, and makes one if there is none.
func (pub *publisher) tracked(t *effect.Token) *trackedPublish {
	f, ok := t.Owner.(*trackedPublish)
	if !ok {
		f = &trackedPublish{client: pub.client}
		t.Owner = f
	}
	return f
}

// keepEarly keeps a copy of the publish that the reader has just submitted, unless f is nil.
func (pub *publisher) keepEarly(f *trackedPublish) {
	if f != nil {
		m := pub.publish.Message
		pub.detach(&m)
		pub.client.broker.waiting.add(f, &m)
	}
}

// keepPostponed is keepEarly for a publish that was submitted from the backlog.
func (pub *publisher) keepPostponed(p postponed) {
	if f, ok := p.token.Owner.(*trackedPublish); ok && f.early != nil {
		pub.client.broker.waiting.add(f, &p.cmd.(*command.Publish).Message)
	}
}

// deliverEarly delivers the submitted publish to this node's local sessions if there is no quorum,
// after all earlier ones. It does nothing if f is nil. Publishes that wait for room in the
// stream are not delivered early, since they may still be refused.
func (pub *publisher) deliverEarly(f *trackedPublish) error {
	c := pub.client
	if f == nil || !c.broker.config.State.Stalled() {
		return nil
	}

	c.source.Pause()
	return c.withState(func(*replica.Machine) { c.broker.deliverWaiting() })
}

// watchForStalls delivers what was published before the node noticed a stall, even if nothing is
// published afterwards. It runs until ctx ends.
func (b *Broker) watchForStalls(ctx context.Context) {
	for pace.Sleep(ctx, pace.Next(quorumPoll)) {
		mayHaveWork := b.config.StallDispatchPass || b.waiting.hasUndelivered() // see replayWaiting
		if mayHaveWork && b.config.State.Stalled() {
			_ = b.config.State.Do(func(*replica.Machine) { b.deliverWaiting() }) // fails only if the node has stopped
		}
	}
}

// deliverWaiting delivers all waiting publishes early, in their order.
func (d *dispatcher) deliverWaiting() {
	if d.broker.config.StallDispatchPass {
		d.lastStall.Store(max(1, d.broker.elapsed()))
		d.replayWaiting()
	}

	for {
		f := d.waiting.take(d.earlyCount + 1)
		if f == nil {
			break
		}
		d.earlyCount++
		if d.broker.config.StallDispatchPass && f.early.message.QoS == 0 {
			d.notePassed(f)
		}
		d.deliverUnordered(f)

		if d.work >= wakeEvery {
			d.wakeAll()
			runtime.Gosched() // as in Applied
		}
	}
	d.wakeAll()
}

// deliverUnordered queues a message that is not ordered yet for local sessions. Persistent sessions
// get it when it is ordered, unless it is passed on.
func (d *dispatcher) deliverUnordered(f *trackedPublish) {
	c, m := f.client, f.unorderedMessage()
	d.early = f.early
	d.traced = trace.Publication{Message: m, From: c.traced(), Timeline: f.timeline}

	if f.early.passed || f.early.final {
		d.passOn(c.id, m)
	} else {
		d.deliver(m, c.id, position{}, d.broker.elapsed())
	}
	d.early = nil
}

// unorderedMessage returns a copy of the message for the subscribers that get it early.
func (f *trackedPublish) unorderedMessage() *command.Message {
	m := f.early.message
	m.Sender = &command.Sender{User: f.client.shownUser(), ClientID: f.client.id}
	m.Properties = slices.Concat(withoutUnordered(m.Properties), unorderedProperty)
	return &m
}

// gotEarly reports whether a subscription got the current message before it was ordered, or may
// have got a later one of its publisher. Every local subscription that existed at that time got it,
// so the broker need not remember the receivers.
func (d *dispatcher) gotEarly(c *client, s subscription) bool {
	return s.earlyCount < d.earlySerial && s.getsEarly(c)
}

// getsEarly reports whether a client's subscription gets messages before they are ordered. Those
// have no position, so a reader of the history would get them again when it resumes.
func (s subscription) getsEarly(c *client) bool { return !c.persistent && !s.fromHistory }
