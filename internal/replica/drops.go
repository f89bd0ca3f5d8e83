package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

func (l *lane) owner() loss.Owner { return loss.Owner{Kind: loss.Queue, Name: l.name} }

// loseDelivery reports the loss of a delivery that is removed from a session's queue
// unfinished. It reports nothing if the client has sent PUBREC, or if the delivery is a copy of
// a retained message.
func (all *waitingMessages) loseDelivery(reason loss.Reason, s *session, p *pending) {
	switch {
	case p.received || p.replayed:
	case p.group() != "":
		all.step.Lose(reason, loss.Owner{Kind: loss.Group, Name: p.group()}, 1)
	default:
		all.step.Lose(reason, s.owner(), 1)
	}
}

// whyFull returns why a message does not fit into a session's queue. The argument own is the size of
// the delivery without its message.
func (m *Machine) whyFull(s *session, b *body, own int) loss.Reason {
	if m.waiting.roomInQueue(&s.queue, b, own) {
		return m.shortage(s, b, own)
	}
	return loss.SessionFull
}

// countUnqueued counts a delivery that has found no room, unless the cause was its user's quota. That
// says nothing about the cluster's limits.
func (m *Machine) countUnqueued(why loss.Reason) {
	if why != loss.QuotaFull {
		m.step.Counts.QueueRefused++
	}
}

// loseOverflow reports a delivery that a session has no room for, and closes its connection.
func (m *Machine) loseOverflow(s *session, why loss.Reason, res *effect.Result) {
	m.step.Lose(why, s.owner(), 1)
	m.countUnqueued(why)
	m.overflow(s, res)
}

// shortage returns why a delivery is refused although the session's own queue has room: a share, a
// quota or the cluster's limit.
func (m *Machine) shortage(s *session, b *body, own int) loss.Reason {
	if e := m.exceedsDelivery(s, b, own); e.Found() && m.waiting.roomInAll(b, own, m.step.DeliveryOverhead()) {
		return e.Reason
	}
	return loss.ClusterFull
}

// loseShared reports a message that no member of a shared subscription can take, if it was to be
// delivered at QoS 1 or 2. It returns the reason.
func (m *Machine) loseShared(g *group, b *body) loss.Reason {
	for _, h := range g.members {
		if min(h.qos, b.message.QoS) == 0 {
			continue
		}
		reason := loss.GroupFull
		owner := loss.Owner{Kind: loss.Group, Name: g.name}
		own := ownBytes(g.name, 1)
		if !m.waiting.roomInAll(b, own, m.step.DeliveryOverhead()) {
			reason = loss.ClusterFull
		} else if e := m.exceedsDelivery(h.session, b, own); e.Found() {
			reason, owner.User = e.Reason, e.Account.String()
		}
		m.step.Lose(reason, owner, 1)
		return reason
	}
	return loss.GroupFull
}

// loseQueue reports the deliveries left in the queue of an ending session as lost. It is called
// after reassignShared has moved deliveries of shared subscriptions to other members.
func (m *Machine) loseQueue(s *session) {
	reason := loss.SessionEnded
	if s.endAt.in != nil && s.endAt.at <= m.step.SessionTime() {
		reason = loss.SessionExpired
	}
	for _, p := range s.queue.from(0) {
		// No other member of the shared subscription could take the message.
		if p.qos == 1 && m.groups.byName[p.group()] != nil {
			m.waiting.loseDelivery(loss.GroupFull, s, p)
		} else {
			m.waiting.loseDelivery(reason, s, p)
		}
	}
}

// loseRefused reports the deliveries other than jobs that a worker has answered with an error. For
// other clients, their node does that. Below level.JobDetails, the numbers include deliveries that
// the node has withheld, and counted.
func (m *Machine) loseRefused(s *session, numbers []uint64) {
	if m.step.Level < level.JobDetails {
		return
	}
	for _, number := range numbers {
		if b, _ := s.queue.find(number); b != nil {
			m.step.Lose(loss.ClientRefused, s.owner(), 1)
		}
	}
}

// loseExpired reports a message that has expired before it was ordered, as its publisher's loss.
func (m *Machine) loseExpired(from *publisher, msg *command.Message) {
	m.step.Lose(loss.MessageExpired, from.owner(), uint64(limit.OneIf(msg.QoS > 0)))
}
