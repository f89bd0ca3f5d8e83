package broker

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// publisher submits a client's publishes and answers them. The reader owns its fields, except for unapplied and caughtUp.
type publisher struct {
	client    *client
	unapplied atomic.Int64  // publishes submitted or postponed, without a result
	caughtUp  chan struct{} // capacity 1: unapplied has fallen to 0
	held      *held         // nil unless a resumed session has any; set before the client is admitted

	aliases []string        // by topic alias - 1; "" is undefined
	publish replica.Publish // reused for every PUBLISH
	pace    pace
	hasty   int64 // since when the client has exceeded its rate without a pause; 0 if it does not
}

// receive handles a PUBLISH from the client.
func (u *publisher) receive(p *mqtt.Publish) error {
	c := u.client
	token := replica.Token{Owner: &c.publisher, PacketID: p.PacketID, Kind: p.QoS}
	f := u.follow(p)
	if f == nil {
		return u.take(p, token)
	}
	token.Owner = f
	err := u.take(p, token)
	if err != nil {
		u.notOrdered(token, codeOf(err))
	}
	return err
}

// follow returns a trackedPublish if a program or a trace wants the result of the publish, and otherwise nil.
func (u *publisher) follow(p *mqtt.Publish) (f *followed) {
	c := u.client
	if c.program != nil && c.program.ordered != nil {
		f = c.program.follow(c)
	}
	if c.broker.config.Tracer.On() {
		f = u.traceReceived(p, f)
	}
	return f
}

// take checks a publish and submits it.
func (u *publisher) take(p *mqtt.Publish, token replica.Token) error {
	c := u.client
	if c.ctx.Err() != nil { // it may have been closed while it waited for its turn
		return errClosing
	}
	c.broker.counters.received.Add(1)
	c.received.messages.Add(1)
	if err := u.keepPace(p); err != nil {
		return err
	}
	if err := u.resolveAlias(p); err != nil {
		return err
	}
	if p.QoS > 0 {
		fresh, err := c.outbox.isFresh(p)
		if err != nil {
			return err
		}
		if !fresh {
			u.notOrdered(token, mqtt.Success)
			return nil
		}
	}
	if u.holds(p) {
		u.notOrdered(token, mqtt.Success)
		c.outbox.acknowledge(token, mqtt.Success)
		c.outbox.wake()
		return nil
	}
	counters, direct := &c.broker.counters, c.broker.isDirect(p.Topic)
	switch {
	case !c.takesName(p.Topic, p.Retain && len(p.Payload) == 0):
		counters.refusedTopics.Add(1)
		return u.refuse(token, mqtt.TopicNameInvalid)
	case !c.mayPublish(p.Topic, p.QoS, p.Retain, len(p.Payload) == 0):
		counters.deniedPublishes.Add(1)
		c.tellRefusal("publish denied, the topic is not permitted", zap.String("topic", p.Topic))
		return u.deny(token, mqtt.NotAuthorized)
	case !mqtt.FitsPayload(p.Forward, p.Payload):
		counters.invalidPayloads.Add(1)
		return u.refuse(token, mqtt.PayloadFormatInvalid)
	}
	return u.submit(p, direct, token)
}

// holds reports whether the stream already has this message at QoS 2, from an earlier connection. The answer is then PUBREC, even
// if permissions or limits have changed since [MQTT-4.3.3-10]. A refusal would let the client reuse a packet identifier that the
// stream still holds, and its next message would be dropped as a duplicate.
func (u *publisher) holds(p *mqtt.Publish) bool {
	return p.QoS == 2 && u.held.has(p.PacketID)
}

// held are the packet identifiers of publishes at QoS 2 from earlier connections that wait for PUBREL. Nil, the usual
// case, means none.
type held struct{ ids []uint16 } // ascending

func (h *held) has(id uint16) bool {
	if h == nil {
		return false
	}
	_, found := slices.BinarySearch(h.ids, id)
	return found
}

func (h *held) release(id uint16) {
	if h == nil {
		return
	}
	if place, found := slices.BinarySearch(h.ids, id); found {
		h.ids = slices.Delete(h.ids, place, place+1)
	}
}

// resolveAlias sets the topic that an alias stands for, or defines the alias [MQTT-3.3.2-8].
func (u *publisher) resolveAlias(p *mqtt.Publish) error {
	c := u.client
	if p.TopicAlias == 0 {
		return nil
	}
	alias := int(p.TopicAlias)
	if alias > c.terms.MaxTopicAliases {
		return &mqtt.Error{Code: mqtt.TopicAliasInvalid}
	}
	known := &u.aliases
	for len(*known) < alias {
		*known = append(*known, "")
	}
	if p.Topic != "" {
		(*known)[alias-1] = p.Topic
		return nil
	}
	if p.Topic = (*known)[alias-1]; p.Topic == "" {
		return &mqtt.Error{Code: mqtt.ProtocolError}
	}
	return nil
}

// takesTopic reports whether a topic name or filter is within the limits.
func (b *Broker) takesTopic(s string) bool {
	limits := b.limits.Load()
	return len(s) <= limits.MaxTopicLength && // each level but the first takes a byte, so a short topic needs no count
		(len(s) < limits.MaxTopicLevels || strings.Count(s, "/") < limits.MaxTopicLevels)
}

// deny refuses a publish that is not permitted. MQTT 3.1.1 allows two ways: close the connection, or acknowledge the message and
// drop it [MQTT-3.3.5-2]. A bridge gets the second, since it would resend the message on every connection and block all messages
// behind it.
func (u *publisher) deny(token replica.Token, code mqtt.ReasonCode) error {
	c := u.client
	if c.version != mqtt.V5 && !c.bridge {
		return errDenied
	}
	u.notOrdered(token, code)
	if c.version != mqtt.V5 {
		code = mqtt.Success
		c.lose(loss.PublishDenied, uint64(min(token.Kind, 1)))
	}
	if token.Kind > 0 {
		c.outbox.acknowledge(token, code)
		c.outbox.wake()
	}
	return nil
}

// refuse refuses an invalid publish. At QoS 0, and always in MQTT 3, that is only possible by closing the connection.
func (u *publisher) refuse(token replica.Token, code mqtt.ReasonCode) error {
	c := u.client
	if token.Kind == 0 || c.version != mqtt.V5 {
		return lawful{&mqtt.Error{Code: code}}
	}
	u.notOrdered(token, code)
	c.outbox.acknowledge(token, code)
	c.outbox.wake()
	return nil
}

// submit submits a publish. While the stream is full, publishes at QoS 1 and 2 of MQTT 5 clients wait in the backlog;
// reading from any other client pauses (docs/semantics.md, "Publishing").
func (u *publisher) submit(p *mqtt.Publish, direct bool, token replica.Token) error {
	c := u.client
	in := &c.input
	u.publish.Message = replica.Message{
		Topic:      p.Topic,
		Payload:    p.Payload,
		Properties: p.Forward,
		Expiry:     p.Expiry,
		HasExpiry:  p.HasExpiry,
		QoS:        p.QoS,
		Retain:     p.Retain,
		Direct:     direct,
	}
	if err := c.askPublish(&u.publish.Message); err != nil {
		return u.refusedByHook(token, err)
	}
	if admit := c.broker.config.Admit; admit != nil {
		if code, order := admit(&u.publish.Message); !order {
			return u.turnAway(token, code)
		}
	}
	in.submitted = true
	u.publish.PacketID = 0
	if c.lasting && p.QoS == 2 {
		u.publish.PacketID = p.PacketID
	}
	u.unapplied.Add(1)
	stream := c.broker.config.Stream
	in.postponed = in.postponed && c.backlog.exceeds(0)
	early := u.unordered(&token)
	if !in.postponed && stream.TrySubmit(c.from, &u.publish, token) == nil {
		return u.handOver(early)
	}
	if c.version == mqtt.V5 && p.QoS > 0 {
		u.postpone(token)
		return nil
	}
	c.awaitBacklog(0)
	in.postponed = false
	c.source.pause()
	if err := stream.Submit(c.ctx, c.from, &u.publish, token); err != nil {
		return errUnavailable
	}
	return nil
}

// order submits a command other than a publish, after everything that the reader has submitted. It blocks only while the backlog
// is too large. Size is the number of bytes that the command counts in the backlog.
func (c *client) order(cmd replica.Command, token replica.Token, size int) error {
	in := &c.input
	in.submitted = true
	in.postponed = in.postponed && c.backlog.exceeds(0)
	if !in.postponed && c.broker.config.Stream.TrySubmit(c.from, cmd, token) == nil {
		return nil
	}
	in.postponed = true
	c.backlog.add(postponed{cmd: cmd, token: token, size: size})
	c.awaitBacklog(c.backlogLimit())
	return nil
}

// concluded counts a publish that was applied or given up.
func (u *publisher) concluded() {
	if u.unapplied.Add(-1) > 0 {
		return
	}
	select {
	case u.caughtUp <- struct{}{}:
	default:
	}
}

// awaitAll waits until the publishes so far have taken effect, so that the next request sees them. It does not wait
// for a quorum.
func (u *publisher) awaitAll() error {
	c := u.client
	if u.unapplied.Load() == 0 {
		return nil
	}
	c.source.pause()
	poll := time.NewTicker(quorumPoll)
	defer poll.Stop()
	for u.unapplied.Load() > 0 && !c.broker.config.State.Stalled() {
		select {
		case <-c.ctx.Done():
			return errClosing
		case <-u.caughtUp:
		case <-poll.C:
		}
	}
	return nil
}

// postpone puts the publish into the backlog. It blocks only while too much is postponed.
func (u *publisher) postpone(token replica.Token) {
	c := u.client
	c.input.postponed = true
	cmd := u.publish
	m := &cmd.Message
	u.detach(m)
	c.backlog.add(postponed{
		cmd:      &cmd,
		token:    token,
		size:     len(m.Topic) + len(m.Payload) + len(m.Properties),
		deadline: time.Now().Add(c.broker.config.ConnectTimeout),
	})
	c.releasePacket(0) // the backlog counts it now
	c.awaitBacklog(c.backlogLimit())
}

// detach copies a message that may point into the read buffer. After a hook, even a long message may do so in part.
func (u *publisher) detach(m *replica.Message) {
	if u.client.broker.config.Hooks.Publish != nil || len(m.Payload)+len(m.Properties) <= readBufferSize {
		m.Detach()
	}
}

// forgetMessage drops the reference to the last message.
func (c *client) forgetMessage() { c.publisher.publish.Message = replica.Message{} }
