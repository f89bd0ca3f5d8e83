package replica

import (
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// follow publishes a message as its instructions say. It checks for a repeated ID before it tests
// the conditions. Otherwise a retry could be reported as Unmet, because the first attempt has
// changed the state that the conditions test.
func (m *Machine) follow(from *publisher, s *session, p *command.Publish, res *effect.Result) effect.Outcome {
	in := p.Instructions
	res.Answer = m.firstAnswer(from, in, &p.Message)
	if res.Answer != nil {
		return effect.Repeated
	}

	res.Answer = m.unmet(from, in.If, &p.Message)
	if res.Answer != nil {
		m.step.Counts.ConditionsFailed++
		return effect.Unmet
	}
	if in.Once != "" && !m.once.MayRemember(from.account, in.Once) {
		return effect.Full
	}

	// Take the position first, because publishing advances it.
	answer := effect.Answer{Position: m.step.Position(), Time: m.step.Time}

	// A stored pointer into p would keep the conditions in memory, where no limit counts them.
	msg := new(p.Message)

	var outcome effect.Outcome
	switch {
	case in.Timer != nil:
		outcome, res.Timer = m.timers.Follow(m.timerClient(from, s != nil), in.Timer, msg)
	case len(in.More) > 0:
		outcome = m.publishAll(from, in.Messages(msg), res)
	default:
		outcome = m.publishMessage(from, msg, in, res)
	}
	if outcome != effect.Applied {
		return outcome
	}

	if in.Until.Term != 0 {
		m.own(from, s, msg.Topic, in.Until)
	}
	if in.Certify && in.Timer == nil {
		m.certify(from, msg, res)
	}

	res.Answer = &answer
	m.retained.noteBid(in, msg)
	if in.Once != "" {
		m.once.Remember(from.namespace(), in, res)
	}
	return effect.Applied
}

// certify publishes the retained copy of a birth message.
func (m *Machine) certify(from *publisher, birth *command.Message, res *effect.Result) {
	if !topic.IsBirth(birth.Topic) {
		return
	}

	certificate := *birth
	certificate.Topic = topic.CertificatePrefix + birth.Topic
	certificate.Retain = true
	m.publishUnattended(from, certificate.Keep(), false, res)

	// If the new certificate found no room, hosts must not take the old one for current.
	old, _ := m.retained.topics.Get(certificate.Topic)
	if old != nil && old.Index != m.step.Index {
		m.retained.remove(old)
	}
}

// firstAnswer returns the Answer to the message that this one repeats, or nil. That is the first
// message with its ID, or else its winning bid. IDs are per user, or per client if anonymous
// (see namespace).
func (m *Machine) firstAnswer(from *publisher, in *command.Instructions, msg *command.Message) *effect.Answer {
	if first := m.once.FirstAnswer(from.namespace(), in.Once); first != nil {
		return first
	}
	return m.retained.wonBid(from, in, msg)
}

// FirstAnswer returns the Answer that a connection would get for a message, if the outcome would be
// Repeated, and otherwise nil. The message is needed only if it is a resent bid.
func (m *Machine) FirstAnswer(conn command.Conn, in *command.Instructions, msg *command.Message) *effect.Answer {
	if s := m.node(conn.Node).connections[conn.Number]; s != nil && s.conn == conn {
		return m.firstAnswer(&s.publisher, in, msg)
	}
	return nil
}
