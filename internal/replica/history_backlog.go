package replica

import (
	"maps"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/share"
)

// With the policy UseHistory, a session that has no room leaves its further messages in the history.
// They are its backlog. It gets an implicit bookmark, which its client knows nothing of, and loses
// that again when it has caught up.

const (
	// backlogFraction is the fraction of the free room that a user's readers on one node fill.
	backlogFraction = 8
	// overdraftFraction is the fraction of the pool by which single messages may exceed a quota.
	overdraftFraction = 4
)

// hasBacklog reports whether the session has an implicit bookmark.
func (s *session) hasBacklog() bool { return s.bookmark != nil && s.bookmark.implicit }

// mayStartBacklog reports whether the session would get an implicit bookmark if it were full.
func (s *session) mayStartBacklog() bool {
	return s.account.AtLimit() == command.UseHistory && s.bookmark == nil && s.expiry > 0 &&
		len(s.subscriptions) <= MaxBehind
}

// inHistory reports whether the history can serve a subscription with the filter.
func inHistory(filter string) bool {
	return !command.IsShared(filter) && !topic.IsSystem(filter) && !topic.IsNotice(filter)
}

// yieldsRoom reports whether the session should leave the remaining room to connected ones, which
// need it to read their backlogs. Its user must have a quota record.
func (m *Machine) yieldsRoom(s *session) bool {
	a := s.account
	halfUsed := func(p limit.Pool) bool { return a.Held(p) > a.Quota(p)/2 }
	return !s.connected &&
		(m.CountedBytes() > m.MemoryBound()/2 || halfUsed(limit.PoolWaiting) || halfUsed(limit.PoolWaitingBytes))
}

// historyFilters returns the session's filters that the history can serve, sorted.
func (s *session) historyFilters() []string {
	filters := slices.Sorted(maps.Keys(s.subscriptions))
	return slices.DeleteFunc(filters, func(filter string) bool { return !inHistory(filter) })
}

// hasHistoryFilter reports whether historyFilters would return any, without the cost of sorting.
func (s *session) hasHistoryFilter() bool {
	for filter := range s.subscriptions {
		if inHistory(filter) {
			return true
		}
	}
	return false
}

// addImplicitBookmark gives the session a bookmark for fallBehind, and reports whether it has any
// subscription for one.
func (all *sessions) addImplicitBookmark(s *session) bool {
	live := s.historyFilters()
	for _, filter := range live {
		all.step.Meter.CountFilter(filter)
	}
	if len(live) == 0 {
		return false
	}

	s.bookmark = &bookmark{session: s, live: live, implicit: true}
	return true
}

// One message can make a whole fleet fall behind, each session with up to MaxBehind filters. Once the
// transaction has worked for timerBudget, the other sessions get a short bookmark: one position for
// all filters, which stay in sessions.filters. It is expanded when the session is next used.

func (all *sessions) addShortBookmark(s *session) {
	all.step.Meter.Count(1, limit.RecordPrice)

	from := &command.Start{Index: all.step.Index, Number: all.step.Messages}
	s.bookmark = &bookmark{session: s, implicit: true, version: all.step.Index, short: from}
	all.step.Changes.Touch(s.bookmark)
}

func (s *session) hasShortBookmark() bool { return s.bookmark != nil && s.bookmark.short != nil }

// readsLater reports whether a topic is part of the session's backlog, although sessions.filters
// has matched it.
func (s *session) readsLater(name string) bool { return s.hasShortBookmark() && inHistory(name) }

// expanded returns the subscriptions that read the history, also those of a short bookmark.
func (b *bookmark) expanded() Reading {
	if b.short == nil {
		return b.reading
	}

	var reading Reading
	for _, filter := range b.session.historyFilters() {
		reading = append(reading, b.session.subscriptions[filter].behind(*b.short))
	}
	return reading
}

// expandBookmark turns the session's short bookmark, if it has one, into a usual one.
func (all *sessions) expandBookmark(s *session) {
	if !s.hasShortBookmark() {
		return
	}

	b := s.bookmark
	b.reading = b.expanded()
	b.short = nil
	all.step.Changes.Touch(b)
	for _, one := range b.reading {
		all.step.Meter.CountFilter(one.Filter)
		all.filters.Unsubscribe(one.Filter, s)
	}
}

// backlogStart returns the index at which the session's backlog begins, or 0 if it has none.
func (s *session) backlogStart() uint64 {
	switch {
	case !s.hasBacklog():
		return 0
	case s.hasShortBookmark():
		return s.bookmark.short.Index
	}

	first := uint64(math.MaxUint64)
	for _, one := range s.bookmark.reading {
		first = min(first, one.From.Index)
	}
	return first
}

// loseSessionBacklog reports what waits in the history for a session that ends. It counts indexes,
// since the state machine does not know which of them have messages for the session.
func (all *sessions) loseSessionBacklog(s *session) {
	if first := s.backlogStart(); first > 0 {
		all.step.Lose(loss.BacklogEnded, s.owner(), max(all.step.Index-first, 1))
		return
	}
	if s.bookmark == nil {
		return
	}

	first := all.step.Index
	for _, one := range s.bookmark.reading {
		first = min(first, all.waitingFrom(s, one.From).Index)
	}
	all.step.Lose(loss.BacklogEnded, s.owner(), all.step.Index-first)
}

// waitingFrom returns the position from which messages wait for a subscription that reads the
// history. A client that uses foxmq-from may also ask for messages from before its session, or from
// a later time. These have never waited for it.
func (all *sessions) waitingFrom(s *session, from command.Start) command.Start {
	switch {
	case from.Time > all.step.EventTime():
		return command.Start{Index: all.step.Index}
	case from.Index < s.createdAt:
		return command.Start{Index: s.createdAt}
	}
	return from
}

// backlogOf returns the part of the session's backlog that belongs to one filter, if there is any.
func (all *sessions) backlogOf(s *session, filter string) Reading {
	if s.bookmark == nil {
		return nil
	}

	all.expandBookmark(s)
	i := s.bookmark.reading.Find(filter)
	if i < 0 {
		return nil
	}

	one := s.bookmark.reading[i]
	one.From = all.waitingFrom(s, one.From)
	return Reading{one}
}

// loseFilterBacklogs reports the backlogs of subscriptions that an UNSUBSCRIBE has removed. It counts
// each index once, and leaves out what a remaining subscription will still read.
func (all *sessions) loseFilterBacklogs(s *session, removed Reading) {
	var remaining Reading
	if s.bookmark != nil {
		remaining = s.bookmark.reading
	}

	first, end := uint64(math.MaxUint64), uint64(0)
	for i := range removed {
		gone := &removed[i]
		if until := remaining.coversFrom(gone, all.step.Index); until.After(gone.From) {
			first = min(first, gone.From.Index)
			end = max(end, until.Index, gone.From.Index+1)
		}
	}
	if end > 0 {
		all.step.Lose(loss.BacklogEnded, s.owner(), end-first)
	}
}

// coversFrom returns the position from which one of the subscriptions reads all messages of another.
// If none does, that is the given index.
func (r Reading) coversFrom(other *Behind, index uint64) command.Start {
	from := command.Start{Index: index}
	for i := range r {
		b := &r[i]
		if from.After(b.From) && (other.NoLocal || !b.NoLocal) && topic.Covers(b.Filter, other.Filter) {
			from = b.From
		}
	}
	return from
}

// joinBacklog makes a new subscription read the history from now on, since its messages would
// otherwise overtake the session's backlog. It returns false if the bookmark is full.
func (all *parking) joinBacklog(s *session, want *command.Subscription) bool {
	if !s.hasBacklog() || !inHistory(want.Filter) {
		return true
	}
	reading := s.bookmark.reading
	if len(reading) == MaxBehind {
		return false
	}

	now := command.Start{Index: all.step.Index, Number: all.step.Messages}
	all.setReading(s, reading.With(Behind{Subscription: *want, From: now}))
	return true
}

// exemptFromQuota reports whether a message from the backlog may be the session's only one in spite
// of a quota. The user's sleeping sessions may hold all of that for as long as they live.
func (s *session) exemptFromQuota(b *body) bool {
	return b.recalledBy != nil && s.hasBacklog() && s.queue.ordinary().Count == 0
}

// mayCrossQuota reports whether the pool takes such a message. The overdraft is large, since clients
// that stop reading keep their message, and must not starve the others. A user that is within its
// quota gets one message of any size.
func (m *Machine) mayCrossQuota(a *account.Account, b *body, own int) bool {
	size := int64(b.message.Size() + own + limit.DeliveryOverhead)
	count, bytes := m.waiting.pools()
	plenty := count.Plenty(1) && bytes.Plenty(size) && m.memoryPool().Plenty(size)
	if !a.HasQuota() || !plenty {
		return false
	}

	beyond := a.Held(limit.PoolWaitingBytes) - a.Quota(limit.PoolWaitingBytes)
	return beyond <= 0 || beyond+size <= min(bytes.Size, m.MemoryBound())/overdraftFraction
}

// neverFits reports whether even an empty pool would refuse the delivery. It would block a backlog
// for ever.
func (all *waitingMessages) neverFits(p *pending) bool {
	size := p.body.message.Size() + p.ownBytes() + limit.DeliveryOverhead
	return !limit.BytePool(all.step.Limits.QueuedBytes, 0).Admits(0, int64(size))
}

// sendHiddenDeletion queues the deletion of an owned value for an owner with a backlog, if No Local
// would hide it there. The history does not say that it was the cluster that published it.
func (m *Machine) sendHiddenDeletion(owner string, deletion *command.Message, at command.Position, res *effect.Result) {
	s := m.sessions.byClient[owner]
	if s == nil || !s.hasBacklog() {
		return
	}

	m.sessions.expandBookmark(s)
	reading := s.bookmark.reading
	p := &command.Past{Position: at, Time: m.step.Time, ClientID: owner, Message: deletion}
	m.step.Meter.Count(len(reading)*p.Cost()/4, limit.BytePrice)

	steps := m.corrections.List()
	_, visible := reading.Match(owner, p, steps)
	if d, matches := reading.Match("", p, steps); matches && !visible {
		m.send(s, m.pendingOf(&d), res)
	}
}

// Backlog is what a node must know to serve a session under the policy UseHistory.
type Backlog struct {
	Exists bool // the session has an implicit bookmark
	Wanted bool // its user has the policy at present, and it has no other bookmark

	// If it exists: an estimate of the room in the session's queue. An empty queue takes at least
	// one message.
	Messages int
	Bytes    int64
	Empty    bool
}

// Backlog describes the backlog of a client's session. It gets an equal part of the room with the
// other readers of its user, whose number is given, so that none can take what all need.
func (m *Machine) Backlog(client string, others int64) Backlog {
	s := m.sessions.byClient[client]
	if s == nil {
		return Backlog{}
	}
	a := s.account
	wanted := a.AtLimit() == command.UseHistory
	if !s.hasBacklog() {
		return Backlog{Wanted: wanted && s.bookmark == nil}
	}

	// Batches leave the last quarter of each limit to single messages, and most of the reserve.
	count, size := m.waiting.pools()
	reservedCount, reservedSize := m.waiting.reservePools()
	messages := max(count.Size/4*3-count.Used, batchRoom(reservedCount, int64(a.Reserved.Count)))
	bytes := min(size.Size/4*3-size.Used, m.MemoryBound()/4*3-m.CountedBytes())
	bytes = max(bytes, batchRoom(reservedSize, a.Reserved.Bytes))
	messages /= backlogFraction
	bytes /= backlogFraction

	held := s.queue.ordinary()
	if a.HasQuota() {
		messages = min(messages, a.Quota(limit.PoolWaiting)-max(a.Held(limit.PoolWaiting)-int64(held.Count), 0))
		bytes = min(bytes, a.Quota(limit.PoolWaitingBytes)-max(a.Held(limit.PoolWaitingBytes)-held.Bytes, 0))
	}
	return Backlog{
		Exists:   true,
		Wanted:   wanted,
		Messages: int(min(messages/(others+1), int64(m.step.Limits.Queue))) - held.Count,
		Bytes:    min(bytes/(others+1), m.step.Limits.QueueBytes) - held.Bytes,
		Empty:    held.Count == 0,
	}
}

// batchRoom returns how much of the reserve is open to the batches of a user who holds some of it.
func batchRoom(reserve share.Pool, held int64) int64 {
	return min(reserve.Size/4-held, reserve.Size-reserve.Used)
}
