package level

import (
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

const (
	// fresh is how long a member's report is valid, in ns of the receiver's clock.
	fresh = int64(time.Minute)
	// Agreement is how long an operator's consent to exclude members is valid, in ns of the local clock.
	Agreement = int64(time.Hour)
)

// Speaker is a member's report on the levels it supports.
type Speaker struct {
	Speaks  uint64        // the highest level that it supports
	Next    uint64        // the highest level that all members support, as far as it knows
	In      time.Duration // time left until it signs its word for Next
	Without []int         // members that its operator agreed to exclude, ascending
}

// Roster tracks the levels that all members support. Times are in ns of the local monotonic clock.
type Roster struct {
	self    int
	heard   []heard // by member
	delay   int64   // time between the last member supporting a level and the upgrade to it
	next    uint64  // the highest level that all members support
	since   int64   // when next last changed, or when the delay starts again
	gave    int64   // when this member first signed a word for next; 0: it has not
	agreed  int64   // when the local operator's consent to exclude members expires
	mustHas int     // size of a supermajority
}

type heard struct {
	Speaker
	at int64 // when the report arrived; 0: there is none
}

// NewTracker returns the Tracker of a member that supports the levels up to highest. The cluster upgrades to a level once all members have
// supported it for the delay.
func NewRoster(self, members int, highest uint64, delay time.Duration) *Roster {
	r := &Roster{
		self: self, heard: make([]heard, members), delay: int64(delay), next: First, mustHas: event.Members(members).Quorum(),
	}
	r.heard[self].Speaks = highest
	return r
}

// Hear records another member's report.
func (r *Roster) Hear(member int, s Speaker, now int64) {
	r.heard[member] = heard{s, max(now, 1)}
	r.look(now)
}

// LeaveOut records that the local operator agrees to exclude members. An empty list withdraws the consent.
func (r *Roster) LeaveOut(members []int, now int64) {
	r.heard[r.self].Without, r.agreed = members, now+Agreement
	r.look(now)
}

// Self returns this member's own report.
func (r *Roster) Self(now int64) Speaker {
	r.look(now)
	s := r.heard[r.self].Speaker
	s.Next, s.In, s.Without = r.next, time.Duration(max(0, r.since+r.delay-now)), r.without(r.self, now)
	return s
}

// update recomputes next and since. If the cluster has not upgraded within Lifetime of this member's first promise, the delay starts again
// when the last promise has expired. An operator can therefore still downgrade most of the time, even if some member keeps the upgrade from
// completing.
func (r *Roster) look(now int64) {
	if r.gave > 0 && now-r.gave > Lifetime {
		r.since, r.gave = now+Lifetime, 0
	}
	next := r.heard[r.self].Speaks
	for member := range r.heard {
		if member == r.self || r.leftOut(member, now) {
			continue
		}
		next = min(next, max(First, r.Speaks(member, now)))
	}
	if next != r.next {
		r.next, r.since, r.gave = next, now, 0
	}
}

// Speaks returns the highest level that a member supports, or 0 if its report is missing or expired.
func (r *Roster) Speaks(member int, now int64) uint64 {
	if h := r.heard[member]; member == r.self || h.at > 0 && now-h.at <= fresh {
		return h.Speaks
	}
	return 0
}

// leftOut reports whether a supermajority of the members excludes the member.
func (r *Roster) leftOut(member int, now int64) bool {
	count := 0
	for other := range r.heard {
		if r.Speaks(other, now) > 0 && slices.Contains(r.without(other, now), member) {
			count++
		}
	}
	return count >= r.mustHas
}

func (r *Roster) without(member int, now int64) []int {
	if member == r.self && now >= r.agreed {
		return nil
	}
	return r.heard[member].Without
}

// Next returns the highest level that all members except the excluded ones support, and the time at which the last of them will sign its
// promise.
func (r *Roster) Next(now int64) (level uint64, at int64) {
	r.look(now)
	at = r.since + r.delay
	for member := range r.heard {
		if member != r.self && !r.leftOut(member, now) {
			at = max(at, r.ready(member, now))
		}
	}
	return r.next, at
}

// ready returns when another member signs its word for the next level. A member that does not know yet that all support
// the level has not started its delay.
func (r *Roster) ready(member int, now int64) int64 {
	h := &r.heard[member]
	if h.Next < r.next {
		return now + max(r.delay, 1)
	}
	return h.at + int64(h.In)
}

// Give reports whether this member may sign a word for the level, and if so records that it did.
func (r *Roster) Give(level uint64, now int64) bool {
	r.look(now)
	if level > r.next || now < r.since+r.delay {
		return false
	}
	if r.gave == 0 {
		r.gave = now
	}
	return true
}

// Silent returns the members, other than excluded ones, that are not known to support the level.
func (r *Roster) Silent(level uint64, now int64) (members []int) {
	for member := range r.heard {
		if !r.leftOut(member, now) && r.Speaks(member, now) < level {
			members = append(members, member)
		}
	}
	return members
}

// LeftOut returns the members that a supermajority excludes from the upgrade.
func (r *Roster) LeftOut(now int64) (members []int) {
	for member := range r.heard {
		if r.leftOut(member, now) {
			members = append(members, member)
		}
	}
	return members
}

// Speak records that this member supports at least the level, because its machine has reached it.
func (r *Roster) Speak(level uint64) { r.heard[r.self].Speaks = max(r.heard[r.self].Speaks, level) }
