package level

import (
	"cmp"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// reportLifetime is how long a member's report is valid, in ns of the receiver's clock.
	reportLifetime = int64(time.Minute)
	// Agreement is how long an operator's consent to upgrade without some members is valid, in ns
	// of the local clock.
	Agreement = int64(time.Hour)
)

// Report says which machine levels a member supports, and when it will agree to an upgrade.
type Report struct {
	Supports uint64        // the highest level that the member supports
	Next     uint64        // the highest level that all members support, as far as the member knows
	In       time.Duration // time left until the member signs its binding promise to support the level Next
	Without  []int         // members that this member's operator agreed to leave out of the upgrade, ascending
}

// Tracker tracks the levels that all members support. Times are in ns of the local monotonic clock.
type Tracker struct {
	self         int
	reports      []received // indexed by position in the list of members (slot)
	delay        int64      // time between the last member supporting a level and the upgrade to it
	next         uint64     // the highest level that all members support
	since        int64      // when the delay starts: the last change of next, or the expiry of an unused promise
	promisedAt   int64      // when this member first signed a promise for next; 0: it has not
	consentUntil int64      // when the local operator's consent to exclude members expires
	quorum       int        // size of a supermajority
}

type received struct {
	Report
	at int64 // when the report arrived; 0: there is none
}

// NewTracker returns the Tracker of a member that supports the levels up to highest. The cluster
// upgrades to a level once all members have supported it for the delay.
func NewTracker(self, members int, highest uint64, delay time.Duration) *Tracker {
	t := &Tracker{
		self:    self,
		reports: make([]received, members),
		delay:   int64(delay),
		next:    First,
		quorum:  event.Members(members).Quorum(),
	}
	t.reports[self].Supports = highest
	return t
}

// Record stores another member's report.
func (t *Tracker) Record(member int, s Report, now int64) {
	t.reports[member] = received{s, max(now, 1)}
	t.update(now)
}

// LeaveOut records that the local operator agrees to exclude members. An empty list withdraws
// the consent.
func (t *Tracker) LeaveOut(members []int, now int64) {
	t.reports[t.self].Without, t.consentUntil = members, now+Agreement
	t.update(now)
}

// Self returns this member's own report.
func (t *Tracker) Self(now int64) Report {
	t.update(now)
	s := t.reports[t.self].Report
	s.Next, s.In, s.Without = t.next, time.Duration(max(0, t.since+t.delay-now)), t.without(t.self, now)
	return s
}

// update recomputes the fields next and since. If the cluster has not upgraded within Lifetime of
// this member's first promise, the member stops signing promises, and the delay starts again once
// they have all expired. A valid promise keeps older releases from starting, so these pauses let an
// operator go back to an older release even if some member keeps the upgrade from ever completing.
func (t *Tracker) update(now int64) {
	if t.promisedAt > 0 && now-t.promisedAt > Lifetime {
		t.since, t.promisedAt = now+Lifetime, 0
	}
	next := t.reports[t.self].Supports
	for member := range t.reports {
		if member == t.self || t.leftOut(member, now) {
			continue
		}
		next = min(next, max(First, t.Supports(member, now)))
	}
	if next != t.next {
		t.next = next
		t.since = now
		t.promisedAt = 0
	}
}

// Supports returns the highest level that a member supports, or 0 if its report is missing
// or expired.
func (t *Tracker) Supports(member int, now int64) uint64 {
	if h := t.reports[member]; member == t.self || h.at > 0 && now-h.at <= reportLifetime {
		return h.Supports
	}
	return 0
}

// leftOut reports whether a supermajority of the members excludes the member.
func (t *Tracker) leftOut(member int, now int64) bool {
	excludes := func(other int) bool {
		return t.Supports(other, now) > 0 && slices.Contains(t.without(other, now), member)
	}
	return len(container.Indexes(len(t.reports), excludes)) >= t.quorum
}

func (t *Tracker) without(member int, now int64) []int {
	if member == t.self && now >= t.consentUntil {
		return nil
	}
	return t.reports[member].Without
}

// Next returns the highest level that all members except the excluded ones support, and the time at
// which the last of them will sign its promise.
func (t *Tracker) Next(now int64) (level uint64, at int64) {
	t.update(now)
	at = t.since + t.delay
	for member := range t.reports {
		if member != t.self && !t.leftOut(member, now) {
			at = max(at, t.promiseTime(member, now))
		}
	}
	return t.next, at
}

// promiseTime returns when another member will sign its promise for the next level. If that member
// does not know yet that all members support the level, its whole delay still lies ahead.
func (t *Tracker) promiseTime(member int, now int64) int64 {
	h := &t.reports[member]
	if h.Next < t.next {
		return now + max(t.delay, 1)
	}
	return h.at + int64(h.In)
}

// Promise reports whether this member may sign a promise for the level. If so, it records that the
// promise is made.
func (t *Tracker) Promise(level uint64, now int64) bool {
	t.update(now)
	if level > t.next || now < t.since+t.delay {
		return false
	}
	t.promisedAt = cmp.Or(t.promisedAt, now)
	return true
}

// Silent returns the members, other than excluded ones, that are not known to support the level.
func (t *Tracker) Silent(level uint64, now int64) (members []int) {
	return container.Indexes(len(t.reports), func(m int) bool {
		return !t.leftOut(m, now) && t.Supports(m, now) < level
	})
}

// LeftOut returns the members that a supermajority excludes from the upgrade.
func (t *Tracker) LeftOut(now int64) (members []int) {
	return container.Indexes(len(t.reports), func(m int) bool { return t.leftOut(m, now) })
}

// Support records that this member supports at least the level, because its state machine has
// reached that level.
func (t *Tracker) Support(level uint64) {
	t.reports[t.self].Supports = max(t.reports[t.self].Supports, level)
}
