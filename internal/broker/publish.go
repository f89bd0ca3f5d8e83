package broker

import (
	"cmp"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/netio"
	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// publisher submits and answers a client's publishes. Only the client's reader goroutine uses its
// fields, except the atomic ones and caughtUp.
type publisher struct {
	client    *client
	unapplied atomic.Int32 // publishes that are submitted or wait to be, and have no result yet

	// snapshots counts the bytes of snapshots and other requests that wait to be ordered, beyond
	// what the stream counts.
	snapshots atomic.Int32

	caughtUp pace.LazySignal // raised when unapplied falls to 0, and when a snapshot is ordered

	aliases        []string        // topics by alias minus 1; "" if the alias is not defined
	publish        replica.Publish // reused for every PUBLISH
	rate           quota.Rate
	throttledSince int64 // since when the client has continuously exceeded its rate; 0 if it is within its rate
}

// receive handles a PUBLISH from the client.
func (u *publisher) receive(p *mqtt.Publish) error {
	token := replica.Token{Owner: &u.client.publisher, PacketID: p.PacketID, Kind: p.QoS}
	f := u.track(p)
	if f == nil {
		return u.process(p, token)
	}

	token.Owner = f
	err := u.process(p, token)
	if err != nil {
		u.notOrdered(token, codeOf(err))
	}
	return err
}

// track returns a trackedPublish if an embedding program or a trace wants the result of the
// publish, and otherwise nil.
func (u *publisher) track(p *mqtt.Publish) (f *trackedPublish) {
	c := u.client
	if c.program != nil && c.program.ordered != nil {
		f = c.program.track(c)
	}
	if c.broker.config.Tracer.On() {
		f = u.traceReceived(p, f)
	}
	return f
}

// process checks a PUBLISH, and then submits or refuses it. An error ends the connection.
func (u *publisher) process(p *mqtt.Publish, token replica.Token) error {
	c := u.client
	if c.ctx.Err() != nil { // the connection may have been closed while the reader waited for its turn
		return errClosing
	}

	c.broker.counters.Received.Add(1)
	c.received.messages.Add(1)
	if err := u.limitRate(p); err != nil {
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

	// Translate and read instructions first: limits and permissions apply to the resulting topic.
	p.Topic = c.fromEMQXTopic(p.Topic)
	var bad error
	mayInstruct := len(p.Forward) > 0 && replica.MayInstruct(p.Forward)
	if topic.IsForm(p.Topic) || mayInstruct {
		bad = u.readInstructions(p, &token)
	}

	if u.isDuplicate(p) {
		c.outbox.answer(token, u.notOrdered(token, mqtt.Success))
		return nil
	}

	counters := &c.broker.counters
	direct := c.broker.isDirect(p.Topic) // must precede mayPublish
	switch {
	case bad != nil:
		in := instructedBy(token)
		in.Once = "" // so that a bad value is refused even in a repeated publish
		in.verdict.reason = bad.Error()
		return u.refuseInstructed(token, mqtt.ImplementationSpecificError)
	case !c.checkTopicName(p.Topic, p.Retain && len(p.Payload) == 0):
		counters.RefusedTopics.Add(1)
		return u.refuse(token, mqtt.TopicNameInvalid)
	case !c.mayPublish(p.Topic, p.QoS, p.Retain, len(p.Payload) == 0):
		counters.DeniedPublishes.Add(1)
		c.logRefusal("publish denied, the topic is not permitted", zap.String("topic", p.Topic))
		return u.deny(token, mqtt.NotAuthorized)
	case !mqtt.FitsPayload(p.Forward, p.Payload):
		counters.InvalidPayloads.Add(1)
		return u.refuse(token, mqtt.PayloadFormatInvalid)
	}

	return u.submit(p, direct, token)
}

// isDuplicate reports whether the state machine already has this message at QoS 2, from an earlier
// connection. The answer is then PUBREC, even if permissions or limits have changed since
// [MQTT-4.3.3-10]. A refusal would let the client reuse a packet identifier that the state machine
// still holds, and its next message with that identifier would be dropped as a duplicate.
func (u *publisher) isDuplicate(p *mqtt.Publish) bool {
	return p.QoS == 2 && u.client.resumed != nil && u.client.resumed.unreleased.Has(p.PacketID)
}

// resolveAlias sets the topic that an alias stands for, or defines the alias [MQTT-3.3.2-8].
func (u *publisher) resolveAlias(p *mqtt.Publish) error {
	if p.TopicAlias == 0 {
		return nil
	}
	alias := int(p.TopicAlias)
	if alias > u.client.initialLimits.MaxTopicAliases {
		return &mqtt.Error{Code: mqtt.TopicAliasInvalid}
	}

	for len(u.aliases) < alias {
		u.aliases = append(u.aliases, "")
	}
	if p.Topic != "" {
		u.aliases[alias-1] = p.Topic
		return nil
	}

	p.Topic = u.aliases[alias-1]
	if p.Topic == "" {
		return &mqtt.Error{Code: mqtt.ProtocolError}
	}
	return nil
}

// deny refuses a publish that is not permitted. MQTT 3.1.1 allows two ways: close the connection,
// or acknowledge the message and drop it [MQTT-3.3.5-2]. An MQTT 3 client is disconnected, unless
// it is another broker (a bridge). That one gets the acknowledgement, since it would otherwise
// resend the message on every connection and block all messages behind it.
func (u *publisher) deny(token replica.Token, code mqtt.ReasonCode) error {
	c := u.client
	if c.version != mqtt.V5 && !c.bridge {
		return errDenied
	}

	code = u.notOrdered(token, code)
	if c.version != mqtt.V5 {
		code = mqtt.Success
		c.recordLoss(loss.PublishDenied, uint64(min(token.Kind, 1)))
	}
	c.outbox.answer(token, code)
	return nil
}

// getsAnswer reports whether a publish is answered: by an acknowledgement, by a result message, or
// by a call to an embedding program.
func getsAnswer(token replica.Token) bool {
	in := instructedBy(token)
	_, p := trackedBy(token)
	return token.Kind > 0 || p != nil || in != nil && in.reply
}

// refuse refuses an invalid publish. Without an answer, and always in MQTT 3, that is only possible
// by closing the connection.
func (u *publisher) refuse(token replica.Token, code mqtt.ReasonCode) error {
	if !getsAnswer(token) || u.client.version != mqtt.V5 {
		return benignError{&mqtt.Error{Code: code}}
	}
	u.client.outbox.answer(token, u.notOrdered(token, code))
	return nil
}

// submit submits a publish. While the stream is full, publishes at QoS 1 and 2 of MQTT 5 clients
// wait in the client's backlog, from which another goroutine submits them; reading from any other
// client pauses (docs/reference/semantics.md, "Publishing").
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
	if err := c.callPublishHook(&u.publish.Message); err != nil {
		return u.refusedByHook(token, err)
	}

	// The hook may have changed the message, so its conditions are checked only now.
	instructed := instructedBy(token)
	if instructed != nil {
		code, err := instructed.check(c, &u.publish.Message, p.Topic)
		if err != nil {
			return err
		}
		if code.Failed() {
			return u.refuseInstructed(token, code)
		}
	}
	u.publish.Instructions = instructed.instructions()
	c.broker.markBirth(&u.publish)

	if admit := c.broker.config.Admit; admit != nil {
		code, order := admit(&u.publish.Message)
		if !order && code == mqtt.QuotaExceeded {
			order = c.holdsBackTimer(instructed, u.publish.Message.Topic)
		}
		if !order {
			return u.answerUnadmitted(token, code)
		}
	}

	// The state machine needs the packet identifier to recognize a repeat on a later connection.
	u.publish.PacketID = 0
	if c.persistent && p.QoS == 2 {
		u.publish.PacketID = p.PacketID
	}
	in.submitted = true
	u.unapplied.Add(1)

	// The publish must not overtake commands that still wait in the backlog.
	stream := c.broker.config.Stream
	in.postponed = in.postponed && c.backlog.exceeds(0)
	early := u.trackEarly(&token)
	if !in.postponed {
		if err := stream.TrySubmit(c.streamKey, &u.publish, token); err == nil {
			return u.deliverEarly(early)
		}
	}

	// The publish has to wait: in the backlog, or here.
	if c.version == mqtt.V5 && p.QoS > 0 {
		u.postpone(token)
		return nil
	}
	c.awaitBacklog(0)
	in.postponed = false
	c.source.Pause()
	if err := stream.Submit(c.ctx, c.streamKey, &u.publish, token); err != nil {
		return errUnavailable
	}
	return nil
}

// submitCommand submits a command other than a publish, after everything that the reader has
// submitted. It blocks only while the backlog is too large. The argument size is the number of
// bytes that the command counts in the backlog.
func (c *client) submitCommand(cmd replica.Command, token replica.Token, size int) {
	in := &c.input
	in.submitted = true
	in.postponed = in.postponed && c.backlog.exceeds(0)
	if !in.postponed {
		if err := c.broker.config.Stream.TrySubmit(c.streamKey, cmd, token); err == nil {
			return
		}
	}

	in.postponed = true
	c.backlog.add(postponed{cmd: cmd, token: token, size: size})
	c.awaitBacklog(c.backlogLimit())
}

// countResults records that n publishes have been applied or abandoned, and wakes awaitAll if no
// other is outstanding.
func (u *publisher) countResults(n int32) {
	left := u.unapplied.Add(-n)
	if left <= 0 {
		u.caughtUp.Raise()
	}
}

// awaitAll waits until the client's earlier publishes are applied, so that its next request sees
// them. Without a quorum it stops waiting.
func (u *publisher) awaitAll() error {
	c := u.client
	if u.unapplied.Load() == 0 {
		return nil
	}

	c.source.Pause()
	for u.unapplied.Load() > 0 && !c.broker.config.State.Stalled() {
		if !u.caughtUp.Signal().Wait(c.ctx, quorumPoll) {
			return errClosing
		}
	}
	return nil
}

// postpone puts the publish into the backlog. It blocks only while the backlog is too large.
func (u *publisher) postpone(token replica.Token) {
	c := u.client
	c.input.postponed = true
	cmd := u.publish
	m := &cmd.Message
	u.detach(m)

	c.backlog.add(postponed{
		cmd:      &cmd,
		token:    token,
		size:     messageSize(m) + cmd.Instructions.Size(),
		deadline: time.Now().Add(c.broker.config.ConnectTimeout),
	})
	c.ReleasePacket(0) // the message is now charged as part of the backlog
	c.awaitBacklog(c.backlogLimit())
}

// detach copies a message that may point into the read buffer. A message larger than that buffer
// needs no copy, unless a hook changed it.
func (u *publisher) detach(m *replica.Message) {
	if u.client.broker.config.Hooks.Publish != nil || len(m.Payload)+len(m.Properties) <= netio.BufferSize {
		m.Detach()
	}
}

// ForgetMessage drops the reference to the client's last published message, so that its memory can
// be freed.
func (c *client) ForgetMessage() {
	c.publisher.publish.Message = replica.Message{}
	c.publisher.publish.Instructions = nil
}

// answerUnadmitted answers a publish that Config.Admit keeps out of the stream.
func (u *publisher) answerUnadmitted(token replica.Token, code mqtt.ReasonCode) error {
	if code != mqtt.Success {
		u.client.broker.counters.RefusedPublishes.Add(1)
		return u.refuse(token, code)
	}
	u.client.outbox.answer(token, u.notOrdered(token, code))
	return nil
}

// markBirth has the state machine retain a copy of a Sparkplug birth message.
func (b *Broker) markBirth(p *replica.Publish) {
	if b.config.Sparkplug && topic.IsBirth(p.Message.Topic) && b.supports(level.Sparkplug) {
		p.Instructions = cmp.Or(p.Instructions, &replica.Instructions{})
		p.Instructions.Certify = true
	}
}
