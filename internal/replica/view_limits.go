package replica

import (
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/util/share"
)

// LimitsView has the limits that apply, and what can be said of their use without a scan.
type LimitsView struct {
	Limits        Limits
	Used          LimitValues // see LimitUse
	Changeable    bool        // the machine level lets the members change limits
	Announcements []Announcement
	Counted       int64 // see CountedBytes
	Bound         int64 // see MemoryBound; 0 at a level that has none

	Vacancy time.Duration // see LongestVacancy
}

// ViewLimits returns the limits and their use.
func (m *Machine) ViewLimits() LimitsView {
	v := LimitsView{
		Limits:        m.limits,
		Used:          m.LimitUse(),
		Changeable:    m.level >= level.AgreedLimits,
		Announcements: m.Announcements(),
		Counted:       m.CountedBytes(),
		Vacancy:       m.LongestVacancy(),
	}
	if m.level >= level.MemoryBound {
		v.Bound = m.MemoryBound()
	}
	return v
}

// Use is how much of a limit is used.
type Use struct {
	Limit     Limit
	Used, Max int64
}

// SessionUse is a session's use of the limits whose scope is PerSession.
type SessionUse struct {
	Client, User string
	Uses         [3]Use
	MayFill      bool // when full, it drops its oldest messages or uses the history
}

// SessionUses is the sequence of all sessions' uses. As with ViewSessions, transactions may be
// applied meanwhile.
func (m *Machine) SessionUses(yield func(SessionUse) bool) {
	for _, s := range m.sessions.byClient {
		// Direct messages and claims have the same limits, but are counted separately.
		q := &s.queue
		waiting := max(q.ordinary().count, q.direct.count)
		subscriptions := max(len(s.subscriptions), m.ticketCount(s))

		uses := [...]Use{
			{LimitSessionWaiting, int64(waiting), int64(m.limits.Queue)},
			{LimitSessionWaitingBytes, max(q.bytes, q.direct.bytes), m.limits.QueueBytes},
			{LimitSessionSubscriptions, int64(subscriptions), int64(m.limits.SessionSubscriptions)},
		}
		mayFill := s.evicts() || s.mayStartBacklog() || s.hasBacklog()
		if !yield(SessionUse{s.client, s.user, uses, mayFill}) {
			return
		}
	}
}

// ticketCount returns the number of claims that a session's connection holds or waits for.
func (m *Machine) ticketCount(s *session) int {
	if !s.connected {
		return 0
	}
	if c := m.claimantOf(s); c != nil {
		return len(c.tickets)
	}
	return 0
}

// AccountUse is what a holder holds, and what it may hold.
type AccountUse struct {
	Holder
	Held  Amounts
	Quota Amounts // 0 if there is none
	Share Amounts // 0 if the holder could take as much again, or if no share applies
}

// AccountUses is like SessionUses, for the accounts. It compares them with the pools as they were
// at its start.
func (m *Machine) AccountUses(yield func(AccountUse) bool) {
	if m.level < level.Shares {
		return
	}

	pools, forJobs := m.sharedPools()
	for _, a := range m.accounts.byHolder {
		use := AccountUse{Holder: a.Holder, Held: a.held}
		for p, held := range a.held {
			if a.quota != nil && a.quota.limits[p] != NoQuota {
				use.Quota[p] = a.quota.limits[p]
			}
			use.narrowShare(Pool(p), pools[p], held)
			if a.held[PoolQueues] > 0 {
				use.narrowShare(Pool(p), forJobs[p], min(held, forJobs[p].Used))
			}
		}

		// The unknown holder never asks for more.
		if a.Kind != UnknownHolder && !yield(use) {
			return
		}
	}
}

// narrowShare lowers Share to what the room allows, unless that admits the amount.
func (u *AccountUse) narrowShare(p Pool, room share.Pool, amount int64) {
	if amount == 0 || room.Size == 0 || room.Admits(u.Held[p], amount) {
		return
	}
	if most := room.Most(u.Held[p]); u.Share[p] == 0 || most < u.Share[p] {
		u.Share[p] = most
	}
}

// sharedPools returns the state of the cluster's pools, and of the parts that jobs may take.
func (m *Machine) sharedPools() (all, forJobs [Pools]share.Pool) {
	used := m.LimitUse()
	for p := range Pools {
		switch l := p.Limit(); {
		case l.InBytes():
			all[p] = bytePool(m.limits.Get(l), used[l])
		case l.Info().Scope == PerCluster:
			all[p] = countPool(int(m.limits.Get(l)), int(used[l]))
		}
	}

	all[PoolWaiting], all[PoolWaitingBytes] = m.waitingPools() // without the reserve
	all[PoolDirect], all[PoolDirectBytes] = m.waitingPools()
	forJobs[PoolWaiting], forJobs[PoolWaitingBytes] = m.jobPools()
	return all, forJobs
}
