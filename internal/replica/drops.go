package replica

import "github.com/foxmq/foxmq/internal/replica/loss"

// The machine reports the acknowledged messages that it drops in Result.Drops. The reports are not part of the state or of any
// digest, so they are made at every level. A message that is refused is not lost, since its publisher is told; only
// refusals at a share or quota are reported (see allows).

// lose reports dropped messages.
func (m *Machine) lose(reason loss.Reason, owner loss.Owner, count uint64) {
	if last := len(m.drops) - 1; last >= 0 && m.drops[last].Reason == reason && m.drops[last].Owner == owner {
		m.drops[last].Count += count
	} else if count > 0 {
		m.drops = append(m.drops, loss.Drop{Reason: reason, Owner: owner, Count: count})
	}
}

func (s *session) owner() loss.Owner {
	return loss.Owner{Kind: loss.Client, Name: s.client, User: s.user}
}
func (l *lane) owner() loss.Owner   { return loss.Owner{Kind: loss.Queue, Name: l.name} }
func (b *bridge) owner() loss.Owner { return loss.Owner{Kind: loss.Bridge, Name: b.Name} }

// loseDelivery reports that a delivery leaves a session's queue unfinished. Nothing is lost if the client has confirmed a message at
// QoS 2, or if it is the copy of a retained one.
func (m *Machine) loseDelivery(reason loss.Reason, s *session, p *pending) {
	switch {
	case p.received || p.replayed:
	case p.group() != "":
		m.lose(reason, loss.Owner{Kind: loss.Group, Name: p.group()}, 1)
	default:
		m.lose(reason, s.owner(), 1)
	}
}

// loseOverflow reports a message that does not fit into a session's queue. Own is the result of pending.own.
func (m *Machine) loseOverflow(s *session, b *body, own int) {
	reason := loss.SessionFull
	if m.roomInQueue(&s.queue, b, own) {
		reason = m.shortage(s, b, own)
	}
	m.lose(reason, s.owner(), 1)
}

// shortage says why a delivery does not fit, if the session itself has room.
func (m *Machine) shortage(s *session, b *body, own int) loss.Reason {
	if e := m.exceedsDelivery(s, b, own); e.found() && m.roomInAll(b, own, m.overhead()) {
		return e.reason
	}
	return loss.ClusterFull
}

// loseShared reports a message that no member of a group can take, if the group wanted it at QoS 1 or 2.
func (m *Machine) loseShared(g *group, b *body) {
	for _, h := range g.members {
		if min(h.qos, b.message.QoS) == 0 {
			continue
		}
		reason, owner, own := loss.GroupFull, loss.Owner{Kind: loss.Group, Name: g.name}, ownBytes(g.name, 1)
		if !m.roomInAll(b, own, m.overhead()) {
			reason = loss.ClusterFull
		} else if e := m.exceedsDelivery(h.session, b, own); e.found() {
			reason, owner.User = e.reason, e.holder.String()
		}
		m.lose(reason, owner, 1)
		return
	}
}

// loseQueue reports what is left in the queue of a session that ends, after handOn.
func (m *Machine) loseQueue(s *session) {
	reason := loss.SessionEnded
	if s.endAt.in != nil && s.endAt.at <= m.time {
		reason = loss.SessionExpired
	}
	for _, p := range s.queue.from(0) {
		if p.qos == 1 && m.groups[p.group()] != nil { // the other members could not take it
			m.loseDelivery(loss.GroupFull, s, p)
		} else {
			m.loseDelivery(reason, s, p)
		}
	}
}

// loseBacklog reports that a bridge will not send the indexes before to. The machine does not know how many messages they have.
func (m *Machine) loseBacklog(b *bridge, to uint64, cause LossCause) {
	reasons := [lossCauses]loss.Reason{ByOperator: loss.BridgeSkipped, AtLimit: loss.BridgeFull, Gone: loss.BridgeGap}
	if b.Sends && to > b.Place {
		m.lose(reasons[cause], b.owner(), to-b.Place)
	}
}
