package node

import (
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

// SystemTime converts a time of the state machine (replica.Result.Time) to a time of the system clock.
func (n *Node) SystemTime(at int64) time.Time {
	return time.Unix(0, n.cfg.Clock.System(at+n.applied.Gaps.Load())).UTC()
}

// ClockTolerance is how far the system's clock may differ from those of the other members before a warning is logged.
const ClockTolerance = 10 * time.Second

// clockSkew compares the system's clock with those of the other members.
type clockSkew struct {
	ahead atomic.Pointer[time.Duration] // how far this clock is ahead of the members' median; nil: too few clocks are known
	off   bool                          // the last log line said that the clock is wrong; only compare uses it
}

// compare updates ahead. members says how far each member's clock is ahead of this node's, with nil for unknown. For an even count
// the later of the two middle values is used, as it is for the consensus time.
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
