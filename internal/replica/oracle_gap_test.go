package replica_test

import (
	"math"
	"slices"

	"pgregory.net/rapid"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

// drawPause draws how long nothing was ordered, in ns: sometimes for so long that no cluster can
// have been running.
func drawPause(t *rapid.T) int64 {
	seconds := []int64{0, 0, 0, 1, 1, 3}
	if rapid.IntRange(0, 15).Draw(t, "long pause") == 0 {
		seconds = []int64{1800, 3599, 3600, 7200, 30 * 24 * 3600}
	}
	return rapid.SampledFrom(seconds).Draw(t, "seconds")*second + 1000
}

// sleepThrough moves on all that waits for a time if there was a gap before the transaction. The
// machine does the same by counting its time without gaps.
func (o *oracle) sleepThrough(now int64) {
	gap := now - o.now
	if o.level == level.First || gap <= hour {
		return
	}
	o.gaps += gap
	for _, s := range o.sessions {
		for _, at := range []*int64{&s.willAt, &s.endAt} {
			if *at != 0 {
				*at += gap
			}
		}
		for i := range s.queue {
			s.queue[i].Time += gap
		}
	}
	for i := range o.retained {
		o.retained[i].since += gap
	}
	for i, b := range o.bans {
		if b.Until != math.MaxInt64 {
			later := *b
			later.Until += gap
			o.bans[i] = &later
		}
	}
}

// showBan prints a ban as the machine tells of it: without the gaps.
func (o *oracle) showBan(b *replica.BanEntry) string {
	told := *b
	if b.Until != math.MaxInt64 {
		told.Until -= o.gaps
	}
	return showBan(&told)
}

// stir returns when the next half hour of the machine's time is over, if something waits for a
// time; else 0.
func (o *oracle) stir() int64 {
	waits := slices.ContainsFunc(o.sessions,
		func(s *oracleSession) bool { return s.willAt+s.endAt != 0 || len(s.queue) > 0 }) ||
		slices.ContainsFunc(o.retained, func(r oracleRetained) bool { return r.message.HasExpiry }) ||
		slices.ContainsFunc(o.bans, func(b *replica.BanEntry) bool { return b.Until != math.MaxInt64 })
	if o.level == level.First || !waits {
		return 0
	}
	return ((o.now-o.gaps)/(hour/2)+1)*(hour/2) + o.gaps
}
