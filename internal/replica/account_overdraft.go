package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// Some sessions of a user can fill its quota of waiting messages. Its other clients would then be
// closed at their first message, on every connection. So a connected session that holds little may
// overdraw the quota from the reserve. The sessions that hold the room get no new messages.
//
// The session's messages, and all that the user has in the reserve, must together fit into the quota.
// So a session gets at most half of the overdraft that is left, none exceeds the quota by itself,
// and the user holds at most twice its quota.
//
// The exception is a member of a group that yields its messages. It may have inherited the backlog that
// fills the quota, so only its messages in the reserve count.

// mayOverdraw reports whether the reserve takes one more delivery in spite of the user's quota.
func (all *waitingMessages) mayOverdraw(s *session, b *body, own int) bool {
	a, q := s.account, &s.queue
	if all.step.Level < level.Overdrafts || !s.connected || !a.HasQuota() {
		return false
	}

	// The sender pays for a direct message, and one from the history can wait there.
	if b.sender != nil || b.recalledBy != nil {
		return false
	}

	held := limit.Tally{Count: q.live - q.direct.Count, Bytes: q.bytes}
	if s.yields && s.memberships > 0 {
		held = q.reserved
	}

	size := b.message.Size() + own
	deliveries := int64(held.Count + 1)
	count := int64(a.Reserved.Count) + deliveries
	bytes := a.Reserved.Bytes + held.Bytes + int64(size) + deliveries*limit.DeliveryOverhead
	if count > a.Quota(limit.PoolWaiting) || bytes > a.Quota(limit.PoolWaitingBytes) {
		return false
	}
	return mayReserve(q.reserved, size) && all.reserveLends(a, b, own)
}

// reserveLends is reserveAdmits for a delivery beyond its user's quota. The user must hold less than
// is free, so that clients which acknowledge nothing leave about half of it to other users.
func (all *waitingMessages) reserveLends(a *account.Account, b *body, own int) bool {
	count, bytes := all.reservePools()
	holdsLittle := int64(a.Reserved.Count) < count.Size-count.Used && a.Reserved.Bytes < bytes.Size-bytes.Used
	return holdsLittle && all.reserveAdmits(a, b, own)
}
