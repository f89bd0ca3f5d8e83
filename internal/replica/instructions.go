package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Instructions say under which conditions and when a message is published. They need
// level.Instructions.
type Instructions struct {
	// If lists conditions. Unless all of them hold, the outcome is Unmet.
	If []Condition

	// Once is the message's ID. The outcome is Repeated if a message with this ID took effect
	// within OnceWindow. It is "" if there is no ID, and always for a will.
	Once string

	// Quiet says that the client gets a successful acknowledgement even if the outcome is Unmet,
	// because MQTT 3 cannot report a failure. At QoS 2 the client then sends PUBREL, so the packet
	// identifier is kept until that Release.
	Quiet bool

	// Timer, if not nil, sets or cancels a timer. The message is not published now.
	Timer *Timer

	// Certify says that a birth message of Sparkplug is published once more, retained, below
	// topic.CertificatePrefix. A timer ignores it.
	Certify bool

	// Bid lets the winner of a bid get the outcome Repeated if it sends its packet again.
	Bid Bid

	// Until makes the message an owned value. It must pass CheckOwned.
	Until Until

	// More makes the publish atomic: these messages follow its own (atomic.go). All must pass
	// CheckAtomic, and have the same QoS. It needs level.AtomicPublishes.
	More []Message
}

// Answer is the result of a Publish with Instructions.
type Answer struct {
	// Position and Time describe a message that depends on the outcome. Applied: this message, or
	// with a Timer the Publish that set or cancelled the timer. Repeated: the first message with
	// the same ID, or the winning bid. Unmet: the retained message that the failed condition found;
	// they are zero if it found none.
	Position
	Time int64 // like Result.Time: consensus time minus the cluster's long pauses

	// Failed is the index in Instructions.If of the first condition that does not hold, if the
	// outcome is Unmet. If it is Full or Refused, Failed counts the messages of an atomic publish.
	Failed int

	// Timer is TimerCancelled or TimerAbsent if the outcome is Repeated and the first message had
	// that Result.Timer, from level.RepeatedCancels on.
	Timer TimerChange
}

// follow publishes a message as its instructions say. It checks for a repeated ID before it tests
// the conditions. Otherwise a retry could be reported as Unmet, because the first attempt has
// changed the state that the conditions test.
func (m *Machine) follow(s *session, p *Publish, res *Result) Outcome {
	in := p.Instructions
	res.Answer = m.firstAnswer(s, in, &p.Message)
	if res.Answer != nil {
		return Repeated
	}

	res.Answer = m.unmet(s, in.If, &p.Message)
	if res.Answer != nil {
		m.counts.ConditionsFailed++
		return Unmet
	}
	if in.Once != "" && !m.mayRemember(s.account, in.Once) {
		return Full
	}

	// Take the position first, because publishing advances it.
	answer := Answer{Position: m.position(), Time: m.time}

	// A stored pointer into p would keep the conditions in memory, where no limit counts them.
	msg := new(p.Message)

	var outcome Outcome
	switch {
	case in.Timer != nil:
		outcome, res.Timer = m.followTimer(s, in.Timer, msg)
	case len(in.More) > 0:
		outcome = m.publishAll(s, in.messages(msg), res)
	default:
		outcome = m.publishMessage(s, msg, in, res)
	}
	if outcome != Applied {
		return outcome
	}

	if in.Until.Term != 0 {
		m.own(s, msg.Topic, in.Until)
	}
	if in.Certify && in.Timer == nil {
		m.certify(s, msg, res)
	}

	res.Answer = &answer
	m.noteBid(in, msg)
	if in.Once != "" {
		m.rememberFirst(s, in, res)
	}
	return Applied
}

// certify publishes the retained copy of a birth message.
func (m *Machine) certify(s *session, birth *Message, res *Result) {
	if !topic.IsBirth(birth.Topic) {
		return
	}

	certificate := *birth
	certificate.Topic = topic.CertificatePrefix + birth.Topic
	certificate.Retain = true
	m.publishUnattended(s, certificate.Keep(), false, res)

	// If the new certificate found no room, hosts must not take the old one for current.
	old, _ := m.retained.topics.Get(certificate.Topic)
	if old != nil && old.Index != m.index {
		m.retained.remove(old)
	}
}

// The flags of the encoding of Instructions.
const (
	instructionsQuiet = 1 << iota
	instructionsTimer
	instructionsCertify
	instructionsBid
	instructionsUntil
	instructionsMore
	instructionsEnd
)

// Size returns an upper bound on the bytes that the instructions take, encoded or in memory. The
// receiver may be nil.
func (in *Instructions) Size() int {
	if in == nil {
		return 0
	}

	const fixed = 64
	size := fixed + len(in.Once) + in.Timer.size()
	for i := range in.If {
		size += fixed + len(in.If[i].Topic)
	}
	for i := range in.More {
		size += in.More[i].size()
	}
	return size
}

// appendPrefix appends the instructions as the prefix of a Publish or Connect. It appends nothing
// if they are nil.
func (in *Instructions) appendPrefix(dst []byte) []byte {
	if in == nil {
		return dst
	}

	flags := bit(in.Quiet, instructionsQuiet) |
		bit(in.Timer != nil, instructionsTimer) |
		bit(in.Certify, instructionsCertify) |
		bit(in.Bid.PacketID != 0, instructionsBid) |
		bit(in.Until.Term != 0, instructionsUntil) |
		bit(len(in.More) > 0, instructionsMore)
	dst = append(dst, kindInstructions, flags)
	dst = appendString(dst, in.Once)
	dst = appendConditions(dst, in.If)
	if in.Timer != nil {
		dst = in.Timer.append(dst)
	}
	if in.Bid.PacketID != 0 {
		dst = in.Bid.append(dst)
	}
	if in.Until.Term != 0 {
		dst = in.Until.append(dst)
	}
	if len(in.More) > 0 {
		dst = appendMore(dst, in.More)
	}
	return dst
}

// instructions reads what appendPrefix wrote after the kind.
func (d *decoder) instructions() *Instructions {
	d.require(level.Instructions)

	flags := d.flags(instructionsEnd)
	in := &Instructions{
		Quiet:   flags&instructionsQuiet != 0,
		Certify: flags&instructionsCertify != 0,
		Once:    string(d.Block(MaxOnce)),
		If:      d.conditions(),
	}
	if flags&instructionsTimer != 0 {
		in.Timer = d.timer()
	}
	if flags&instructionsBid != 0 {
		in.Bid = d.bid()
	}
	if flags&instructionsUntil != 0 {
		in.Until = d.until()
	}
	if flags&instructionsMore != 0 {
		in.More = d.moreMessages()
	}
	return in
}

// instructed reads instructions and the command that they belong to.
func (d *decoder) instructed() Command {
	in := d.instructions()
	kind := d.Byte()

	switch kind {
	case kindPublish, kindPublishOnce:
		p := d.fields(kind).(*Publish)
		p.Instructions = in
		d.checkInstructions(in, &p.Message)
		return p
	case kindConnect:
		c := d.connect()
		c.WillInstructions = in
		d.checkWillInstructions(in, c.Will)
		return c
	}

	d.Fail("a command has instructions but no message")
	return nil
}

// checkInstructions fails unless a published message can have the instructions.
func (d *decoder) checkInstructions(in *Instructions, msg *Message) {
	if in.Until.Term != 0 {
		d.check(in.CheckOwned(msg) == nil, "a message that cannot be owned has a term")
	}
	if len(in.More) > 0 {
		d.checkAtomic(in, msg)
	}
}

// checkWillInstructions fails unless a will, which may be nil, can have the instructions.
func (d *decoder) checkWillInstructions(in *Instructions, will *Message) {
	d.check(will != nil, "there are instructions for a will, but no will")
	d.check(in.Once == "", "a will has a deduplication ID")
	d.check(in.Bid.PacketID == 0, "a will has a packet identifier")
	d.check(in.Until.Term == 0, "a will is an owned value")
	d.check(len(in.More) == 0, "a will has further messages")
}
