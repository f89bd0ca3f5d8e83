package broker

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// awaitsClock reports whether the next message must wait for a check of the clock. If not, it
// corrects the message's expiry. The caller holds mu, and the client is connected.
func (o *outbox) awaitsClock(now int64) bool {
	e := o.session.Head()
	if e == nil || e.Message.doubt() == nil {
		return false
	}
	b := o.client.broker
	doubt := e.Message.doubt()

	// A node that works off a backlog fills queues quickly, and waiting would overflow them.
	hasRoom := !o.session.HalfFull() && !o.crowded.Load()
	if hasRoom && e.Expires <= now && now < doubt.latest {
		news, overdue := b.clock.Hurry(b.quit, doubt.index)
		if news != nil && (!overdue || doubt.awaited == news || o.mayWaitLonger(doubt, now)) {
			o.wakeAfter(news, doubt, now)
			return true
		}
	}

	estimate := b.clock.Read()
	corrected := now + doubt.consensus - estimate.Earliest(now)
	e.Expires = max(e.Expires, min(corrected, doubt.latest))
	return false
}

// mayWaitLonger reports whether the next message goes on waiting for an overdue tick. It searches
// the queue, so it is called only once for each context from Hurry. The caller holds mu.
func (o *outbox) mayWaitLonger(doubt *doubtfulExpiry, now int64) bool {
	hasExpired := o.client.broker.clock.LastTime() >= doubt.consensus
	if hasExpired || doubt.yields {
		return false
	}
	if !o.hasUrgent(now, doubt.latest) {
		return true
	}

	// Otherwise each of the next messages would search the queue again.
	for e := range o.session.Queue() {
		if other := e.Message.doubt(); other != nil {
			other.yields = true
		}
	}
	return false
}

// hasUrgent reports whether the queue has an entry that cannot wait until the given time: one that
// would expire, or that a node sends even without a quorum. The caller holds mu.
func (o *outbox) hasUrgent(now, until int64) bool {
	for range o.session.Marks() {
		return true
	}

	for e := range o.session.Queue() {
		wouldExpire := now < e.Expires && e.Expires <= until
		mayBeEarly := e.QoS == 0 && o.client.broker.config.StallDispatchLocal
		if wouldExpire || mayBeEarly || e.Message.isNotice() || topic.IsSystem(e.Message.message.Topic) {
			return true
		}
	}
	return false
}

// wakeAfter wakes the writer when news ends, or when the message has expired for certain.
func (o *outbox) wakeAfter(news context.Context, doubt *doubtfulExpiry, now int64) {
	if doubt.awaited == news {
		return
	}
	doubt.awaited = news

	wait, cancel := context.WithTimeout(news, time.Duration(doubt.latest-now))
	context.AfterFunc(wait, func() {
		cancel()
		o.wake()
	})
}

// doubtfulExpiry belongs to a queue entry whose expiry was computed while the clock was in doubt.
type doubtfulExpiry struct {
	index     uint64          // Tracker.Doubted at that time
	consensus int64           // the consensus time at which the message expires
	latest    int64           // when it expires if its result was not late, as a value of Broker.elapsed
	awaited   context.Context // its end will wake the writer
	yields    bool            // it waits for no overdue tick, because of a later entry
}

// doubt returns the doubt about the message's expiry, or nil.
func (o *outgoing) doubt() *doubtfulExpiry {
	if o.extras == nil {
		return nil
	}
	return o.extras.doubt
}
