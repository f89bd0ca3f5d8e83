package replica

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A library may open a connection that its program can do without. That must not use up a quota which
// was measured for the program. So from level.Yields on, such a connection yields to any other one of
// its user. Its session stays.

// indexYielding adds a connection that begins (sign 1) to sessions.yielding, or removes one that ends
// (sign -1), if it yields.
func (all *sessions) indexYielding(s *session, sign int) {
	if s.yields&command.YieldsConnection == 0 {
		return
	}

	list := all.yielding[s.account]
	all.step.Meter.Count(len(list), limit.BytePrice)
	index, _ := slices.BinarySearchFunc(list, s.connectedAt, func(other *session, at uint64) int {
		return cmp.Compare(other.connectedAt, at)
	})

	switch {
	case sign > 0:
		all.yielding[s.account] = slices.Insert(list, index, s)
	case len(list) > 1:
		all.yielding[s.account] = container.Shrunk(slices.Delete(list, index, index+1))
	default:
		all.yielding = container.Delete(all.yielding, s.account, &all.yieldingPeak)
	}
}

// displace ends as many of the account's latest yielding connections as the CONNECT needs to fit its
// quota. The argument old is the session that the CONNECT replaces, or nil.
func (m *Machine) displace(a *account.Account, c *command.Connect, old *session, res *effect.Result) {
	list := m.sessions.yielding[a]
	if len(list) == 0 || c.Yields&command.YieldsConnection != 0 {
		return
	}

	replacesOwn := old.heldBy(a) && old.connected
	excess := a.Held(limit.PoolConnections) + 1 - a.Quota(limit.PoolConnections)
	if replacesOwn || excess <= 0 {
		return
	}

	// None yields to a CONNECT that a quota would refuse anyway.
	addsSession := c.Expiry > 0 && (!old.heldBy(a) || !old.persistent)
	lacksSession := addsSession && a.Held(limit.PoolSessions) >= a.Quota(limit.PoolSessions)
	if lacksSession || excess > int64(len(list)) {
		return
	}

	ended := slices.Clone(list[len(list)-int(excess):])
	for _, s := range slices.Backward(ended) {
		m.endConnection(s, effect.Dismissed, res)
		res.Effects[len(res.Effects)-1].Displaced = true
	}
	m.settleMany(ended, res)
}
