package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// A direct message has the topic $to/<client id>/… and goes to one session. It has no Deliver
// effect, so no subscription, history, bridge or receipt ever sees it.
//
// The publisher's node sets Message.Direct when it checks the permission to send direct messages.
// So a message or will that was accepted below level.DirectMessages stays an ordinary message, even
// if its topic begins with $to/ and it is published after the upgrade.

// sendDirect sends a direct message. If the recipient's queue has no room, sendDirect returns the
// recipient and the message, and otherwise nil. Such a recipient is not disconnected with an
// Overflow effect, because it did not ask for the message.
func (m *Machine) sendDirect(from *publisher, msg *command.Message, res *effect.Result) (full *session, b *body) {
	msg = msg.Keep()
	b = m.newBody(msg, m.step.Time, m.step.Position())
	if m.step.Level >= level.Shares {
		b.sender = from.account
	}

	recipient := topic.Recipient(msg.Topic)
	to := m.sessions.byClient[recipient]
	if to != nil && m.hasEnded(to) {
		to = nil
	}
	if to != nil && msg.QoS > 0 && !msg.Expired() && !m.fits(to, b, 0) {
		m.countUnqueued(m.whyFull(to, b, 0))
		return to, b
	}

	// A message that was retained on the topic below level.DirectMessages can still be deleted.
	if msg.Retain && len(msg.Payload) == 0 {
		m.retain(from, msg, 0)
	}

	if to == nil {
		m.step.Counts.DirectUnknown++
		absent := loss.Owner{Kind: loss.Client, Name: recipient}
		m.step.Lose(loss.RecipientAbsent, absent, uint64(limit.OneIf(msg.QoS > 0)))
		m.addPublishEffect(effect.Undeliverable, from, msg, res)
		return nil, nil
	}

	m.step.Counts.Direct++
	m.addPublishEffect(effect.Direct, from, msg, res)
	if msg.Expired() {
		m.loseExpired(from, msg)
	} else {
		m.send(to, pending{body: b, qos: msg.QoS}, res)
	}
	return nil, nil
}

// discardDirect removes the direct messages that wait for a session, because another user
// resumes it.
func (all *waitingMessages) discardDirect(s *session) {
	for _, p := range s.queue.where(func(p *pending) bool { return p.body.message.Direct }) {
		all.loseDelivery(loss.RecipientChanged, s, &p.pending)
		all.complete(&s.queue, p.number)
		all.step.Counts.DirectDiscarded++
	}
	s.queue.compact()
}
