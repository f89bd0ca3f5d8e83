package bridge

import (
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// A record expires by its message's expiry interval, or by its rule's max-age. Both count consensus
// time. On a lone node without a battery clock, that time leaves out how long the machine was off,
// and may stand still after the boot. So max-age also counts on the steady clock, from when the
// record was read or the node started, and a record whose age cannot be known is too old.

// steady converts the consensus time of an index, so that corrections of the clocks age nothing.
func (b *Bridges) steady(index uint64, ordered time.Time) time.Time {
	return time.Unix(0, b.cfg.History.Corrections().Steady(index, ordered.UnixNano()))
}

// noteStart remembers the last index before this node's latest start.
func (b *Bridges) noteStart(m *replica.Machine) {
	if b.cfg.Started.IsZero() {
		return
	}
	if incarnation := m.Incarnation(b.cfg.Members.Self()); incarnation != b.incarnation {
		b.incarnation = incarnation
		b.beforeStart.Store(m.Index() - 1)
	}
}

// lastUndated returns the index up to which the age of messages is unknown, or 0. That is so if a
// lone node has started with its clock behind the time of its last message.
func (b *Bridges) lastUndated() uint64 {
	index := b.beforeStart.Load()
	if index == 0 {
		return 0
	}
	if e, err := b.cfg.History.Entry(index); err != nil || e.Time <= b.cfg.Started.UnixNano() {
		return 0
	}
	return index
}

// limitAge applies a rule's max-age to a record that has just been read.
func (o *owner) limitAge(r *connector.Record, maxAge time.Duration) {
	if maxAge == 0 {
		return
	}

	r.MaxAge = maxAge
	switch {
	case r.ID.Index <= o.lastUndated:
		r.Deadline = time.Now()
	case r.ID.Index <= o.bridges.beforeStart.Load():
		started := o.bridges.steady(o.bridges.beforeStart.Load(), o.cfg.Started)
		ageAtStart := max(0, started.Sub(o.bridges.steady(r.ID.Index, r.Time)))
		r.Deadline = o.bridges.created.Add(maxAge - ageAtStart)
	default:
		r.Deadline = time.Now().Add(maxAge)
	}
}

// overdue reports whether a record will never be sent, because of max-age or an outage.
func (o *owner) overdue(r *connector.Record) bool { return r.Overdue() || o.fromOutage(r) }

// aged returns a copy of a record with its remaining expiry interval, and whether it may still be
// sent. That interval stops messages to MQTT brokers and Redis workers [MQTT-3.3.2-5], but other
// systems get them.
func (o *owner) aged(r *connector.Record) (_ connector.Record, fresh bool) {
	if !r.HasExpiry && r.MaxAge == 0 {
		return *r, !o.overdue(r)
	}
	age := o.cfg.Stream.Age(o.bridges.steady(r.ID.Index, r.Time))

	// The original keeps the deadline, so that a record which a connector found overdue stays so.
	if due := time.Now().Add(r.MaxAge - age); r.MaxAge > 0 && due.Before(r.Deadline) {
		r.Deadline = due
	}

	waited := uint32(age / time.Second)
	expired := r.HasExpiry && waited >= r.Expiry && (o.plan.MQTT != nil || o.plan.Traits.Replies)
	aged := *r
	aged.Expiry -= min(waited, r.Expiry)
	return aged, !expired && !o.overdue(r)
}

func (r *runner) countExpired(count uint64) {
	if count == 0 {
		return
	}

	r.expired.Add(count)
	r.recordLoss(loss.MessageExpired, count)
}

// recordLoss records that the bridge has dropped messages on this node.
func (r *runner) recordLoss(reason loss.Reason, count uint64) {
	owner := loss.Owner{Kind: loss.Bridge, Name: r.spec.Name}
	r.cfg.Losses.Add(loss.Drop{Reason: reason, Owner: owner, Count: count}, time.Now())
}

// dropOverdue finishes the overdue records at the front of each queue, and returns their number.
// So they do not pile up as a backlog while there is no connection.
func (w *window) dropOverdue(overdue func(*connector.Record) bool) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()

	before := w.finished
	w.dropWhile(overdue)
	return w.finished - before
}
