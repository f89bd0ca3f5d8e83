package replica

import "github.com/foxmq/foxmq/internal/cluster/level"

// Consensus time jumps forward after the cluster was down for long, or when clocks that were behind are corrected.
// Sessions and bans should not expire because of that. So from level.Queues on, the machine measures durations by a time of
// its own, which is consensus time without such gaps. Periods in which the cluster was merely idle do count: while any
// timer is set, members submit transactions often enough (see Deadline).
const (
	shortestGap = 3600 * 1_000_000_000 // ns between two transactions
	tickEvery   = shortestGap / 2      // leaves time for other members to step in if one fails to submit
)

// advance sets the machine's time to that of a transaction.
func (m *Machine) advance(now int64) {
	if passed := now - m.Time(); passed > shortestGap && m.level >= level.Queues {
		m.gaps += passed
	}
	m.time = now - m.gaps
}

// Time returns the consensus time of the last transaction, ns since 1970.
func (m *Machine) Time() int64 { return m.time + m.gaps }

// Gaps returns the difference, in ns, between consensus time and the times in Result, Retained, Delivery and BanEntry.
func (m *Machine) Gaps() int64 { return m.gaps }

// nextTick returns when a transaction is needed so that idle time does not count as a gap. Ok is false if no timer is set. The result only
// changes when that time is reached, to avoid unnecessary wakeups.
func (m *Machine) nextTick() (at int64, ok bool) {
	waits := len(m.urgentTimers) + len(m.otherTimers) + len(m.bans.ending) + len(m.retained.expiring) + len(m.work.idle) + m.counts.Queued
	return m.time - m.time%tickEvery + tickEvery, m.level >= level.Queues && waits > 0
}
