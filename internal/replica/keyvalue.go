package replica

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// Maximum sizes of an entry's key and value, in bytes.
const (
	MaxEntryKey   = 1024
	MaxEntryValue = 64 << 10
)

// KeyValue is an entry that operators store in the replicated state, such as a user of the cluster. The state machine does not interpret
// it. A KeyValue is immutable.
type KeyValue struct {
	Key   string // a name space, a slash and a name, such as user/alice
	Value []byte // empty: the entry was removed
	Node  int    // the member that submitted the change
	Index uint64 // index of the transaction that last changed the entry
}

// Put sets an entry, or removes it if the value is empty. It is an operator's command. If the condition in the field If is not met, the
// outcome is Unknown when the entry does not exist, and Stale when it does.
type Put struct {
	Key   string
	Value []byte
	// If is the condition. It is the index at which the entry must have last changed, 0 if the entry must not exist, or Always.
	If uint64
}

// Always is the value of Put.If for a change without a condition.
const Always = math.MaxUint64

// Append implements Command.
func (c *Put) Append(dst []byte) []byte {
	dst = appendString(append(dst, kindPut), c.Key)
	dst = binary.AppendUvarint(dst, c.If+1) // Always becomes 0
	return append(dst, c.Value...)
}

func (d *decoder) put() *Put {
	d.require(level.Queues)
	return &Put{Key: d.entryKey(), If: d.Uvarint() - 1, Value: d.entryValue()}
}

func (d *decoder) entryKey() string {
	key := string(d.Block(MaxEntryKey))
	d.check(validEntryKey(key), "invalid entry key")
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

// validEntryKey reports whether a key is a name space of lower-case letters, a slash and a name, such as user/alice. A name is
// any text without U+0000.
func validEntryKey(key string) bool {
	space, name, _ := strings.Cut(key, "/")
	return space != "" && strings.Trim(space, "abcdefghijklmnopqrstuvwxyz") == "" && validClientID([]byte(name))
}

type keyValues struct {
	changes *changes
	byKey   map[string]*storedKeyValue
	bytes   int // total size of the keys and values
}

// storedKeyValue is an entry in the state.
type storedKeyValue struct {
	recordState
	*KeyValue
}

func (e *KeyValue) size() int { return len(e.Key) + len(e.Value) }

// put stores an entry, replacing an older one with the same key. It returns nil if a limit is exceeded.
func (s *keyValues) put(e *KeyValue, limits *Limits) *storedKeyValue {
	old, count, bytes := s.byKey[e.Key], len(s.byKey)+1, s.bytes+e.size()
	if old != nil {
		count, bytes = count-1, bytes-old.size()
	}
	if count > limits.Entries || bytes > limits.EntryBytes {
		return nil
	}
	if old == nil {
		old = &storedKeyValue{}
		s.byKey[e.Key] = old
	}
	old.KeyValue, s.bytes = e, bytes
	s.changes.touch(old)
	return old
}

func (s *keyValues) remove(e *storedKeyValue) {
	delete(s.byKey, e.Key)
	s.bytes -= e.size()
	s.changes.drop(e)
}

func (c *Put) apply(m *Machine, res *Result) Outcome {
	old := m.keyValues.byKey[c.Key]
	switch {
	case old == nil && (c.If != 0 && c.If != Always || len(c.Value) == 0):
		return Unknown
	case old != nil && c.If != old.Index && c.If != Always:
		return Stale
	}
	e := &KeyValue{Key: c.Key, Value: c.Value, Node: res.Node, Index: m.index}
	if len(c.Value) == 0 {
		m.keyValues.remove(old)
	} else if m.keyValues.put(e, &m.limits) == nil {
		m.counts.EntriesRefused++
		return Full
	}
	res.Effects = append(res.Effects, Effect{Kind: Changed, KeyValue: e})
	return Applied
}

// Entries calls f for each entry, in no particular order.
func (m *Machine) Entries(f func(*KeyValue)) {
	for _, e := range m.keyValues.byKey {
		f(e.KeyValue)
	}
}
