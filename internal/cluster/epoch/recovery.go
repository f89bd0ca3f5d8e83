// Package epoch lets a cluster continue after too many of its members have lost events that
// they signed.
//
// A cluster runs one hashgraph after another; these are its epochs, numbered from 0. Members that
// are restored from old copies of their data directories no longer know their latest events. If
// that affects more members than the cluster tolerates as faulty, the current epoch ends: all
// members catch up with the most advanced one, sign ("seal") its state, and start an empty graph on
// top of that state, with a new domain (the hash that binds signatures to one epoch). The seals
// form the [Link] from one epoch to the next. Each member stores the links in its [Notes]. An epoch
// also ends when the members change (package membership); that adds a link of another kind.
//
// A [Recovery] tracks the reports of all members. It decides whether this member may create events,
// and when it may seal.
//
// The package is pure: times are passed as arguments. Its callers are internal/node/recovery and
// internal/node. docs/internals/decisions/0008-epochs.md explains the design and why it is safe.
package epoch

import (
	"crypto/sha256"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// reportLifetime is how long a member's report is valid, in ns of the receiver's clock. It is
	// also how long a newly connected member may take to send its first report.
	reportLifetime = int64(3 * time.Second)
	// agreementDelay is how long all reports must agree before a member seals, so that reports in
	// transit have arrived.
	agreementDelay = int64(500 * time.Millisecond)
)

// Recovery tracks the recovery reports of all members in the current epoch. Times are in ns of the
// local monotonic clock.
type Recovery struct {
	self   int
	bound  int // the epoch continues if at most this many members have lost events
	domain event.Domain

	own         event.RecoveryReport // this member's latest report
	others      []peer               // indexed by position in the list of members (slot); others[self] is unused
	agreedSince int64                // the time since which all reports agree; 0 if they differ
	ending      bool                 // this member has sealed a state in this epoch
}

// peer holds this member's knowledge of another member.
type peer struct {
	since        int64                // when the member connected; 0 if it is not connected
	at           int64                // when its latest report on this connection arrived; 0: there is none
	old          bool                 // its program does not support epochs
	report       event.RecoveryReport // its latest report
	randomAtSeal [16]byte             // the Random field of its report at the time when this member sealed a state
}

// Self is the state that a member reports about itself.
type Self struct {
	Forgotten, Unsettled bool // the member has lost events that it signed; it does not know yet whether it has
	Founding             bool // the member has no data, and knows of no member that has any

	// Restored from another cluster's backup; waits until the others have the same state.
	Restored bool

	Round uint64            // the latest round that the member has decided
	State [sha256.Size]byte // digest of the state; zero while the member is still catching up
}

// New returns the Recovery of the member in slot self, in the epoch with the given domain. The
// argument ending tells whether the member has already sealed a state in this epoch. The argument
// random is a value that the member chose at random when it started.
func New(self, members int, domain event.Domain, ending bool, random [16]byte) *Recovery {
	r := &Recovery{
		self:   self,
		bound:  event.Members(members).Faulty(),
		domain: domain,
		others: make([]peer, members),
		ending: ending,
		own:    event.RecoveryReport{Creator: self, Random: random},
	}

	// So small a cluster needs all members to run, so one intact member can tell the others which
	// events they lost.
	if r.bound == 0 {
		r.bound = members - 1
	}
	return r
}

// Connected records that a member has connected. If the operator had excluded that member with
// GiveUp, it is included again.
func (r *Recovery) Connected(member int, now int64) {
	r.others[member].since = max(now, 1)
	if r.GivenUp(member) {
		r.GiveUp(slices.DeleteFunc(slices.Clone(r.own.Without), func(m int) bool { return m == member }))
	}
}

// Disconnected records that a member has disconnected. Its latest report is kept: if the member
// reported that it lost events or sealed a state, that stays true until it reports otherwise.
func (r *Recovery) Disconnected(member int) {
	o := &r.others[member]
	*o = peer{report: o.report, randomAtSeal: o.randomAtSeal}
}

// Outdate marks a member's latest report as out of date, and reports whether it was valid
// until now.
func (r *Recovery) Outdate(member int) bool {
	held := r.others[member].at > 0
	r.others[member].at = 0
	return held
}

// MarkOld records that a member's program does not support epochs. While such a member is
// connected, the current epoch continues even if events were lost, because the old program would
// continue it too.
func (r *Recovery) MarkOld(member int) {
	r.others[member].old, r.others[member].report = true, event.RecoveryReport{}
}

// UnmarkOld undoes MarkOld for all members.
func (r *Recovery) UnmarkOld() {
	for member := range r.others {
		r.others[member].old = false
	}
}

// Record stores another member's report. The caller must have verified its signature.
func (r *Recovery) Record(s *event.RecoveryReport, now int64) {
	o := &r.others[s.Creator]
	o.report = *s
	o.at = max(now, 1)
	o.old = false
}

// GiveUp sets the members, in ascending order, that the local operator no longer waits for. An
// empty list includes all members again.
func (r *Recovery) GiveUp(members []int) { r.own.Without, r.own.Next = members, event.Domain{} }

// AllowEmpty excludes the listed members, and lets the cluster restart with an empty state. It is
// used when no remaining member has data.
func (r *Recovery) AllowEmpty(without []int) {
	r.GiveUp(without)
	r.own.Anew = true
}

// Report returns this member's report, which the caller signs and sends. If the report says that a
// state is sealed, the caller must store that fact durably before sending the report.
func (r *Recovery) Report(me Self, now int64) event.RecoveryReport {
	s := &r.own
	if me.Founding {
		r.adoptRestart(now)
	}
	if s.Sealed() && !r.sealOutdated(now) {
		return *s
	}
	s.Next = event.Domain{}
	s.Forgotten = me.Forgotten
	s.Unsettled = me.Unsettled
	s.Round = me.Round
	s.State = me.State
	forgotten, _ := r.count(now)
	s.Waits = r.ending ||
		(max(forgotten, r.waiting()) > r.bound || me.Founding && forgotten > 0 || me.Restored) && !r.AnyOld()
	switch {
	case !s.Waits || s.State == [sha256.Size]byte{} || len(r.Awaited(now)) > 0 ||
		len(r.others)-len(s.Without) < event.Members(len(r.others)).Quorum(),
		me.Founding && !s.Anew:
		r.agreedSince = 0
	case r.agreedSince == 0:
		r.agreedSince = max(now, 1)
	case now >= r.agreedSince+agreementDelay:
		r.seal()
	}
	return *s
}

// seal ends the epoch with the state that all members report.
func (r *Recovery) seal() {
	r.ending, r.own.Next = true, next(r.domain, r.reports(&r.own))
	for member := range r.others {
		r.others[member].randomAtSeal = r.others[member].report.Random
	}
}

// Sealing reports whether this member has sealed a state, or is about to seal one unless a
// report changes.
func (r *Recovery) Sealing() bool { return r.agreedSince > 0 }

// reports returns the reports of all members that are not excluded, by ascending slot. The argument
// own is this member's report.
func (r *Recovery) reports(own *event.RecoveryReport) (reports []event.RecoveryReport) {
	for member := range r.others {
		switch {
		case member == r.self:
			reports = append(reports, *own)
		case !r.GivenUp(member):
			reports = append(reports, r.others[member].report)
		}
	}
	return reports
}

// sealOutdated reports whether this member's seal is outdated because another member has decided
// more rounds or has restarted.
func (r *Recovery) sealOutdated(now int64) bool {
	changed := r.where(now, func(member int, s *event.RecoveryReport, known bool) bool {
		return known && member != r.self && !r.GivenUp(member) &&
			(s.Round > r.own.Round || s.Random != r.others[member].randomAtSeal)
	})
	return len(changed) > 0
}

// GivenUp reports whether the operator has excluded a member with GiveUp.
func (r *Recovery) GivenUp(member int) bool { return slices.Contains(r.own.Without, member) }

// count returns how many members have lost events, and how many more may have lost some. Both
// numbers include this member. A member that reported a loss counts even if its report has expired.
func (r *Recovery) count(now int64) (forgotten, unsettled int) {
	for member := range r.others {
		s, known := r.Known(member, now)
		switch {
		case s.Forgotten:
			forgotten++
		case known && s.Unsettled, !known && r.others[member].since > max(0, now-reportLifetime):
			unsettled++
		}
	}
	return forgotten, unsettled
}

// waiting returns how many other members wait for a new epoch. If that is more than the number of
// faulty members tolerated, at least one of them is correct, so a new epoch is really needed. This
// member then waits too, even if it lacks reports from members that lost events.
func (r *Recovery) waiting() int {
	return container.Count(r.others, func(o peer) bool { return o.report.Waits })
}

// Known returns a member's latest report, and whether it is still valid.
func (r *Recovery) Known(member int, now int64) (*event.RecoveryReport, bool) {
	o := &r.others[member]
	if member == r.self {
		return &r.own, true
	}
	return &o.report, o.old || o.at > 0 && now-o.at <= reportLifetime
}

// where returns the members for which f returns true. It passes f the results of Known.
func (r *Recovery) where(now int64, f func(member int, s *event.RecoveryReport, known bool) bool) []int {
	return container.Indexes(len(r.others), func(member int) bool {
		s, known := r.Known(member, now)
		return f(member, s, known)
	})
}

// Awaited returns the members that keep this one from sealing its state: they are unreachable, or
// report another state.
func (r *Recovery) Awaited(now int64) (members []int) {
	return r.where(now, func(member int, s *event.RecoveryReport, known bool) bool {
		here := known && s.Waits && sameState(s, &r.own)
		return member != r.self && !r.GivenUp(member) && !here
	})
}

// Unsealed returns the members whose seal is overdue, or differs from this member's.
func (r *Recovery) Unsealed(now int64) (members []int) {
	if !r.own.Sealed() || now < r.agreedSince+agreementDelay+reportLifetime {
		return nil
	}
	return r.where(now, func(member int, s *event.RecoveryReport, _ bool) bool {
		return !r.GivenUp(member) && s.Next != r.own.Next
	})
}

// Unsettled returns the members that have been connected for a while, and still report that they
// do not know whether they have lost events.
func (r *Recovery) Unsettled(now int64) (members []int) {
	return r.where(now, func(member int, s *event.RecoveryReport, known bool) bool {
		since := r.others[member].since
		return known && s.Unsettled && !s.Forgotten && since > 0 && now > since+2*reportLifetime
	})
}

// Unasked returns the members whose operators have not yet excluded the same members as the
// local operator.
func (r *Recovery) Unasked(now int64) (members []int) {
	if len(r.own.Without) == 0 || r.own.Anew {
		return nil
	}
	return r.where(now, func(member int, s *event.RecoveryReport, known bool) bool {
		return known && !r.GivenUp(member) && !slices.Equal(s.Without, r.own.Without)
	})
}

// adoptRestart adopts the decision of another member's operator that the cluster may restart with
// an empty state. One operator's decision is enough, as when a new cluster is founded. Of the
// members that this operator excluded, only those still disconnected stay excluded.
func (r *Recovery) adoptRestart(now int64) {
	anew, gone := false, []int(nil)
	for member := range r.others {
		if s, known := r.Known(member, now); known && s.Anew {
			anew, gone = true, append(gone, s.Without...)
		}
	}
	without := container.Indexes(len(r.others), func(m int) bool {
		return m != r.self && r.others[m].since == 0 && slices.Contains(gone, m)
	})
	if anew && (!r.own.Anew || !slices.Equal(r.own.Without, without)) {
		r.AllowEmpty(without)
	}
}

// MayFound reports whether this member may start a new, empty cluster: every connected member has
// sent a report, and no new epoch is needed.
func (r *Recovery) MayFound(now int64) bool {
	silent := r.where(now, func(m int, _ *event.RecoveryReport, known bool) bool {
		return !known && r.others[m].since > 0
	})
	return len(silent) == 0 && !r.own.Waits
}

// MayBegin reports whether the latest reports allow this member to create events. A member that
// lost events needs the reports of a supermajority first, because a member that is cut off cannot
// tell how many others lost events too.
func (r *Recovery) MayBegin(now int64) bool {
	forgotten, unsettled := r.count(now)
	reported := r.where(now, func(_ int, _ *event.RecoveryReport, known bool) bool { return known })
	enough := len(reported) >= event.Members(len(r.others)).Quorum() && forgotten+unsettled <= r.bound
	return !r.own.Waits && (!r.own.Forgotten || enough || r.AnyOld())
}

// AnyOld reports whether MarkOld applies to a member.
func (r *Recovery) AnyOld() bool {
	return slices.ContainsFunc(r.others, func(o peer) bool { return o.old })
}

// Concerned reports whether this member has to send reports. That is so if some member may have
// lost events or waits for a new epoch, or if a connected member has not reported yet and may be in
// another epoch.
func (r *Recovery) Concerned(now int64) bool {
	forgotten, unsettled := r.count(now)
	silent := slices.ContainsFunc(r.others, func(o peer) bool { return o.since > 0 && o.at == 0 && !o.old })
	return r.own.Waits || forgotten+unsettled > 0 || silent
}

// Link returns the link to the next epoch if all members have sealed the same state as this member,
// or else nil. The argument own is this member's signed report. The result is also nil if the
// operator has excluded a member since that report was signed.
func (r *Recovery) Link(own *event.RecoveryReport) *Link {
	l := &Link{Seals: r.reports(own)}
	differs := func(s event.RecoveryReport) bool { return s.Next != own.Next || !sameState(&s, own) }
	if !own.Sealed() || own.Next != r.own.Next || slices.ContainsFunc(l.Seals, differs) {
		return nil
	}
	return l
}
