package replica

import "github.com/foxmq/foxmq/internal/cluster/level"

// Moving a delivery to another member of its shared subscription does not make the state grow. So
// neither a lowered limit nor the memory bound prevents it.

// move describes what reassignShared is moving.
type move struct {
	from     *account // nil unless reassignShared runs
	limit    tally    // of the queues that take the deliveries
	delivery pending
}

// newMove prepares to move a session's deliveries. If it has collected them under a higher limit,
// that limit applies to the other members too.
func (m *Machine) newMove(s *session) move {
	limit := m.queueLimit()
	if held := s.queue.ordinary(); held.count > limit.count || held.bytes > limit.bytes {
		limit = tally{int(m.highest(LimitSessionWaiting)), m.highest(LimitSessionWaitingBytes)}
	}
	return move{from: s.account, limit: limit}
}

// mayMove reports whether a session can take the delivery that is being moved, in the room that
// the delivery has. The argument own is its new size without the message.
func (m *Machine) mayMove(to *session, own int) bool {
	moving := &m.groups.moving
	p := &moving.delivery
	sameUser := to.account == moving.from

	switch {
	case !to.queue.ordinary().hasRoom(moving.limit, p.body.message.size()+own):
		return false
	case m.level < level.AgreedLimits:
		return sameUser && m.roomInAll(p.body, own, m.overhead())
	case p.room == inReserve:
		return sameUser || withinQuota(to.account, p.body, own)
	case !m.staysLoadable(int64(own - p.ownBytes())):
		return false
	}

	charge := tally{1, int64(p.body.chargeFor(to.account, own))}
	return sameUser || !m.exceedsTransfer(to.account, charge).found()
}
