package broker

import (
	"cmp"
	"time"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/leaf"
)

// A message ages from its arrival at a node. The state machine deducts the time until it is ordered,
// and the delivering node the time since. Each takes the bound of the stream clock that makes the
// message younger, so that none is dropped too soon.

// resultTimes are the fields of the same names of the current effect.Result.
type resultTimes struct{ time, gaps, shift int64 }

// setClock is Tracker.Update for the current batch.
func (d *dispatcher) setClock(results []effect.Result) (used int) {
	// Ask before the tracker locks, since the node holds its own locks when it calls ExpectedTime.
	var reached uint64
	if clusterIndex := d.broker.config.ClusterIndex; clusterIndex != nil {
		reached = clusterIndex()
	}
	return d.clock.Update(results, reached, d.now)
}

// arrival converts a value of Broker.elapsed for command.Publish.Arrived.
func (b *Broker) arrival(elapsed int64) int64 {
	if !b.supports(level.ArrivalTimes) {
		return 0
	}
	estimate := b.clock.Read()
	latest, _ := estimate.Highest(elapsed)
	return max(0, latest)
}

// Arrival returns command.Import.Arrived for a message that this node has had for the given time.
func (b *Broker) Arrival(ago time.Duration) int64 { return b.arrival(b.elapsed() - int64(ago)) }

// Age returns how long ago a steady time was, at least. It waits for a check of the clock, so
// the apply goroutine must not call it.
func (b *Broker) Age(ordered time.Time) time.Duration {
	b.clock.AwaitCheck(b.quit, ordered.UnixNano())

	estimate := b.clock.Read()
	lag := b.clock.LagAt(ordered.UnixNano())
	return time.Duration(estimate.Age(ordered.UnixNano(), lag, b.elapsed()))
}

// pastLag returns command.Message.Lag for a message of the history, which does not store it.
// The message was ordered at the given steady time.
func (b *Broker) pastLag(ordered int64, item *leaf.Item) int64 {
	if item.Expiry == 0 || !b.supports(level.ArrivalTimes) {
		return 0
	}
	return b.clock.LagAt(ordered)
}

// markArrival gives a publish an arrival time if it needs one and has none. A hook may have added or
// removed its expiry.
func (b *Broker) markArrival(p *command.Publish) {
	switch {
	case !p.MayExpire():
		p.Arrived = 0
	case p.Arrived == 0:
		p.Arrived = b.Arrival(0)
	}
	p.Expected = b.expected(p.Arrived)
}

// expected returns command.Publish.Expected for a command with the given Arrived.
func (b *Broker) expected(arrived int64) int64 {
	if arrived == 0 {
		return 0
	}
	return min(arrived, b.ExpectedTime())
}

// ExpectedTime returns a time that consensus time would have reached by now without standstills. It
// returns 0 below level.ArrivalTimes, and before any result.
func (b *Broker) ExpectedTime() int64 {
	if !b.supports(level.ArrivalTimes) {
		return 0
	}
	estimate := b.clock.Read()
	return max(0, estimate.Expected(b.elapsed()))
}

// countExpired counts a message that has expired before it was ordered, on the node where it waited.
func (d *dispatcher) countExpired(r *effect.Result) {
	if r.Own {
		d.broker.counters.Expired.Add(1)
	}
}

// setExpiry sets when a queue entry expires. The argument ordered is its message's Result.Time.
func (d *dispatcher) setExpiry(e *session.Entry[outgoing], ordered, now int64) {
	m := e.Message.message
	if !m.HasExpiry {
		return
	}
	interval := int64(m.Expiry) * second
	if d.early != nil {
		e.Expires = d.early.arrived + interval
		return
	}

	ordered += d.times.gaps - d.times.shift
	age := d.clock.Age(ordered, m.Lag(), now)
	e.Expires = max(1, now+interval-age)

	doubted := d.clock.Doubted()
	if doubted == 0 {
		return
	}

	// There is no doubt if later transactions show that the message has expired.
	left := ordered + interval - d.clock.AppliedTime()
	if left > 0 {
		e.Message.extras = cmp.Or(e.Message.extras, &entryExtras{})
		e.Message.extras.doubt = &doubtfulExpiry{index: doubted, consensus: ordered + interval, latest: now + left}
	}
}

// streamTime converts a value of Broker.elapsed to steady time, gaps included, which nodes can
// compare. It is known once a command of this node has been applied. Any goroutine may call it.
func (b *Broker) streamTime(elapsed int64) (t int64, known bool) {
	estimate := b.clock.Read()
	return estimate.Likely(elapsed)
}
