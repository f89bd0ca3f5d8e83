package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// A direct message has the topic $to/<client id>/… and goes to one session. It has no Deliver effect, so no subscription, history, bridge
// or receipt ever sees it.
//
// The publisher's node sets Message.Direct when it checks the permission for that. So a message or will that was accepted below
// level.Queues stays an ordinary one, whatever its topic and whenever it is published.

// sendDirect sends a direct message. If the recipient has no room for it, sendDirect returns the recipient and the body, and otherwise nil.
// A full recipient gets no Overflow, because it did not ask for the message.
func (m *Machine) sendDirect(from *session, msg *Message, res *Result) (full *session, b *body) {
	msg = msg.Keep()
	to, b := m.clients[topic.Recipient(msg.Topic)], m.newBody(msg, m.time, m.position())
	if m.level >= level.Shares {
		b.sender = from.account
	}
	if to != nil && msg.QoS > 0 && !m.fits(to, b, 0) {
		m.counts.QueueRefused++
		return to, b
	}
	if msg.Retain && len(msg.Payload) == 0 { // deletes a message that was retained on the topic below level.Queues
		m.retain(from, msg)
	}
	if to == nil {
		m.counts.DirectUnknown++
		m.lose(loss.RecipientAbsent, loss.Owner{Kind: loss.Client, Name: topic.Recipient(msg.Topic)}, uint64(oneIf(msg.QoS > 0)))
		m.addPublishEffect(Undeliverable, from, msg, res)
		return nil, nil
	}
	m.counts.Direct++
	m.addPublishEffect(Direct, from, msg, res)
	m.send(to, pending{body: b, qos: msg.QoS}, res)
	return nil, nil
}

// discardDirect removes the direct messages that wait for a session, because another user resumes it.
func (m *Machine) discardDirect(s *session) {
	for _, p := range s.queue.where(func(p *pending) bool { return p.body.message.Direct }) {
		m.loseDelivery(loss.RecipientChanged, s, &p.pending)
		m.complete(&s.queue, p.number)
		m.counts.DirectDiscarded++
	}
	s.queue.compact()
}
