package node

import (
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/corrections"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// This file compares the members' system clocks with each other and with consensus time, and reports
// this member's to the state machine if consensus time should follow (package corrections).

func readingOf(m *replica.Machine) clock.Reading {
	return clock.Reading{
		Steady: m.Time(),
		Shift:  m.ConsensusTime() - m.Time(),
		Lead:   m.EventTime() - m.ConsensusTime(),
	}
}

// startClock gives the clock the time of the state that was read from the disk.
func (n *Node) startClock(m *replica.Machine) {
	r := readingOf(m)
	n.cfg.Clock.Agreed(r)

	// A single member's clock is the cluster's, so it need not wait for a transaction.
	if n.lone() {
		r.Steady = max(r.Steady, n.clusterTime())
		n.cfg.Clock.Agreed(r)
	}
}

// announceRestore tells the state machine if the cluster continues from the backup that this member
// was restored from. It is called while the pool is empty, so that no submission fails.
func (n *Node) announceRestore(m *replica.Machine) {
	index, round, err := n.cfg.Disk.BackupIndex()
	wentBack := err == nil && index > 0 && index == m.Index() && n.member() && n.WentBackTo(round)
	if !wentBack || m.Level() < level.RestorePoints {
		return
	}
	restored := &command.Restored{Index: index, Time: min(m.ConsensusTime(), command.MaxTime)}
	_ = n.pool.TrySubmit(fair.Key{}, restored, effect.Token{})

	// The cluster returns to the time that it had reached by a step, which ages nothing. The margin
	// makes the step long enough to be taken.
	if floor := n.cfg.Clock.Floor() - readingOf(m).Lead; floor > n.cfg.Clock.Time() {
		report := &command.ReportClock{Time: min(floor+2*corrections.MinStep, command.MaxTime)}
		_ = n.pool.TrySubmit(fair.Key{}, report, effect.Token{})
	}
}

// watchCorrections copies what the state machine knows of the members' clocks.
func (n *Node) watchCorrections(m *replica.Machine) {
	skew := &n.levels.skew
	if proposed := m.Corrections().Proposed(); proposed != skew.proposed.Load() {
		skew.proposed.Store(proposed)
	}
	if asked := m.Corrections().Asked(); asked != skew.asked.Load() {
		skew.asked.Store(asked)
		n.levels.askNow.Raise()
	}
}

// reportClock submits what the system's clock shows.
func (n *Node) reportClock() {
	asked := n.levels.skew.asked.Load() // before the clock is read
	wall := n.cfg.Clock.Wall()
	if n.Level() >= level.TimeSteps && n.Quorum() && wall >= 0 && wall <= command.MaxTime {
		report := &command.ReportClock{Time: wall, Answers: asked}
		_ = n.pool.TrySubmit(fair.Key{}, report, effect.Token{}) // the next turn repeats it
	}
}

// timeIsBehind reports whether enough system clocks for a step are ahead of consensus time, including
// this node's. A clock that is wrong alone must not keep an idle cluster busy. The argument says how far
// each member's clock is ahead of this node's, with nil for unknown.
func (n *Node) timeIsBehind(members []*time.Duration) bool {
	// A node that has started with the right time sees no correction of its own clock. So once another
	// member has reported one, it goes by the transactions alone.
	earliest, now := n.consensusTime()
	if n.levels.skew.proposed.Load() {
		now = earliest
	}

	ahead := n.cfg.Clock.Wall() - now
	others := container.Count(members, func(m *time.Duration) bool {
		return m != nil && *m > time.Duration(corrections.MinStep-ahead)
	})
	return ahead > corrections.MinStep && 1+others >= corrections.Needed(n.list.Size())
}

// consensusTime estimates the present consensus time. The first result follows from the transactions
// alone. The second also considers this node's clock.
func (n *Node) consensusTime() (earliest, latest int64) {
	c := n.cfg.Clock
	earliest = c.Reached() + c.Shift()
	return earliest, max(earliest, c.Time())
}

// timeAhead returns Status.TimeAhead. In doubt, that is 0.
func (n *Node) timeAhead() *time.Duration {
	ownAhead := n.levels.skew.ahead.Load()
	if ownAhead == nil {
		return nil
	}

	median := n.cfg.Clock.Wall() - int64(*ownAhead)
	earliest, latest := n.consensusTime()
	return new(time.Duration(min(max(median, earliest), latest) - median))
}

// ClockTolerance is how far the system's clock may differ from those of the other members before a
// warning is logged.
const ClockTolerance = 10 * time.Second

// clockSkew compares the system's clock with those of the other members.
type clockSkew struct {
	// How far this clock is ahead of the members' median; nil: too few clocks are known.
	ahead atomic.Pointer[time.Duration]

	// See corrections.Table.
	asked    atomic.Int64
	proposed atomic.Bool

	off bool // the last log line said that the clock is wrong; only compare uses it
}

// compare updates c.ahead. The slice members says how far each member's clock is ahead of this
// node's, with nil for unknown. For an even count the later of the two middle values is used, as it
// is for the consensus time.
func (c *clockSkew) compare(members []*time.Duration, quorum int, log *zap.Logger) {
	known := []time.Duration{0} // this node's own clock
	for _, m := range members {
		if m != nil {
			known = append(known, *m)
		}
	}
	if len(known) < quorum {
		c.ahead.Store(nil)
		return
	}
	slices.Sort(known)
	ahead := -known[len(known)/2]
	c.ahead.Store(&ahead)
	switch {
	case !c.off && ahead.Abs() > ClockTolerance:
		c.off = true
		log.Warn("system clock differs from the other members' clocks; correct it",
			zap.Duration("ahead_by", ahead.Round(time.Second)))
	case c.off && ahead.Abs() < ClockTolerance/2:
		c.off = false
		log.Info("system clock agrees with the other members' clocks again")
	}
}
