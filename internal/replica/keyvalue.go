package replica

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Maximum sizes of an entry's key and value, in bytes.
const (
	MaxEntryKey   = 1024
	MaxEntryValue = 64 << 10
)

// KeyValue is an entry that operators store in the replicated state, such as a user of the cluster.
// The state machine does not interpret a user's value. A KeyValue is immutable.
type KeyValue struct {
	Key   string // a name space, a slash and a name, such as user/alice
	Value []byte // empty: the entry was removed
	Node  int    // the member that submitted the change; from level.CheckedEntries on, the first to erase
	Index uint64 // index of the transaction that last changed the entry
}

// Put sets an entry, or removes it if the value is empty. It is an operator's command. If the
// condition in the field If is not met, the outcome is Unknown when the entry does not exist, and
// Stale when it does.
//
// From level.CheckedEntries on, a Put is Invalid unless it sets or removes a user, or sets an
// erasure. From level.Ceilings on, it can also set or remove a ceiling; see CeilingSpace.
// From level.Unordered on, it can set the list of unordered topics; see UnorderedKey.
type Put struct {
	Key   string
	Value []byte
	// If is the condition. It is the index at which the entry must have last changed, 0 if the
	// entry must not exist, or Always.
	If uint64
}

// Always is the value of Put.If for a change without a condition.
const Always = math.MaxUint64

// Append implements Command.
func (c *Put) Append(dst []byte) []byte {
	dst = append(dst, kindPut)
	dst = appendString(dst, c.Key)
	dst = binary.AppendUvarint(dst, c.If+1) // Always becomes 0
	return append(dst, c.Value...)
}

func (d *decoder) put() *Put {
	d.require(level.Entries)
	return &Put{
		Key:   d.entryKey(),
		If:    d.Uvarint() - 1,
		Value: d.entryValue(),
	}
}

func (d *decoder) entryKey() string {
	key := string(d.Block(MaxEntryKey))
	isList := key == UnorderedKey && d.level >= level.Unordered
	d.check(isList || validEntryKey(key), "invalid entry key")
	return key
}

// entryValue reads the rest of the input as an entry's value.
func (d *decoder) entryValue() []byte {
	if !d.check(len(d.Rest) <= MaxEntryValue, "value too long") {
		return nil
	}
	value := bytes.Clone(d.Rest)
	d.Rest = nil
	return value
}

// validEntryKey reports whether a key is a name space of lower-case letters, a slash and a name,
// such as user/alice. A name is any text without U+0000.
func validEntryKey(key string) bool {
	space, name, _ := strings.Cut(key, "/")
	return space != "" && strings.Trim(space, "abcdefghijklmnopqrstuvwxyz") == "" && validClientID([]byte(name))
}

type keyValues struct {
	changes *changes
	byKey   map[string]*storedKeyValue
	bytes   int // total size of the keys and values

	users     int                   // number of entries that are users
	userBytes int                   // their part of bytes
	erasures  [event.MaxMembers]int // number of erasures, by KeyValue.Node

	ceilings     int // number of entries that are ceilings
	ceilingBytes int // their part of bytes

	unordered *Unordered // the decoded value of UnorderedKey
}

// storedKeyValue is an entry in the state.
type storedKeyValue struct {
	recordState
	*KeyValue
}

func (e *KeyValue) size() int { return len(e.Key) + len(e.Value) }

// count adds an entry to the totals if sign is 1, and subtracts it if sign is -1.
func (all *keyValues) count(e *KeyValue, sign int) {
	all.bytes += sign * e.size()
	switch {
	case e.isUser():
		all.users += sign
		all.userBytes += sign * e.size()
	case e.isCeiling():
		all.ceilings += sign
		all.ceilingBytes += sign * e.size()
	case e.isErasure():
		all.erasures[e.Node] += sign
	}
}

// fits reports whether there is room for an entry, given the number and size of the stored entries
// with which it shares the limits.
func (all *keyValues) fits(e *KeyValue, count, size int, limits *Limits) bool {
	entries, bytes := 1, e.size()
	if old := all.byKey[e.Key]; old != nil {
		entries = 0
		bytes -= old.size()
	}
	return within(limits.Entries, count, entries) && within(limits.EntryBytes, int64(size), bytes)
}

// put stores an entry, replacing an older one with the same key. It returns nil if there is no room
// for a user. Only Put checks the other limits, since a valid state may exceed them: entries
// outlive their level, and Resettle gives all erasures to one member.
func (all *keyValues) put(e *KeyValue, limits *Limits) *storedKeyValue {
	if e.isUser() && !all.fits(e, all.users, all.userBytes, limits) {
		return nil
	}

	stored := all.byKey[e.Key]
	if stored == nil {
		stored = &storedKeyValue{}
		all.byKey[e.Key] = stored
	} else {
		all.count(stored.KeyValue, -1)
	}

	stored.KeyValue = e
	all.count(e, 1)
	all.changes.touch(stored)
	return stored
}

func (all *keyValues) remove(e *storedKeyValue) {
	delete(all.byKey, e.Key)
	all.count(e.KeyValue, -1)
	all.changes.drop(e)
}

// resettle gives all entries to member 0; see Machine.Resettle.
func (all *keyValues) resettle() {
	for _, stored := range all.byKey {
		e := *stored.KeyValue
		all.count(&e, -1)
		e.Node = 0
		all.count(&e, 1)

		stored.KeyValue = &e
		all.changes.touch(stored)
	}
}

func (c *Put) apply(m *Machine, res *Result) Outcome {
	m.countRecheck()

	e := &KeyValue{Key: c.Key, Value: c.Value, Node: res.Node, Index: m.index}
	if m.level >= level.Ceilings && e.isCeiling() {
		return m.putCeiling(e, c.If, res)
	}
	if e.Key == UnorderedKey {
		return m.putUnordered(e, c.If, res)
	}

	permanent := m.level >= level.CheckedEntries && !e.isUser()
	old := m.keyValues.byKey[c.Key]
	switch {
	case permanent && !e.isErasure():
		return Invalid
	case follower.Is(res.Node) && (old == nil || !old.isErasure()):
		return Invalid // a follower may only repeat an erasure
	case old == nil && (c.If != 0 && c.If != Always || len(c.Value) == 0):
		return Unknown
	case old != nil && c.If != old.Index && c.If != Always:
		return Stale
	}

	entries, room := &m.keyValues, true
	switch {
	case m.level < level.CheckedEntries:
		room = entries.fits(e, len(entries.byKey), entries.bytes, &m.limits)
	case permanent && old != nil && old.isErasure():
		// Repeating an erasure needs no room. It makes the nodes purge their disks again.
		e.Node = old.Node
	case permanent:
		// Nobody can remove an erasure, so each member has its own limit, and can use up only that.
		room = entries.erasures[e.Node] < m.initialLimits.Entries
	}

	if len(c.Value) == 0 {
		entries.remove(old)
	} else if !room || !m.entryFitsMemory(e, old) || entries.put(e, &m.limits) == nil {
		m.counts.EntriesRefused++
		return Full
	}
	res.Effects = append(res.Effects, Effect{Kind: Changed, KeyValue: e})
	m.liftCeiling(e, res)
	return Applied
}

// Entries calls f for each entry, in no particular order.
func (m *Machine) Entries(f func(*KeyValue)) {
	for _, e := range m.keyValues.byKey {
		f(e.KeyValue)
	}
}
