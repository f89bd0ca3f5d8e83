package replica

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/claims"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/panics"
)

// Load restores a state machine from all its records, as Flush has produced them, sorted by key.
// The result behaves like the original state machine and has the same Hash. It keeps no references
// to the records.
//
// The records may come from an untrusted source: Load returns ErrMalformed if they are not in the
// form that Flush produces, are inconsistent, or exceed the highest value that a limit has had. Only
// comparing Hash with a trusted value shows whether they are complete and correct. If reading the
// records fails, the caller must end the sequence and discard the state machine.
//
// An error names the record at which Load has failed. A panic becomes ErrMalformed too.
func Load(members int, limits limit.Limits, records iter.Seq2[[]byte, []byte]) (*Machine, error) {
	m := New(members, limits)
	l := loader{
		machine:    m,
		claims:     m.claims.Loader(),
		bodies:     map[uint64]*body{},
		sessions:   map[uint64]*session{},
		ownerships: map[uint64]*ownership{},
	}
	for key, value := range records {
		if err := withoutPanic(func() error { return l.load(key, value) }); err != nil {
			return nil, fmt.Errorf("load record (%s): %w", l.nameOf(key), err)
		}
	}

	if err := withoutPanic(l.finish); err != nil {
		return nil, fmt.Errorf("load records: %w", err)
	}
	return m, nil
}

// withoutPanic runs a step of Load, and returns its error or its panic.
func withoutPanic(step func() error) (err error) {
	if caught := panics.Catch(func() { err = step() }); caught != nil {
		return fmt.Errorf("%w: %w", command.ErrMalformed, caught)
	}
	return err
}

// loader is the state of Load.
type loader struct {
	record.Reader // reads the current record
	machine       *Machine
	last          []byte              // the previous key
	bodies        map[uint64]*body    // by id
	sessions      map[uint64]*session // by createdAt
	claims        claims.Loader
	ownerships    map[uint64]*ownership // by id

	// Messages (bodies) and rules that no other record refers to yet, and ownerships whose own
	// record has not been read yet.
	unused int

	missingGroups int // shared subscriptions that have members, but whose own record has not been read yet
}

func (l *loader) load(key, value []byte) error {
	m := l.machine
	l.Decoder = command.NewDecoder(value, m.step.Level, &m.topics)
	l.LastIndex = m.step.Index
	l.Members = len(m.members.nodes)
	l.HadFollowers = m.followers.everAdmitted()

	l.Check(len(key) > 0, "empty key")
	l.Check(bytes.Compare(key, l.last) > 0, "key out of order")
	if l.Err != nil {
		return l.Err
	}
	l.last = append(l.last[:0], key...)

	r := l.record(key)
	if !l.Check(len(l.Rest) == 0, "extra bytes after the record") {
		return l.Err
	}

	canonical := m.hasher.AddLoaded(r, key, value)
	l.Check(canonical, "the record is not in its canonical encoding")
	return l.Err
}

// finish completes the state machine after the last record.
func (l *loader) finish() error {
	if unused := l.unused + l.claims.Unused(); unused > 0 {
		return fmt.Errorf("%w: %d messages, claimants, ownerships or rules lack their other record",
			command.ErrMalformed, unused)
	}
	if l.missingGroups > 0 {
		return fmt.Errorf("%w: %d groups without record", command.ErrMalformed, l.missingGroups)
	}

	m := l.machine
	m.step.Limits = m.step.InitialLimits.With(&m.agreed.values)
	m.sessions.findUnconverted()
	m.work.clearDue()      // workers seemed ready until their jobs were loaded
	m.step.Changes.Reset() // the loaded records are already stored, so the next Flush must not return them
	m.hasher.Seal()
	return nil
}

// record reads the value of the record with the given key. After a failure, the result must not
// be used.
func (l *loader) record(key []byte) record.Record {
	if bytes.Equal(key, limitsKey) {
		return l.agreedLimits()
	}

	kind := key[0]
	l.Check(kind == record.KindMeta || l.machine.step.Index > 0, "the first record is not the meta record")
	l.Check(recordReaders[kind] != nil, "unknown kind")
	if l.Err != nil {
		return nil
	}

	if kind == record.KindMember && len(key) > 1 && key[1] > 0 {
		return l.followerRecord(key[1])
	}
	return recordReaders[kind](l)
}

// recordReaders has the function that reads each kind of record.
var recordReaders = [256]func(*loader) record.Record{
	record.KindMeta:         (*loader).meta,
	record.KindTree:         (*loader).tree,
	record.KindPiece:        (*loader).piece,
	record.KindAssembly:     (*loader).assembly,
	record.KindMember:       (*loader).member,
	record.KindBody:         (*loader).body,
	record.KindRetained:     (*loader).retained,
	record.KindSession:      (*loader).session,
	record.KindSubscription: (*loader).subscription,
	record.KindVisitor:      (*loader).visitor,
	record.KindDeparted:     (*loader).departed,
	record.KindBookmark:     (*loader).bookmark,
	record.KindPage:         (*loader).page,
	record.KindQueued:       (*loader).single,
	record.KindBlock:        (*loader).block,
	record.KindCursor:       (*loader).cursor,
	record.KindGroup:        (*loader).group,
	record.KindWorkQueue:    (*loader).workQueue,
	record.KindWorker:       (*loader).worker,
	record.KindJob:          (*loader).job,
	record.KindSuspended:    (*loader).suspendedWorker,
	record.KindAuthors:      (*loader).authorsSince,
	record.KindClock:        (*loader).runningClock,
	record.KindOwnership:    (*loader).ownership,
	record.KindBudgets:      (*loader).budgets,
	record.KindRules:        (*loader).rules,
	record.KindTrust:        (*loader).trust,

	// The parts read their own.
	record.KindBan:         func(l *loader) record.Record { return l.machine.bans.Load(&l.Reader) },
	record.KindBridge:      func(l *loader) record.Record { return l.machine.bridges.Load(&l.Reader) },
	record.KindEntry:       func(l *loader) record.Record { return l.machine.keyValues.Load(&l.Reader) },
	record.KindQuota:       func(l *loader) record.Record { return l.machine.accounts.LoadQuota(&l.Reader) },
	record.KindOnce:        func(l *loader) record.Record { return l.machine.once.Load(&l.Reader) },
	record.KindCorrections: func(l *loader) record.Record { return l.machine.corrections.Load(&l.Reader) },
	record.KindMarks:       func(l *loader) record.Record { return l.machine.marks.Load(&l.Reader) },
	record.KindClaims:      func(l *loader) record.Record { return l.claims.LoadTable(&l.Reader) },
	record.KindClaimant:    func(l *loader) record.Record { return l.claims.LoadClaimant(&l.Reader) },
	record.KindTicket:      func(l *loader) record.Record { return l.claims.LoadTicket(&l.Reader) },
	record.KindTimers:      func(l *loader) record.Record { return l.machine.timers.LoadTable(&l.Reader) },
	record.KindTimer:       func(l *loader) record.Record { return l.machine.timers.LoadTimer(&l.Reader) },
}

func (l *loader) meta() record.Record {
	m := l.machine
	m.step.Index = l.Uvarint()
	m.step.Time = l.Time()
	m.meta.bodies = l.Uvarint()
	l.Check(m.step.Index > 0, "the meta record has stream index 0")

	if len(l.Rest) > 0 {
		m.step.Level = l.Uvarint()
		m.step.Gaps = l.Time()
		l.Check(m.step.Level > level.First && m.step.Level <= level.Highest, "unsupported machine level")
	}
	if m.step.Level >= level.SparedSessions {
		m.step.GapHours = l.Time()
		m.step.Outages = l.Time()
	}
	if len(l.Rest) > 0 {
		l.members()
	}
	return &m.meta
}

func (l *loader) member() record.Record {
	number := l.MemberNumber()
	if l.Err != nil {
		return nil
	}

	n := l.machine.node(number)
	n.expected = l.Expectation()
	l.incarnationOf(n)
	return n
}

// incarnationOf reads what node.AppendValue has written after the number and the expectation.
func (l *loader) incarnationOf(n *node) {
	n.incarnation = l.Uvarint()
	n.next = l.Uvarint()
	l.Check(n.incarnation > 0, "incarnation 0 is invalid")

	last := -1
	for l.More() {
		by := l.MemberNumber()
		l.Check(by > last, "suspecting members are out of order")
		l.Check(by != n.number, "a member suspects itself")
		n.suspectedBy = append(n.suspectedBy, by)
		last = by
	}
}

// bodyID reads the ID of a queued message (body) that was already created; 0 means none.
func (l *loader) bodyID() uint64 {
	id := l.Uvarint()
	l.Check(id <= l.machine.meta.bodies, "message ID that was never assigned")
	return id
}

func (l *loader) body() record.Record {
	recalledBy := l.recalledBy()
	sender := account.ReadHolder(&l.Reader)
	b := &body{
		position: l.position(),
		id:       l.bodyID(),
		time:     l.Time(),
		message:  l.NewMessage(),
	}
	b.recalledBy = recalledBy

	hasSender := sender.Kind != account.UnknownHolder
	l.Check(!hasSender || b.message.Direct, "a sender is stored for a message that is not a direct message")
	if hasSender && l.Err == nil {
		b.sender = l.machine.accounts.Of(sender)
	}
	l.Check(b.id > 0, "message ID 0 is invalid")

	l.bodies[b.id] = b
	l.unused++
	return b
}

func (l *loader) retained() record.Record {
	s := &l.machine.retained
	holder := account.ReadHolder(&l.Reader)
	r := Retained{
		Number: l.number(),
		Gaps:   l.gaps(),
		Index:  l.PastIndex(),
		Time:   l.Time(),
	}
	id := l.bodyID()
	owned := l.ownershipRef()
	r.bid = l.winningBid()
	r.ClientID = l.Client()
	r.Message = l.NewMessage()

	l.Check(len(r.Message.Payload) > 0, "empty retained message")
	l.Check(r.bid == 0 || r.Message.Sender != nil, "a winning bid has no sender")
	if owned != nil {
		r.Until = owned.term
		l.checkOwned(r.Message)
	}

	old, _ := s.topics.Get(r.Message.Topic)
	l.Check(old == nil, "two retained messages have the same topic")
	l.Check(s.hasRoom(growthOf(nil, nil, &r)), "too many retained messages")
	if l.Err != nil {
		return nil
	}

	e := s.put(nil, r, s.accounts.Of(holder))
	if owned != nil {
		owned.adopt(e)
	}
	if id > 0 {
		e.body = l.share(id, e)
	}
	return e
}

// share returns a retained message's copy for session queues (body) by its ID. If that copy is
// already loaded, it must be the same message.
func (l *loader) share(id uint64, e *retainedEntry) *body {
	position := l.machine.retained.positionOf(&e.Retained)
	b := l.bodies[id]
	if b == nil {
		b = &body{id: id, message: e.Message, time: e.Time, position: position}
		l.bodies[id] = b
	}

	same := b.time == e.Time && b.position == position && bytes.Equal(b.message.AppendTo(nil), e.Message.AppendTo(nil))
	l.Check(same, "queued copy differs from its retained message")
	e.Message = b.message
	return b
}

func (l *loader) group() record.Record {
	next := l.Uvarint()
	g := l.machine.groups.byName[string(l.Block(1<<16-1))]
	if !l.Check(g != nil, "group without members") {
		return nil
	}

	l.Check(next < uint64(len(g.members)), "next member of a group is out of range")
	g.next = int(next)
	switch {
	case !l.More():
	case g.spread == topic.InTurns:
		l.Require(level.Yields)
		g.holder = l.Uvarint()
		l.Check(g.holder > 0 && g.holder <= l.machine.step.Index, "a group's holder has an invalid index")
	default:
		l.Require(level.KeyedBacklogs)
		g.newcomers = l.Uvarint()
		l.Check(g.newcomers > 0 && g.newcomers <= l.machine.step.Index, "a group's newcomers have an invalid index")
	}

	// The subscriptions were loaded in the order of their sessions, not in that of joining.
	slices.SortFunc(g.members, func(a, b *storedSubscription) int { return cmp.Compare(a.joined, b.joined) })
	for i, h := range g.members[1:] {
		l.Check(h.joined > g.members[i].joined, "two members joined a group at the same index")
	}

	l.missingGroups--
	return g
}
