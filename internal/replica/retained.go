package replica

import (
	"cmp"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Retained is a retained message with the position in the stream at which it was set.
type Retained struct {
	Message *Message
	Index   uint64
	Time    int64  // start of the expiry interval, on the clock of Result.Time
	Gaps    int64  // total length of the cluster's long outages (Result.Gaps) from level.Outages on; 0 at lower levels
	Number  uint32 // see Position.Number
	bid     uint16 // see Bid.PacketID
	// ClientID is the publisher's client ID. It is needed for No Local [MQTT-3.8.3-3].
	ClientID string
}

func (r *Retained) deadline() int64 { return r.Message.deadline(r.Time) }

func (r *Retained) size() int { return r.Message.size() + len(r.ClientID) }

// retained stores the retained messages, at most one per topic.
type retained struct {
	limits   *Limits
	changes  *changes
	meter    *meter
	accounts *accounts
	topics   topic.Names[*retainedEntry]
	expiring container.Heap[*retainedEntry] // the earliest deadline first
	bytes    int64
	observe  func(*Message)    // Observer.Retained
	replayed map[version]*body // the copies of retained messages that are queued for new subscriptions
}

// retainedEntry is a retained message in the store.
type retainedEntry struct {
	recordState
	Retained
	account   *account
	heapPlace // in retained.expiring; valid only if the message expires

	// The copy for session queues (see bodyOf); nil unless it was sent to a new subscription
	// below level.Positions.
	body *body
}

// Before implements container.Item.
func (e *retainedEntry) Before(other *retainedEntry) bool { return e.deadline() < other.deadline() }

// growth returns how much the store grows if the message replaces the entry old, which may be nil.
func (r *Retained) growth(old *retainedEntry) (count, bytes int) {
	if old == nil {
		return 1, r.size()
	}
	return 0, r.size() - old.size()
}

// hasRoom reports whether the limits allow a message to replace the entry old, which may be nil.
func (all *retained) hasRoom(old *retainedEntry, r *Retained) bool {
	count, bytes := r.growth(old)
	return within(all.limits.Retained, all.topics.Len(), count) && within(all.limits.RetainedBytes, all.bytes, bytes)
}

// exceedsRetained checks whether a new retained message would exceed the account's share or quota.
// The argument old is the message that it replaces, or nil. If the holder of the old message is
// unknown, the old message counts as belonging to this account.
func (m *Machine) exceedsRetained(a *account, old *retainedEntry, r *Retained) excess {
	count, bytes := r.growth(old)
	ownCount, ownBytes := count, bytes
	if old != nil && old.account != a && old.account.Kind != UnknownHolder {
		ownCount, ownBytes = r.growth(nil)
	}
	return cmp.Or(m.exceeds(a, PoolRetained, countPool(m.limits.Retained, m.retained.topics.Len()), count, ownCount),
		m.exceeds(a, PoolRetainedBytes, bytePool(m.limits.RetainedBytes, m.retained.bytes), bytes, ownBytes))
}

// charge counts a message that is added (sign 1) or removed (sign -1).
func (all *retained) charge(a *account, r *Retained, sign int) {
	all.meter.count(1, recordPrice/2) // a message that replaces another is counted twice

	all.bytes += int64(sign * r.size())
	a.add(PoolRetained, sign)
	a.add(PoolRetainedBytes, sign*r.size())
	all.accounts.removeIfUnused(a)
}

// put stores a message and charges it to an account. It replaces old, the topic's present entry,
// which may be nil.
func (all *retained) put(old *retainedEntry, r Retained, a *account) *retainedEntry {
	all.charge(a, &r, 1)
	e := old
	if e == nil {
		e = &retainedEntry{}
		all.topics.Set(r.Message.Topic, e)
	} else {
		all.forgetExpiry(e)
		all.charge(e.account, &e.Retained, -1)
	}
	e.Retained = r
	e.account = a
	e.body = nil
	if r.Message.HasExpiry {
		all.expiring.Push(e)
	}
	all.changes.touch(e)
	if all.observe != nil {
		all.observe(r.Message)
	}
	return e
}

// remove removes the entry, which may be nil.
func (all *retained) remove(e *retainedEntry) {
	if e == nil {
		return
	}
	all.forgetExpiry(e)
	all.changes.drop(e)
	if all.observe != nil {
		all.observe(&Message{Topic: e.Message.Topic, Retain: true})
	}
	all.topics.Delete(e.Message.Topic)
	all.charge(e.account, &e.Retained, -1)
}

// forgetExpiry removes the entry from the heap if its message expires.
func (all *retained) forgetExpiry(e *retainedEntry) {
	if e.Message.HasExpiry {
		all.expiring.Remove(e.heapIndex)
	}
}

// expire removes the messages that have expired by now.
func (all *retained) expire(now int64) {
	for len(all.expiring) > 0 && all.expiring[0].deadline() <= now {
		all.remove(all.expiring[0])
	}
}

// Retained calls f for each retained message whose topic matches the filter, sorted by topic, until
// f returns false. Only topics that are greater than the argument after are included, so that a
// caller can stop and continue later. The filter must be valid, and f must not call Apply.
func (m *Machine) Retained(filter, after string, f func(Retained) bool) {
	m.retained.topics.Match(filter, after, func(_ string, e *retainedEntry) bool { return f(e.Retained) })
}

// SomeRetained calls f for retained messages as Retained does, but examines at most *steps messages
// and subtracts their number from *steps. It returns the last topic, from which the caller can
// continue, and whether there may be more.
func (m *Machine) SomeRetained(filter, after string, steps *int, f func(Retained) bool) (last string, more bool) {
	return m.retained.topics.MatchSome(filter, after, steps, func(_ string, e *retainedEntry) bool {
		return f(e.Retained)
	})
}
