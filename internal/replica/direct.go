package replica

import (
	"github.com/foxmq/foxmq/internal/topic"
)

// A direct message, on $to/<client id>/…, goes to one session. It has no Deliver effect, so no subscription, history, bridge or
// receipt ever sees it.

func (m *Machine) isDirect(msg *Message) bool {
	return topic.IsDirect(msg.Topic) && m.level >= LevelWithQueues
}

// publishDirect is publish for a direct message. Once means that its packet identifier is to be held.
func (m *Machine) publishDirect(s *session, p *Publish, once bool, res *Result) Outcome {
	if !m.sendDirect(s, &p.Message, res) {
		return Full
	}
	if once {
		m.hold(s, p.PacketID)
	}
	return Applied
}

// sendDirect returns false if the recipient's queue is full. There is no Overflow then: the recipient did not ask for the message.
func (m *Machine) sendDirect(from *session, msg *Message, res *Result) bool {
	msg = msg.Keep()
	effect := Effect{Kind: Direct, Conn: from.conn, ClientID: from.client, User: from.user, Message: msg}
	to := m.clients[topic.Recipient(msg.Topic)]
	if to == nil {
		m.counts.DirectUnknown++
		effect.Kind = Undeliverable
		res.Effects = append(res.Effects, effect)
		return true
	}
	b := m.newBody(msg, m.time, m.place())
	if msg.QoS > 0 && !m.fits(to, b, 0) {
		m.counts.QueueRefused++
		return false
	}
	m.counts.Direct++
	res.Effects = append(res.Effects, effect)
	m.send(to, pending{body: b, qos: msg.QoS, direct: true}, res)
	return true
}

// discardDirect removes the direct messages that wait for a session, because another user resumes it.
func (m *Machine) discardDirect(s *session) {
	var numbers []uint64
	for number, p := range s.queue.from(0) {
		if p.direct {
			numbers = append(numbers, number)
		}
	}
	for _, number := range numbers {
		m.complete(&s.queue, number)
	}
	s.queue.tidy()
	m.counts.DirectDiscarded += uint64(len(numbers))
}

// reserveTopics prepares the rise to LevelWithQueues. Nobody could clear retained messages on the reserved topics later, and wills
// below $to/ were accepted without the permission that they need now.
func (m *Machine) reserveTopics() {
	m.discardRetained(topic.DirectPrefix + "+/#")
	m.discardRetained(topic.QueuePrefix + "+/#")
	for _, s := range m.clients {
		if s.will != nil && topic.IsDirect(s.will.Topic) {
			s.willAt.stop()
			m.setWill(s, nil)
			m.changes.touch(s)
		}
	}
}
