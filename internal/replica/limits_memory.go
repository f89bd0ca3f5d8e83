package replica

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/share"
)

// All nodes hold the same state, so they would run out of memory together. The state machine cannot
// measure memory. It counts bytes at fixed prices, and each member offers as many counted bytes as
// it can hold. The state stops growing at the memory bound, which acts like one more full pool
// (docs/internals/decisions/0018-capacity.md).

// boundReserve is the fraction of the bound that heavy users must leave free. It can be small, since
// the bound rises for as long as the members have memory.
const boundReserve = 32

// CountedBytes returns the size of the state that the memory bound applies to. That leaves out only
// the members with their votes, and commands that have arrived in part (command_room.go).
func (m *Machine) CountedBytes() int64 {
	bytes := limit.PoolConnections.Counted(int64(m.step.Counts.Connections)) +
		limit.PoolSessions.Counted(int64(m.step.Counts.Sessions)) +
		limit.PoolQueues.Counted(int64(len(m.work.byName))) +
		m.once.CountedBytes() +
		m.claims.CountedBytes() +
		limit.PoolSubscriptionBytes.Counted(m.sessions.subscriptionBytes) +
		m.step.Counts.SessionBytes + m.sessions.pageBytes +
		m.step.Counts.QueuedBytes + int64(m.step.Counts.Queued)*limit.DeliveryOverhead + m.waiting.reserved.Bytes +
		m.retained.bytes +
		m.timers.CountedBytes() +
		m.keyValues.CountedBytes()
	if m.step.Level < level.SpareMemory {
		return bytes
	}

	return bytes +
		m.accounts.CountedBytes() +
		int64(len(m.departed.byAge))*departedMemory +
		int64(m.parking.bytes) +
		m.sessions.unchargedBytes +
		m.bans.CountedBytes() +
		m.bridges.CountedBytes() +
		m.marks.CountedBytes() +
		m.followers.admission.CountedBytes()
}

// uncharged returns the counted bytes of a session that are in no pool: short names, and free pages.
func (s *session) uncharged() int {
	pages := max(0, min(int(s.pages), freePages)-prepaidPages)
	return min(len(s.client), limit.FreeClientID) + min(len(s.user), limit.FreeClientID) + pages*pageOverhead
}

// MemoryBound returns the counted bytes at which the state stops growing, from level.MemoryBound on.
func (m *Machine) MemoryBound() int64 { return m.agreed.memoryBound() }

func (agreed *agreedLimits) memoryBound() int64 { return cmp.Or(agreed.bound, limit.MaxStateBytes) }

// memoryPool returns the size and use of the memory bound, without the reserve for connected sessions.
func (m *Machine) memoryPool() share.Pool {
	bound := m.MemoryBound()
	return share.Pool{
		Size:    bound - m.waiting.reservedMemory(),
		Used:    m.CountedBytes() - m.waiting.reserved.Bytes,
		Reserve: bound / boundReserve,
	}
}

// fitsMemory reports whether the memory bound lets a pool grow by an amount. The share rule looks
// only at what the account holds in this pool, so that a user whose backlog has filled the memory
// can still connect.
func (m *Machine) fitsMemory(a *account.Account, p limit.Pool, room share.Pool, more int64) bool {
	wants := p.Counted(more)
	if wants <= 0 || m.step.Level < level.MemoryBound {
		return true
	}
	return m.memoryPool().Admits(p.Counted(a.Held(p)), wants) || m.isExempt(a, p, room, wants)
}

func (m *Machine) offerMemory(c *command.OfferMemory, res *effect.Result) effect.Outcome {
	m.node(res.Node).offeredMemory = c.Bytes
	m.countAnnouncements()
	return effect.Applied
}

// boundOf returns the smallest offer but f, or 0 if there is none. If the smallest one applied, a
// single faulty member could stop the cluster.
func boundOf(all []Announcement) int64 {
	var offers []int64
	for i := range all {
		if all[i].Memory != 0 {
			offers = append(offers, all[i].Memory)
		}
	}
	slices.Sort(offers)

	faulty := event.Members(len(all)).Faulty()
	if len(offers) <= faulty {
		return 0
	}
	return offers[faulty]
}
