package broker

import (
	"context"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/broker/netio"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/unordered"
)

// bypasser sends a client's messages past the stream. It collects them until the reader has handled
// its buffer, or has to wait.
type bypasser struct {
	sender *command.Sender
	remote *unordered.Publisher // nil until a message has bypassed
	local  *localBatch          // nil if nothing waits for this node's clients

	unflushed    int   // messages since the last flush
	arrived      int64 // when the current publish was read, as a value of Broker.elapsed; 0 if not noted
	mustPause    bool  // a link has asked the publisher to wait
	afterRequest bool  // the next message must wait for unorderedClient.requests
	active       bool  // the last message on an unordered topic has bypassed
}

// noteArrival records the arrival of a message that expires.
func (pub *publisher) noteArrival() {
	if c := pub.client; c.broker.unordered.rules.Load() != nil {
		c.useUnordered().outgoing.arrived = c.broker.elapsed()
	}
}

// expectsBypass reports whether a PUBLISH is likely to bypass the stream, as the last one has.
func (pub *publisher) expectsBypass(p *mqtt.Publish) bool {
	c := pub.client
	u := c.unordered.Load()
	if u == nil || !u.outgoing.active || p.QoS > 0 || p.Retain {
		return false
	}
	return unordered.Matches(c.broker.unordered.list(), pub.topicOf(p))
}

// tryBypass sends pub.publish, which has passed all checks, past the stream. It returns false if the
// message must be ordered.
func (pub *publisher) tryBypass(p *mqtt.Publish, token effect.Token) bool {
	c := pub.client
	rules := c.broker.unordered.rules.Load()
	if rules == nil || !unordered.Matches(rules.list, pub.publish.Message.Topic) {
		return false
	}

	u := c.useUnordered()
	out := &u.outgoing
	why := pub.findFallback(rules, token)
	if why == noFallback && (out.mustPause || out.afterRequest) {
		u.pauseReader()
		return pub.tryBypass(p, token) // the list or the connection may have changed meanwhile
	}

	out.active = why == noFallback
	if why != noFallback {
		c.broker.unordered.counters.fallbacks[why].Add(1)
		timelineOf(token).Mark(trace.FellBack, fallbackNames[why])
		return false
	}

	if count := c.broker.config.CountSkipped; count != nil && len(rules.consumers) > 0 {
		count(pub.publish.Message.Topic)
	}

	var age time.Duration
	if p.HasExpiry && out.arrived != 0 {
		age = time.Duration(c.broker.elapsed() - out.arrived)
		out.arrived = 0
	}
	u.bypass(&pub.publish.Message, age, timelineOf(token))
	return true
}

// pauseReader waits for a crowded link, and for the client's own requests.
func (u *unorderedClient) pauseReader() {
	c, out := u.client, &u.outgoing
	c.source.Pause()
	if out.mustPause {
		out.remote.Pause(c.ctx)
		out.mustPause = false
	}
	if out.afterRequest {
		ctx, cancel := context.WithTimeout(c.ctx, requestPatience)
		u.awaitRequests(ctx)
		cancel()
		out.afterRequest = false
	}
	c.source.TakeTurn()
}

// findFallback returns why pub.publish must be ordered although its topic is unordered. If a queue
// or bridge is the cause, it counts the message for that.
func (pub *publisher) findFallback(rules *bypassRules, token effect.Token) fallback {
	c, m := pub.client, &pub.publish.Message
	switch {
	case pub.publish.Instructions != nil:
		return forInstructions
	case m.QoS > 0:
		return forQoS
	case m.Retain:
		return forRetain
	case !unordered.Fits(m):
		return forSize
	}

	if consumer := rules.consumerOf(m.Topic, c.broker.config.BridgeSkips); consumer != nil {
		consumer.fallbacks.Add(1)
		return consumer.cause
	}

	switch claims := c.claiming.Load(); {
	case claims != nil && claims.held.Load() > 0:
		return forClaim
	case c.ownPositions || getsAnswer(token):
		return forPosition
	case c.mayLackItsID():
		return forConnection
	case !c.broker.config.Mesh.Ready():
		return forNewList
	case c.hasWillOn(m.Topic) && !c.broker.config.State.Stalled():
		return forWill
	}
	return noFallback
}

// hasWillOn reports whether the connection's will has this topic. Messages there are ordered, or they
// could overtake the will of the client's previous connection, which other nodes may apply later.
// That goes for all of them, since the second would otherwise overtake the first.
func (c *client) hasWillOn(name string) bool {
	return c.first.will != nil && c.first.will.finalTopic == name
}

// mayLackItsID reports whether the state machine may deny that the connection speaks for its client
// ID. That is so once it is closing, as after a takeover or a ban, with Config.BindClientIDs
// until its CONNECT has a verdict, and while it is provisional.
func (c *client) mayLackItsID() bool {
	undecided := c.broker.config.BindClientIDs && c.handshake.undecided.Load() != nil
	return c.ctx.Err() != nil || undecided || c.unconfirmed() != nil
}

// bypass adds a message to the batches for other nodes and for this one. The timeline may be nil.
func (u *unorderedClient) bypass(m *command.Message, age time.Duration, timeline *trace.Timeline) {
	c, out := u.client, &u.outgoing
	if out.remote == nil {
		out.sender = &command.Sender{User: c.submittedUser(), ClientID: c.id}
		out.remote = c.broker.config.Mesh.NewPublisher(out.sender, c.statusName())
	}

	m.Sender = out.sender
	tag, traced := c.traceBypassed(m, timeline)
	if out.unflushed == 0 && c.broker.config.Mesh.DropIfOld() { // one look at the clock for each batch
		return
	}

	picks := out.remote.Add(m, age, tag)
	out.unflushed++
	if traced != nil {
		traced[0].Timeline.Routed(out.remote.Nodes())
	}
	if c.broker.unordered.index.size.Load() == 0 {
		return
	}

	// A large message is not worth copying into a batch, and a traced one must keep its timeline.
	local := unordered.Message{Message: *m, Age: age, Picks: picks}
	if traced != nil || messageSize(m) > netio.BufferSize {
		c.flushUnordered()
		c.broker.deliverBatch([]unordered.Message{local}, traced)
		return
	}

	if out.local == nil {
		out.local = localBatches.Get().(*localBatch)
	}
	out.local.add(&local)
	if len(out.local.messages) >= writeBatch || len(out.local.data) >= parcelSize {
		c.flushUnordered()
	}
}

// flushUnordered sends the messages that have bypassed the stream since the last call. The reader
// calls it before it waits or ends, with no outbox locked. It waits for no client.
func (c *client) flushUnordered() {
	u := c.unordered.Load()
	if u == nil || u.outgoing.unflushed == 0 {
		return
	}

	out := &u.outgoing
	c.broker.unordered.counters.bypassed.Add(uint64(out.unflushed))
	out.unflushed = 0
	out.mustPause = out.remote.Flush()

	if out.local != nil {
		c.broker.deliverBatch(out.local.messages, c.broker.traceBatch(out.local.messages))
		out.local.release()
		out.local = nil
	}
}

// localBatch holds copies of a publisher's messages, since its read buffer changes with each packet.
type localBatch struct {
	messages []unordered.Message
	data     []byte
	picks    []*unordered.Subscription
}

var localBatches = sync.Pool{New: func() any { return &localBatch{} }}

func (b *localBatch) add(m *unordered.Message) {
	kept := *m
	b.data, kept.Properties = appendCopy(b.data, m.Properties)
	b.data, kept.Payload = appendCopy(b.data, m.Payload)
	b.picks, kept.Picks = appendCopy(b.picks, m.Picks)
	b.messages = append(b.messages, kept)
}

func (b *localBatch) release() {
	clear(b.messages)
	clear(b.picks)
	*b = localBatch{b.messages[:0], b.data[:0], b.picks[:0]}
	localBatches.Put(b)
}

// appendCopy appends items to dst. It returns the result, and the part of it that is new.
func appendCopy[T any](dst, items []T) (all, copied []T) {
	all = append(dst, items...)
	return all, all[len(dst):len(all):len(all)]
}
