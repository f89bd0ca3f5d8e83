package replica

import (
	"encoding/binary"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// OnceWindow is how long the deduplication ID of a message (Instructions.Once) is remembered.
	// It is measured on the running clock: consensus time without the periods in which the cluster
	// could not order (clock_running.go).
	OnceWindow = 2 * time.Minute
	// MaxOnce is the maximum length of such an ID in bytes.
	MaxOnce = 64

	// optionalOnce begins an ID that its publisher can do without.
	optionalOnce = "foxmq?"
	// forgetMost is how many IDs one transaction forgets at most.
	forgetMost = 1024
	// onceHorizon is how far in the future onceIDs.due puts its deadline. An idle cluster submits
	// Ticks more often as a deadline nears, but an ID may be forgotten late, so its real deadline
	// is not reported. This value causes one Tick every two seconds.
	onceHorizon = int64(2*time.Second) * beatsToDeadline
)

// onceIDs holds the IDs of the messages that took effect within OnceWindow.
type onceIDs struct {
	byKey map[onceKey]*onceEntry     // nil if it is empty
	queue container.FIFO[*onceEntry] // oldest first
}

type onceKey struct {
	namespace
	id string
}

// onceEntry is a remembered ID.
type onceEntry struct {
	recordState
	onceKey
	first Answer
	until int64 // on the running clock
}

// firstAnswer returns the Answer to the message that this one repeats, or nil. That is the first
// message with its ID, or else its winning bid. IDs are per user, or per client if anonymous
// (see namespace).
func (m *Machine) firstAnswer(s *session, in *Instructions, msg *Message) *Answer {
	if e := m.once.byKey[onceKey{s.namespace(), in.Once}]; e != nil {
		return new(e.first)
	}
	return m.wonBid(s, in, msg)
}

// FirstAnswer returns the Answer that a connection would get for a message, if the outcome would be
// Repeated, and otherwise nil. The message is needed only if it is a resent bid.
func (m *Machine) FirstAnswer(conn Conn, in *Instructions, msg *Message) *Answer {
	if s := m.node(conn.Node).connections[conn.Number]; s != nil && s.conn == conn {
		return m.firstAnswer(s, in, msg)
	}
	return nil
}

// mayRemember checks the limit and the account's share for one more ID.
func (m *Machine) mayRemember(a *account, id string) (ok bool) {
	used := len(m.once.byKey)
	room := countPool(m.limits.OnceIDs, used)

	if m.level >= level.OptionalIDs && strings.HasPrefix(id, optionalOnce) {
		// Half of the pool, and of the user's room, stays free. The client sends the message again
		// without the ID, so the user is not reported.
		asManyAgain := a.held[PoolOnceIDs] + 1
		ok = used < m.limits.OnceIDs/2 && !m.exceedsBy(a, PoolOnceIDs, room, asManyAgain, asManyAgain).found()
	} else {
		ok = used < m.limits.OnceIDs && m.allows(m.exceeds(a, PoolOnceIDs, room, 1, 1))
	}

	m.counts.OnceRefused += uint64(oneIf(!ok))
	return ok
}

// rememberFirst remembers the ID and the result of a message that has just taken effect.
func (m *Machine) rememberFirst(s *session, in *Instructions, res *Result) {
	e := &onceEntry{
		onceKey: onceKey{s.namespace(), in.Once},
		first:   *res.Answer,
		until:   m.running.now + int64(OnceWindow),
	}
	if in.Timer != nil && in.Timer.Cancel && m.level >= level.RepeatedCancels {
		e.first.Timer = res.Timer
	}
	m.remember(e)
}

func (m *Machine) remember(e *onceEntry) {
	m.meter.count(1, recordPrice)

	if m.once.byKey == nil {
		m.once.byKey = map[onceKey]*onceEntry{}
	}
	m.once.byKey[e.onceKey] = e
	m.once.queue.Push(e)
	m.accounts.of(e.Holder).add(PoolOnceIDs, 1)
	m.changes.touch(e)
}

// forgetOnce forgets the oldest IDs whose window has ended.
func (m *Machine) forgetOnce() {
	for left := forgetMost; left > 0 && m.once.overdue(m.running.now); left-- {
		e := *m.once.queue.First()
		m.once.queue.Pop()
		delete(m.once.byKey, e.onceKey)
		if len(m.once.byKey) == 0 {
			m.once.byKey = nil // a map never shrinks
		}
		a := m.accounts.of(e.Holder)
		a.add(PoolOnceIDs, -1)
		m.accounts.removeIfUnused(a)
		m.changes.drop(e)
	}
}

func (o *onceIDs) overdue(now int64) bool { return len(o.byKey) > 0 && (*o.queue.First()).until <= now }

// due returns the time on the running clock by which a transaction is needed to forget IDs, or
// noDeadline. See Machine.Beat.
func (o *onceIDs) due(now int64) int64 {
	switch {
	case len(o.byKey) == 0:
		return noDeadline
	case o.overdue(now):
		return now
	}
	return now + onceHorizon
}

// appendKey appends the index of the message, so that Load reads the oldest ID first.
func (e *onceEntry) appendKey(dst []byte) []byte {
	dst = append(dst, recordOnce)
	return binary.BigEndian.AppendUint64(dst, e.first.Index)
}

func (e *onceEntry) appendValue(dst []byte) []byte {
	dst = appendNumbers(dst,
		e.first.Index,
		uint64(e.first.Gaps),
		uint64(e.first.Number),
		uint64(e.first.Time),
		uint64(e.until),
	)
	dst = e.append(dst)
	dst = appendString(dst, e.id)
	if e.first.Timer != 0 {
		dst = append(dst, bit(e.first.Timer == TimerCancelled, 1))
	}
	return dst
}

func (l *loader) once() record {
	m := l.machine
	e := &onceEntry{}
	e.first.Index = l.pastIndex()
	e.first.Gaps = l.time()
	e.first.Number = l.uint32()
	e.first.Time = l.time()
	e.until = l.time()
	e.namespace = l.namespace()
	e.id = string(l.Block(MaxOnce))
	if l.more() {
		l.require(level.RepeatedCancels)
		e.first.Timer = TimerAbsent
		cancelled := l.bool()
		if cancelled {
			e.first.Timer = TimerCancelled
		}
	}

	l.require(level.Instructions)
	l.check(e.id != "", "a deduplication ID is empty")
	l.check(m.once.byKey[e.onceKey] == nil, "a deduplication ID is stored twice")
	l.check(len(m.once.byKey) < m.limits.OnceIDs, "too many deduplication IDs")
	if l.Err != nil {
		return nil
	}

	m.remember(e)
	return e
}
