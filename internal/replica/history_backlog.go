package replica

import (
	"maps"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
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

// WantsBacklogs reports whether any user has the policy UseHistory.
func (m *Machine) WantsBacklogs() bool { return m.accounts.backlogs > 0 }

// hasBacklog reports whether the session has an implicit bookmark.
func (s *session) hasBacklog() bool { return s.bookmark != nil && s.bookmark.implicit }

// mayStartBacklog reports whether the session would get an implicit bookmark if it were full.
func (s *session) mayStartBacklog() bool {
	return s.account.atLimit() == UseHistory && s.bookmark == nil && s.expiry > 0 && len(s.subscriptions) <= MaxBehind
}

// inHistory reports whether the history can serve a subscription with the filter.
func inHistory(filter string) bool {
	return !shared(filter) && !topic.IsSystem(filter) && !topic.IsNotice(filter)
}

// yieldsRoom reports whether the session should leave the remaining room to connected ones, which
// need it to read their backlogs. Its user must have a quota record.
func (m *Machine) yieldsRoom(s *session) bool {
	a := s.account
	halfUsed := func(p Pool) bool { return a.held[p] > a.quota.limits[p]/2 }
	return !s.connected && (m.CountedBytes() > m.MemoryBound()/2 || halfUsed(PoolWaiting) || halfUsed(PoolWaitingBytes))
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
func (m *Machine) addImplicitBookmark(s *session) bool {
	live := s.historyFilters()
	for _, filter := range live {
		m.meter.countFilter(filter)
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

func (m *Machine) addShortBookmark(s *session) {
	m.meter.count(1, recordPrice)

	from := &Start{Index: m.index, Number: m.messages}
	s.bookmark = &bookmark{session: s, implicit: true, version: m.index, short: from}
	m.changes.touch(s.bookmark)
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
func (m *Machine) expandBookmark(s *session) {
	if !s.hasShortBookmark() {
		return
	}

	b := s.bookmark
	b.reading = b.expanded()
	b.short = nil
	m.changes.touch(b)
	for _, one := range b.reading {
		m.meter.countFilter(one.Filter)
		m.sessions.filters.Unsubscribe(one.Filter, s)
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

// loseSessionBacklog reports the backlog of a session that ends. It counts indexes, since the state
// machine does not know which of them have messages for the session.
func (m *Machine) loseSessionBacklog(s *session) {
	if first := s.backlogStart(); first > 0 {
		m.lose(loss.BacklogEnded, s.owner(), max(m.index-first, 1))
	}
}

// joinBacklog makes a new subscription read the history from now on, since its messages would
// otherwise overtake the session's backlog. It returns false if the bookmark is full.
func (m *Machine) joinBacklog(s *session, want *Subscription) bool {
	if !s.hasBacklog() || !inHistory(want.Filter) {
		return true
	}
	reading := s.bookmark.reading
	if len(reading) == MaxBehind {
		return false
	}

	now := Start{Index: m.index, Number: m.messages}
	m.setReading(s, reading.With(Behind{Subscription: *want, From: now}))
	return true
}

// exemptFromQuota reports whether a message from the backlog may be the session's only one in spite
// of a quota. The user's sleeping sessions may hold all of that for as long as they live.
func (s *session) exemptFromQuota(b *body) bool {
	return b.recalledBy != nil && s.hasBacklog() && s.queue.ordinary().count == 0
}

// mayCrossQuota reports whether the pool takes such a message. The overdraft is large, since clients
// that stop reading keep their message, and must not starve the others. A user that is within its
// quota gets one message of any size.
func (m *Machine) mayCrossQuota(a *account, b *body, own int) bool {
	size := int64(b.message.size() + own + deliveryOverhead)
	count, bytes := m.waitingPools()
	plenty := count.Plenty(1) && bytes.Plenty(size) && m.memoryPool().Plenty(size)
	if a.quota == nil || !plenty {
		return false
	}

	beyond := a.held[PoolWaitingBytes] - a.quota.limits[PoolWaitingBytes]
	return beyond <= 0 || beyond+size <= min(bytes.Size, m.MemoryBound())/overdraftFraction
}

// neverFits reports whether even an empty pool would refuse the delivery. It would block a backlog
// for ever.
func (m *Machine) neverFits(p *pending) bool {
	size := p.body.message.size() + p.ownBytes() + deliveryOverhead
	return !bytePool(m.limits.QueuedBytes, 0).Admits(0, int64(size))
}

// sendHiddenDeletion queues the deletion of an owned value for an owner with a backlog, if No Local
// would hide it there. The history does not say that it was the cluster that published it.
func (m *Machine) sendHiddenDeletion(owner string, deletion *Message, at Position, res *Result) {
	s := m.sessions.byClient[owner]
	if s == nil || !s.hasBacklog() {
		return
	}

	m.expandBookmark(s)
	reading := s.bookmark.reading
	p := &Past{Position: at, Time: m.time, ClientID: owner, Message: deletion}
	m.meter.count(len(reading)*p.cost()/4, bytePrice)

	_, visible := reading.Match(owner, p)
	if d, matches := reading.Match("", p); matches && !visible {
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
	wanted := a.atLimit() == UseHistory
	if !s.hasBacklog() {
		return Backlog{Wanted: wanted && s.bookmark == nil}
	}

	// Batches leave the last quarter of each limit to single messages, and most of the reserve.
	count, size := m.waitingPools()
	reservedCount, reservedSize := m.reservePools()
	messages := max(count.Size/4*3-count.Used, batchRoom(reservedCount, int64(a.reserved.count)))
	bytes := min(size.Size/4*3-size.Used, m.MemoryBound()/4*3-m.CountedBytes())
	bytes = max(bytes, batchRoom(reservedSize, a.reserved.bytes))
	messages /= backlogFraction
	bytes /= backlogFraction

	held := s.queue.ordinary()
	if q := a.quota; q != nil {
		messages = min(messages, q.limits[PoolWaiting]-max(a.held[PoolWaiting]-int64(held.count), 0))
		bytes = min(bytes, q.limits[PoolWaitingBytes]-max(a.held[PoolWaitingBytes]-held.bytes, 0))
	}
	return Backlog{
		Exists:   true,
		Wanted:   wanted,
		Messages: int(min(messages/(others+1), int64(m.limits.Queue))) - held.count,
		Bytes:    min(bytes/(others+1), m.limits.QueueBytes) - held.bytes,
		Empty:    held.count == 0,
	}
}

// batchRoom returns how much of the reserve is open to the batches of a user who holds some of it.
func batchRoom(reserve share.Pool, held int64) int64 {
	return min(reserve.Size/4-held, reserve.Size-reserve.Used)
}

// QueuedSize returns the most bytes of Backlog.Bytes that the message takes, apart from
// subscription identifiers.
func (p *Past) QueuedSize() int64 { return int64(p.Message.size() + deliveryOverhead) }
