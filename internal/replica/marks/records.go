package marks

import (
	"bytes"
	"maps"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// List has the members' marks on a name, by member number.
type List map[int]string

// encode writes each different mark once, followed by the members that have it.
func (l List) encode() (encoded []byte) {
	members := map[string][]uint64{}
	for _, member := range slices.Sorted(maps.Keys(l)) {
		members[l[member]] = append(members[l[member]], uint64(member))
	}
	delete(members, "")

	for _, value := range slices.Sorted(maps.Keys(members)) {
		encoded = codec.AppendString(encoded, value)
		encoded = codec.AppendNumbers(encoded, uint64(len(members[value])))
		encoded = codec.AppendNumbers(encoded, members[value]...)
	}
	return encoded
}

// Decode returns the list in the value of an effect.Marked.
func Decode(encoded []byte) List {
	l := List{}
	for d := codec.NewDecoder(encoded, nil); len(d.Rest) > 0 && d.Err == nil; {
		value := string(d.Block(command.MaxMarkValue))
		d.Each(event.MaxMembers, func() { l[int(d.AtMost(event.MaxMembers-1))] = value })
	}
	return l
}

// entry is the record of a name and its encoded List.
type entry struct {
	record.State
	*effect.KeyValue
}

func (e *entry) AppendKey(dst []byte) []byte {
	return record.AppendName(append(dst, record.KindMarks), e.Key)
}

func (e *entry) AppendValue(dst []byte) []byte {
	return append(codec.AppendString(dst, e.Key), e.Value...)
}

// Load reads the record of the marks on a name.
func (all *Table) Load(r *record.Reader) record.Record {
	r.Require(level.Marks)
	name := string(r.Block(math.MaxUint16))
	list := Decode(r.Rest)

	e := &entry{KeyValue: &effect.KeyValue{Key: name, Value: list.encode()}}
	r.Check(len(e.Value) > 0 && bytes.Equal(e.Value, r.Fixed(len(r.Rest))), "malformed marks")

	all.byName[name] = e
	all.bytes += cost(name, len(e.Value))
	for member, value := range list {
		all.held[member] += cost(name, len(value))
	}
	return e
}

// EachRecord calls f for each record of the table.
func (all *Table) EachRecord(f func(record.Record)) {
	for _, e := range all.byName {
		f(e)
	}
}
