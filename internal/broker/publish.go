package broker

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/netio"
	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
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

	caughtUp pace.LazySignal // raised when unapplied falls to 0, and when a request is ordered

	leaving   atomic.Pointer[leaving]            // nil until the client is sent away
	interrupt atomic.Pointer[context.CancelFunc] // ends a publish's wait for room; nil if none waits

	aliases []string        // topics by alias minus 1; "" if the alias is not defined
	publish command.Publish // reused for every PUBLISH
	allowed *allowedTopic   // nil until trust.toml has allowed a topic
	chain   *chain          // nil unless the client is a bridge
	rate    quota.Rate
	pauses  pauses
	slowed  atomic.Pointer[slowdown] // nil while the client is within its rate, and is not read ahead
}

// receive handles a PUBLISH from the client.
func (pub *publisher) receive(p *mqtt.Publish) error {
	token := effect.Token{Owner: &pub.client.publisher, PacketID: p.PacketID, Kind: p.QoS}
	pub.readChain(p)
	f := pub.track(p)
	if f == nil {
		return withTopic(pub.process(p, token), p.Topic)
	}

	token.Owner = f
	err := pub.process(p, token)
	if err != nil {
		pub.notOrdered(token, codeOf(err))
	}
	return withTopic(err, p.Topic)
}

// track returns a trackedPublish if an embedding program or a trace wants the result of the
// publish, and otherwise nil.
func (pub *publisher) track(p *mqtt.Publish) (f *trackedPublish) {
	c := pub.client
	if c.program != nil && c.program.ordered != nil {
		f = c.program.track(c)
	}
	if c.broker.config.Tracer.On() {
		f = pub.traceReceived(p, f)
	}
	return f
}

// process checks a PUBLISH, and then submits or refuses it. An error ends the connection.
func (pub *publisher) process(p *mqtt.Publish, token effect.Token) error {
	c := pub.client

	// The connection may have been closed while the reader waited for its turn.
	if c.ctx.Err() != nil && !pub.isAccepted() {
		return errClosing
	}

	// The message ages while it waits for the rate limit or a hook, too.
	pub.publish.Arrived = 0
	if p.HasExpiry {
		pub.publish.Arrived = c.broker.Arrival(0)
		pub.trackArrival(&token)
		pub.noteArrival()
	}

	c.broker.counters.Received.Add(1)
	c.received.messages.Add(1)
	if err := pub.limitRate(p); err != nil {
		return err
	}
	if err := pub.resolveAlias(p); err != nil {
		return err
	}
	pub.awaitSubscriptions()
	if err := pub.awaitLevel(p); err != nil {
		return err
	}

	if p.QoS > 0 {
		fresh, err := pub.isFresh(p)
		switch {
		case errors.Is(err, errClosing) && pub.isAccepted():
		case err != nil:
			return err
		case !fresh:
			pub.notOrdered(token, mqtt.Success)
			return nil
		}
	}

	pub.publish.Checksum = 0
	if p.QoS == 2 && c.persistent && c.broker.supports(level.ReusedPacketIDs) {
		pub.publish.Checksum = checksumOf(p)
	}
	if pub.isDuplicate(p) {
		pub.releaseIfReused(p)
	}

	// Translate and read instructions first: limits and permissions apply to the resulting topic.
	p.Topic = c.fromEMQXTopic(p.Topic)
	var bad error
	mayInstruct := len(p.Forward) > 0 && mqtt.MayInstruct(p.Forward)
	if topic.IsForm(p.Topic) || mayInstruct {
		bad = pub.readInstructions(p, &token)
	}

	if pub.isDuplicate(p) {
		pub.repeatPubrec(token)
		return nil
	}

	if bad != nil {
		in := instructedBy(token)
		in.Once = "" // so that a bad value is refused even in a repeated publish
		in.verdict.reason = bad.Error()
		return pub.refuseInstructed(token, mqtt.ImplementationSpecificError)
	}
	if in := instructedBy(token); in != nil && in.Atomic != nil {
		return pub.submitAtomic(p, token)
	}

	direct := c.broker.isDirect(p.Topic) // must precede mayPublish
	if r := c.checkPublish(p, instructedBy(token)); r != nil {
		return pub.reject(token, r)
	}
	return pub.submit(p, direct, token)
}

// isFresh passes a PUBLISH at QoS 1 or 2 to the session, and reports whether it is a new message. It
// pauses the publisher while too many earlier ones have no answer.
func (pub *publisher) isFresh(p *mqtt.Publish) (fresh bool, _ error) {
	c := pub.client
	for {
		fresh, err := c.outbox.receivePublish(p)
		if !errors.Is(err, errWindowFull) {
			return fresh, err
		}

		if err := pub.pause(p, c.outbox.awaitWindow); err != nil {
			return false, err
		}
	}
}

// rejection says why a message does not pass checkPublish.
type rejection struct {
	why    *cause.Cause // if the client is disconnected
	code   mqtt.ReasonCode
	denied bool // the message is valid, but not permitted
	reason string
}

var (
	invalidTopic  = &rejection{cause.Topic, mqtt.TopicNameInvalid, false, "the topic is reserved, or exceeds a limit"}
	deniedTopic   = &rejection{cause.PublishDenied, mqtt.NotAuthorized, true, "the topic is not permitted"}
	deniedPayload = &rejection{
		cause.PayloadTooLarge, mqtt.ImplementationSpecificError, true, "the payload exceeds max-payload-size",
	}
	invalidPayload = &rejection{cause.PayloadFormat, mqtt.PayloadFormatInvalid, false, "the payload is not UTF-8"}
	unsafeTopic    = &rejection{cause.UnsafeText, mqtt.TopicNameInvalid, false, mqtt.ErrUnsafeText.Error()}
	unsafeProperty = &rejection{cause.UnsafeText, mqtt.ImplementationSpecificError, false, mqtt.ErrUnsafeText.Error()}

	// probeAnswer is what the client of a probe expects, so it is neither counted nor logged.
	probeAnswer = &rejection{why: cause.Topic, code: mqtt.TopicNameInvalid}
)

// checkPublish checks a message against the client's permissions and limits. It returns nil if the
// message passes. isClosedFor must know the same checks.
func (c *client) checkPublish(p *mqtt.Publish, in *instructed) *rejection {
	counters := &c.broker.counters
	clears := p.Retain && len(p.Payload) == 0
	switch {
	case in != nil && in.Once != "" && p.Topic == topic.Probe && !clears:
		return probeAnswer
	case !c.checkTopicName(p.Topic, clears):
		counters.RefusedTopics.Add(1)
		return invalidTopic
	case !c.maySend(in, p.Topic, p.QoS, p.Retain, len(p.Payload) == 0):
		counters.DeniedPublishes.Add(1)
		c.logRefusal("publish denied, the topic is not permitted", zap.String("topic", p.Topic))
		return deniedTopic
	case c.initialLimits.MaxPayloadSize > 0 && len(p.Payload) > c.initialLimits.MaxPayloadSize:
		counters.DeniedPublishes.Add(1)
		c.logRefusal("publish denied, the payload exceeds max-payload-size", zap.String("topic", p.Topic))
		return deniedPayload
	case !mqtt.FitsPayload(p.Forward, p.Payload):
		counters.InvalidPayloads.Add(1)
		return invalidPayload
	case !clears && c.refusesText(p.Topic, p.Forward): // what is already retained must be deletable
		if mqtt.SafeText(p.Topic) {
			return unsafeProperty
		}
		return unsafeTopic
	}
	return nil
}

func (pub *publisher) reject(token effect.Token, r *rejection) error {
	if !r.denied && r != probeAnswer { // a denial is logged where it is decided
		pub.client.logRefusal("publish refused", zap.String("reason", r.reason))
	}

	if r.denied || pub.client.dropsDenied() {
		return pub.deny(token, r.why, r.code)
	}
	return pub.refuse(token, r.why, r.code)
}

// isDuplicate reports whether the state machine already has this message at QoS 2, from an earlier
// connection. The answer is then PUBREC, even if permissions or limits have changed since
// [MQTT-4.3.3-10]. A refusal would let the client reuse a packet identifier that the state machine
// still holds, and its next message with that identifier would be dropped as a duplicate.
func (pub *publisher) isDuplicate(p *mqtt.Publish) bool {
	return p.QoS == 2 && pub.client.resumed != nil && pub.client.resumed.unreleased.Has(p.PacketID)
}

// resolveAlias sets the topic that an alias stands for, or defines the alias [MQTT-3.3.2-8].
func (pub *publisher) resolveAlias(p *mqtt.Publish) error {
	if p.TopicAlias == 0 {
		return nil
	}
	alias := int(p.TopicAlias)
	if alias > pub.client.initialLimits.MaxTopicAliases {
		return cause.TopicAlias.Err("")
	}

	for len(pub.aliases) < alias {
		pub.aliases = append(pub.aliases, "")
	}
	if p.Topic != "" {
		pub.aliases[alias-1] = p.Topic
		return nil
	}

	p.Topic = pub.aliases[alias-1]
	if p.Topic == "" {
		return cause.TopicAlias.ErrWithCode(mqtt.ProtocolError, "the alias is not defined")
	}
	return nil
}

// topicOf returns the topic of a PUBLISH whose alias is not resolved yet, or "" if it has none.
func (pub *publisher) topicOf(p *mqtt.Publish) string {
	if alias := int(p.TopicAlias); p.Topic == "" && alias > 0 && alias <= len(pub.aliases) {
		return pub.aliases[alias-1]
	}
	return p.Topic
}

// getsAnswer reports whether a publish is answered: by an acknowledgement, by a result message, or
// by a call to an embedding program.
func getsAnswer(token effect.Token) bool {
	in := instructedBy(token)
	_, p := trackedBy(token)
	return token.Kind > 0 || p != nil || in != nil && in.Reply
}

// refuse refuses an invalid publish. Without an answer, and always in MQTT 3, that is only possible
// by closing the connection.
func (pub *publisher) refuse(token effect.Token, why *cause.Cause, code mqtt.ReasonCode) error {
	if !getsAnswer(token) || pub.client.version != mqtt.V5 {
		return benignError{why.ErrWithCode(code, "")}
	}
	pub.client.outbox.answer(token, pub.notOrdered(token, code))
	return nil
}

// submit submits a publish. While the stream is full, publishes at QoS 1 and 2 wait in the
// client's backlog, from which another goroutine submits them. At QoS 0 the publisher is paused
// (docs/reference/semantics.md, "Overload").
func (pub *publisher) submit(p *mqtt.Publish, direct bool, token effect.Token) error {
	c := pub.client
	setMessage(&pub.publish.Message, p)
	pub.publish.Message.Direct = direct
	if err := c.callPublishHook(&pub.publish.Message); err != nil {
		return pub.refusedByHook(token, err)
	}

	// The hook may have changed the message, so its conditions are checked only now.
	instructed := instructedBy(token)
	if instructed != nil {
		code, err := instructed.check(c, &pub.publish.Message, p.Topic)
		if err != nil {
			return err
		}
		if code.Failed() {
			return pub.refuseInstructed(token, code)
		}
	}
	pub.publish.Instructions = instructed.instructions()
	c.broker.markBirth(&pub.publish)
	if why := pub.checkTrust(); why != nil {
		return pub.refuseForbidden(token, why)
	}
	pub.giveExpiry(&token)

	if admit := c.broker.config.Admit; admit != nil {
		code, order := admit(&pub.publish.Message)
		if !order && code == mqtt.QuotaExceeded {
			order = c.holdsBackTimer(instructed, pub.publish.Message.Topic)
		}
		if !order {
			return pub.answerUnadmitted(token, code)
		}
	}

	bypassed := pub.tryBypass(p, token)
	if bypassed {
		return nil
	}
	return pub.submitChecked(p, token)
}

// setMessage sets m to the message of a PUBLISH.
func setMessage(m *command.Message, p *mqtt.Publish) {
	*m = command.Message{
		Topic:      p.Topic,
		Payload:    p.Payload,
		Properties: p.Forward,
		Expiry:     p.Expiry,
		HasExpiry:  p.HasExpiry,
		QoS:        p.QoS,
		Retain:     p.Retain,
	}
}

// submitChecked submits pub.publish, which has passed all checks but that of the node's memory.
func (pub *publisher) submitChecked(p *mqtt.Publish, token effect.Token) error {
	c := pub.client
	pub.giveUpRetaining(token)
	if !pub.publish.Message.Retain && pub.mayPass(token) {
		return pub.pass(token)
	}
	if pub.lacksMemory() {
		return pub.refuseForMemory(token)
	}
	pub.noteProvisional(p, token)

	// The state machine needs the packet identifier to recognize a repeat on a later connection.
	pub.publish.PacketID = 0
	if c.persistent && p.QoS == 2 {
		pub.publish.PacketID = p.PacketID
	}
	pub.publish.Link = pub.chain.nextLink(p.QoS)
	c.broker.markArrival(&pub.publish)
	pub.trackExpiry(token)
	return pub.enterStream(p, token)
}

// enterStream hands the publish to the stream, or makes it wait for room.
func (pub *publisher) enterStream(p *mqtt.Publish, token effect.Token) error {
	c := pub.client
	in := &c.input
	in.submitted = true

	// The publish must not overtake commands that still wait in the backlog.
	in.postponed = in.postponed && c.backlog.exceeds(0)

	// Count first, so that sendAway either waits for this publish or is noticed here.
	pub.unapplied.Add(1)
	if c.isLeaving() {
		pub.ignore(token)
		return nil
	}

	early := pub.trackEarly(p, &token)
	if !in.postponed {
		if err := c.broker.config.Stream.TrySubmit(c.streamKey, &pub.publish, token); err == nil {
			pub.keepEarly(early)
			return pub.deliverEarly(early)
		}
	}

	// The publish has to wait: in the backlog, or here.
	if token.Kind > 0 {
		pub.postpone(token)
		return nil
	}
	if pub.mayPass(token) {
		return pub.passUnretained(token)
	}
	if err := pub.pauseForBacklog(0); err != nil {
		return err
	}
	in.postponed = false
	if err := pub.pauseToSubmit(token); err != nil {
		if !c.isLeaving() {
			return errUnavailable
		}
		pub.ignore(token)
		return nil
	}
	pub.keepEarly(early)
	return nil
}

// submitCommand submits a command other than a publish, after everything that the reader has
// submitted. It blocks only while the backlog is too large. The argument size is the number of
// bytes that the command counts in the backlog.
func (c *client) submitCommand(cmd command.Command, token effect.Token, size int) {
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
	c.awaitBacklog(c.ctx, c.backlogLimit())
}

// countResults records that n publishes have been applied or abandoned, and wakes awaitAll if no
// other is outstanding. Their answers must be queued by now, since a leaving client is disconnected.
func (pub *publisher) countResults(n int32) {
	left := pub.unapplied.Add(-n)
	if left <= 0 {
		pub.caughtUp.Raise()
		pub.client.leaveIfAnswered()
	}
}

// awaitAll waits until the client's earlier publishes are applied, so that its next request sees
// them. Without a quorum it stops waiting.
func (pub *publisher) awaitAll() error {
	c := pub.client
	if pub.unapplied.Load() == 0 {
		return nil
	}

	c.source.Pause()
	for pub.unapplied.Load() > 0 && !c.broker.config.State.Stalled() {
		if hurry := c.broker.config.Hurry; hurry != nil {
			hurry()
		}
		if !pub.caughtUp.Signal().Wait(c.ctx, quorumPoll) {
			return errClosing
		}
	}
	return nil
}

// postpone puts the publish into the backlog. It blocks only while the backlog is too large.
func (pub *publisher) postpone(token effect.Token) {
	c := pub.client
	c.input.postponed = true
	cmd := pub.publish
	m := &cmd.Message
	pub.detach(m)

	c.backlog.add(postponed{
		cmd:      &cmd,
		token:    token,
		size:     messageSize(m) + cmd.Instructions.Size(),
		deadline: time.Now().Add(c.broker.config.ConnectTimeout),
	})
	c.ReleasePacket(0)                        // the message is now charged as part of the backlog
	_ = pub.pauseForBacklog(c.backlogLimit()) // the next packet finds the connection closed
}

// detach copies a message that may point into the read buffer. A message larger than that buffer
// takes over its packet's memory instead, unless a hook changed it.
func (pub *publisher) detach(m *command.Message) {
	c := pub.client
	if c.broker.config.Hooks.Publish != nil || len(m.Payload)+len(m.Properties) <= netio.BufferSize {
		m.Detach()
	} else {
		c.source.KeepPacket()
	}
}

// ForgetMessage drops the reference to the client's last published message, so that its memory can
// be freed.
func (c *client) ForgetMessage() {
	c.publisher.publish.Message = command.Message{}
	c.publisher.publish.Instructions = nil
}

// answerUnadmitted answers a publish that Config.Admit keeps out of the stream.
func (pub *publisher) answerUnadmitted(token effect.Token, code mqtt.ReasonCode) error {
	if code != mqtt.Success {
		pub.client.broker.counters.RefusedPublishes.Add(1)
		return pub.refuse(token, cause.BridgeFull, code)
	}
	pub.client.outbox.answer(token, pub.notOrdered(token, code))
	return nil
}

// markBirth has the state machine retain a copy of a Sparkplug birth message.
func (b *Broker) markBirth(p *command.Publish) {
	if b.config.Sparkplug && topic.IsBirth(p.Message.Topic) && b.supports(level.Sparkplug) {
		p.Instructions = cmp.Or(p.Instructions, &command.Instructions{})
		p.Instructions.Certify = true
	}
}
