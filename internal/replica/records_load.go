package replica

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/lthash"
)

// Load restores a state machine from all its records, as Flush has produced them, sorted by key.
// The result behaves like the original state machine and has the same Hash. It keeps no references
// to the records.
//
// The records may come from an untrusted source: Load returns ErrMalformed if they are not in the
// form that Flush produces, are inconsistent, or exceed the highest value that a limit has had. Only
// comparing Hash with a trusted value shows whether they are complete and correct. If reading the
// records fails, the caller must end the sequence and discard the state machine.
func Load(members int, limits Limits, records iter.Seq2[[]byte, []byte]) (*Machine, error) {
	m := New(members, limits)
	l := loader{
		machine:    m,
		bodies:     map[uint64]*body{},
		sessions:   map[uint64]*session{},
		ownerships: map[uint64]*ownership{},
	}
	for key, value := range records {
		if err := l.load(key, value); err != nil {
			return nil, fmt.Errorf("load record %.32x: %w", key, err)
		}
	}

	if l.unused > 0 {
		return nil, fmt.Errorf("load records: %w: %d messages, claimants, ownerships or rules lack their other record",
			ErrMalformed, l.unused)
	}
	if l.missingGroups > 0 {
		return nil, fmt.Errorf("load records: %w: %d groups without record", ErrMalformed, l.missingGroups)
	}

	m.limits = limits.with(&m.agreed.values)
	m.findUnconverted()
	m.changes.reset() // the loaded records are already stored, so the next Flush must not return them
	m.hasher.sum = m.hasher.hash.Sum()
	return m, nil
}

// loader is the state of Load.
type loader struct {
	decoder    // reads the current record
	machine    *Machine
	read       []byte // the current record as it was read, in the form that is hashed
	element    []byte // the current record as Flush would write it
	last       []byte // the previous key
	clients    interner
	bodies     map[uint64]*body      // by id
	sessions   map[uint64]*session   // by createdAt
	claimants  map[uint64]*claimant  // by serial
	ownerships map[uint64]*ownership // by id

	// Messages (bodies), claimants and rules that no other record refers to yet, and ownerships whose own
	// record has not been read yet.
	unused int

	missingGroups int // shared subscriptions that have members, but whose own record has not been read yet
}

func (l *loader) load(key, value []byte) error {
	l.decoder = newDecoder(value, l.machine.level, &l.machine.topics)
	l.check(len(key) > 0, "empty key")
	l.check(bytes.Compare(key, l.last) > 0, "key out of order")
	if l.Err != nil {
		return l.Err
	}
	l.last = append(l.last[:0], key...)

	r := l.record(key)
	if !l.check(len(l.Rest) == 0, "extra bytes after the record") {
		return l.Err
	}
	return l.addToHash(r, key, value)
}

// addToHash adds a record to the hash. It refuses records that Flush would encode differently, so
// that each state has only one encoding.
func (l *loader) addToHash(r record, key, value []byte) error {
	l.element = appendElement(l.element[:0], r)
	l.read = binary.AppendUvarint(l.read[:0], uint64(len(key)))
	l.read = append(l.read, key...)
	l.read = append(l.read, value...)
	if !l.check(bytes.Equal(l.element, l.read), "the record is not in its canonical encoding") {
		return l.Err
	}

	state := r.tracked()
	state.seed = lthash.SeedOf(l.element)
	state.recorded = true
	l.machine.hasher.hash.Add(&state.seed)
	return nil
}

// record reads the value of the record with the given key. After a failure, the result must not
// be used.
func (l *loader) record(key []byte) record {
	if bytes.Equal(key, limitsKey) {
		return l.agreedLimits()
	}

	kind := key[0]
	l.check(kind == recordMeta || l.machine.index > 0, "the first record is not the meta record")
	l.check(recordReaders[kind] != nil, "unknown kind")
	if l.Err != nil {
		return nil
	}

	if kind == recordMember && len(key) > 1 && key[1] > 0 {
		return l.followerRecord(key[1])
	}
	return recordReaders[kind](l)
}

// recordReaders has the function that reads each kind of record.
var recordReaders = [256]func(*loader) record{
	recordMeta:         (*loader).meta,
	recordTree:         (*loader).tree,
	recordPiece:        (*loader).piece,
	recordAssembly:     (*loader).assembly,
	recordMember:       (*loader).member,
	recordBody:         (*loader).body,
	recordRetained:     (*loader).retained,
	recordSession:      (*loader).session,
	recordSubscription: (*loader).subscription,
	recordVisitor:      (*loader).visitor,
	recordDeparted:     (*loader).departed,
	recordBookmark:     (*loader).bookmark,
	recordPage:         (*loader).page,
	recordQueued:       (*loader).single,
	recordBlock:        (*loader).block,
	recordCursor:       (*loader).cursor,
	recordGroup:        (*loader).group,
	recordWorkQueue:    (*loader).workQueue,
	recordWorker:       (*loader).worker,
	recordJob:          (*loader).job,
	recordSuspended:    (*loader).suspendedWorker,
	recordBan:          (*loader).ban,
	recordBridge:       (*loader).bridge,
	recordEntry:        (*loader).entry,
	recordQuota:        (*loader).quota,
	recordAuthors:      (*loader).authorsSince,
	recordClock:        (*loader).runningClock,
	recordOnce:         (*loader).once,
	recordClaims:       (*loader).claims,
	recordClaimant:     (*loader).claimant,
	recordTicket:       (*loader).ticket,
	recordTimers:       (*loader).timers,
	recordTimer:        (*loader).timer,
	recordOwnership:    (*loader).ownership,
	recordBudgets:      (*loader).budgets,
	recordRules:        (*loader).rules,
	recordTrust:        (*loader).trust,
}

// pastIndex reads the index of a transaction that was already applied.
func (l *loader) pastIndex() uint64 {
	index := l.Uvarint()
	l.check(index > 0 && index <= l.machine.index, "stream index is 0 or in the future")
	return index
}

func (l *loader) time() int64 { return int64(l.Uvarint()) }

func (l *loader) newMessage() *Message {
	m := &Message{}
	l.message(m)
	return m
}

func (l *loader) meta() record {
	m := &l.machine.meta
	m.index = l.Uvarint()
	m.time = l.time()
	m.bodies = l.Uvarint()
	l.check(m.index > 0, "the meta record has stream index 0")

	if len(l.Rest) > 0 {
		m.level = l.Uvarint()
		m.gaps = l.time()
		l.check(m.level > level.First && m.level <= level.Highest, "unsupported machine level")
	}
	if len(l.Rest) > 0 {
		l.members()
	}
	return m
}

func (l *loader) member() record {
	number := l.memberNumber()
	if l.Err != nil {
		return nil
	}

	n := l.machine.node(number)
	n.expected = l.expectation()
	l.incarnationOf(n)
	return n
}

// incarnationOf reads what node.appendValue has written after the number and the expectation.
func (l *loader) incarnationOf(n *node) {
	n.incarnation = l.Uvarint()
	n.next = l.Uvarint()
	l.check(n.incarnation > 0, "incarnation 0 is invalid")

	last := -1
	for l.more() {
		by := l.memberNumber()
		l.check(by > last, "suspecting members are out of order")
		l.check(by != n.number, "a member suspects itself")
		n.suspectedBy = append(n.suspectedBy, by)
		last = by
	}
}

// bodyID reads the ID of a queued message (body) that was already created; 0 means none.
func (l *loader) bodyID() uint64 {
	id := l.Uvarint()
	l.check(id <= l.machine.bodies, "message ID that was never assigned")
	return id
}

func (l *loader) body() record {
	recalledBy := l.recalledBy()
	sender := l.holder()
	b := &body{
		position: l.position(),
		id:       l.bodyID(),
		time:     l.time(),
		message:  l.newMessage(),
	}
	b.recalledBy = recalledBy

	hasSender := sender.Kind != UnknownHolder
	l.check(!hasSender || b.message.Direct, "a sender is stored for a message that is not a direct message")
	if hasSender && l.Err == nil {
		b.sender = l.machine.accounts.of(sender)
	}
	l.check(b.id > 0, "message ID 0 is invalid")

	l.bodies[b.id] = b
	l.unused++
	return b
}

func (l *loader) retained() record {
	s := &l.machine.retained
	holder := l.holder()
	r := Retained{
		Number: l.number(),
		Gaps:   l.gaps(),
		Index:  l.pastIndex(),
		Time:   l.time(),
	}
	id := l.bodyID()
	owned := l.ownershipRef()
	r.bid = l.winningBid()
	r.ClientID = l.client()
	r.Message = l.newMessage()

	l.check(len(r.Message.Payload) > 0, "empty retained message")
	l.check(r.bid == 0 || r.Message.Sender != nil, "a winning bid has no sender")
	if owned != nil {
		r.Until = owned.term
		l.checkOwned(r.Message)
	}

	old, _ := s.topics.Get(r.Message.Topic)
	l.check(old == nil, "two retained messages have the same topic")
	l.check(s.hasRoom(growthOf(nil, nil, &r)), "too many retained messages")
	if l.Err != nil {
		return nil
	}

	e := s.put(nil, r, s.accounts.of(holder))
	if owned != nil {
		owned.adopt(e)
	}
	if id > 0 {
		e.body = l.share(id, e)
	}
	return e
}

// client reads a client ID and reuses the string if other records have the same one.
func (l *loader) client() string {
	b := l.clientID()
	if s, ok := l.clients.lookup(b); ok {
		return s
	}

	s := string(b)
	l.clients.keep(s)
	return s
}

// share returns a retained message's copy for session queues (body) by its ID. If that copy is
// already loaded, it must be the same message.
func (l *loader) share(id uint64, e *retainedEntry) *body {
	position := l.machine.positionOf(&e.Retained)
	b := l.bodies[id]
	if b == nil {
		b = &body{id: id, message: e.Message, time: e.Time, position: position}
		l.bodies[id] = b
	}

	same := b.time == e.Time && b.position == position && bytes.Equal(b.message.append(nil), e.Message.append(nil))
	l.check(same, "queued copy differs from its retained message")
	e.Message = b.message
	return b
}

func (l *loader) group() record {
	next := l.Uvarint()
	g := l.machine.groups.byName[string(l.Block(1<<16-1))]
	if !l.check(g != nil, "group without members") {
		return nil
	}

	l.check(next < uint64(len(g.members)), "next member of a group is out of range")
	g.next = int(next)

	// The subscriptions were loaded in the order of their sessions, not in that of joining.
	slices.SortFunc(g.members, func(a, b *storedSubscription) int { return cmp.Compare(a.joined, b.joined) })
	for i, h := range g.members[1:] {
		l.check(h.joined > g.members[i].joined, "two members joined a group at the same index")
	}

	l.missingGroups--
	return g
}

func (l *loader) ban() record {
	m := l.machine
	e := &BanEntry{
		Index:     l.pastIndex(),
		Node:      l.memberNumber(),
		Until:     l.time(),
		BanTarget: l.banTarget(),
		Reason:    l.banReason(),
	}

	l.check(len(m.bans.byTarget) < m.limits.Bans, "too many bans")
	if !l.check(m.bans.byTarget[e.BanTarget] == nil, "two bans of one target") {
		return nil
	}
	return m.bans.put(e)
}

func (l *loader) entry() record {
	m := l.machine
	e := &KeyValue{
		Index: l.pastIndex(),
		Node:  l.memberNumber(),
		Key:   l.entryKey(),
		Value: l.entryValue(),
	}

	l.require(level.Entries)
	l.check(len(e.Value) > 0, "an entry has no value")
	l.check(m.keyValues.byKey[e.Key] == nil, "two entries have the same key")
	if e.Key == UnorderedKey {
		list, err := parseUnordered(e.Value)
		l.check(err == nil, "invalid list of unordered topics")
		m.keyValues.unordered = list
	}
	if l.Err != nil {
		return nil
	}

	stored := m.keyValues.put(e, &m.limits)
	l.check(stored != nil, "too many entries")
	return stored
}
