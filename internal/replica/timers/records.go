package timers

import (
	"bytes"
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/codec"
)

func (*timerState) AppendKey(dst []byte) []byte { return append(dst, record.KindTimers) }

func (s *timerState) AppendValue(dst []byte) []byte {
	dst = codec.AppendNumbers(dst,
		s.lastID,
		uint64(s.heldUntil),
		uint64(s.busyUntil),
	)
	dst = append(dst, codec.Bit(s.behind, 1))
	if s.lastStall > 0 {
		dst = codec.AppendNumbers(dst, uint64(s.lastStall))
	}
	return dst
}

// LoadTable reads the record of what all timers share.
func (all *Table) LoadTable(r *record.Reader) record.Record {
	s := &all.timerState
	s.lastID = r.Uvarint()
	s.heldUntil = r.Time()
	s.busyUntil = r.Time()
	s.behind = r.Bool()
	if r.More() {
		r.Require(level.TimesOfDay)
		s.lastStall = r.Time()
	}

	r.Require(level.Timers)
	r.Check(s.lastID > 0, "the record of timers is stored although no timer was ever set")
	return s
}

// AppendKey spreads consecutive timers over 32 ranges of keys. The store keeps all new records
// between two old keys in one array, and growing a very long one holds up the garbage collector,
// and with it all clients.
func (t *delayed) AppendKey(dst []byte) []byte {
	dst = append(dst, record.KindTimer, byte(t.id%32))
	return binary.BigEndian.AppendUint64(dst, t.id)
}

func (t *delayed) AppendValue(dst []byte) []byte {
	dst = t.line.AppendTo(dst)
	if t.timeOfDay != 0 {
		dst = append(dst, 0, 0) // marks these fields, since neither an ID nor the next field's length is 0
		dst = codec.AppendNumbers(dst, uint64(t.timeOfDay))
		dst = append(dst, codec.Bit(t.line.agenda.isSteady, 1))
	}
	if t.normalUser != "" {
		dst = append(dst, 0) // marks this field, since no ID is 0
		dst = codec.AppendString(dst, t.normalUser)
	}
	dst = codec.AppendNumbers(dst, t.id)
	dst = t.AppendDeadline(dst)
	dst = codec.AppendString(dst, t.name)
	dst = command.AppendAddress(dst, t.address)
	return t.message.AppendTo(dst)
}

// LoadTimer reads the record of a timer.
func (all *Table) LoadTimer(r *record.Reader) record.Record {
	space := account.ReadNamespace(r)
	t := &delayed{}
	g := all.readTimeOfDay(r, t)
	t.normalUser = readNormalUser(r)
	t.id = r.Uvarint()
	t.ReadDeadline(r)
	t.name = string(r.Block(command.MaxTimerName))
	t.address = r.Address()
	t.message = r.NewMessage()

	r.Check(t.id > 0 && t.id <= all.lastID, "a timer's ID was never assigned")
	r.Check(t.message.Sender != nil, "a timer's message has no sender")
	r.Check(all.byName[timerKey{space, t.name}] == nil, "two timers have the same name")
	r.Check(len(all.byID) < all.step.Limits.Timers, "too many timers")
	r.Check(limit.Within(all.step.Limits.TimerBytes, all.bytes, t.size()), "timers exceed their size limit")
	if r.Err != nil {
		return nil
	}

	all.add(g, space, t)
	return t
}

// readTimeOfDay reads the fields that may follow the namespace, and returns the timer's agenda.
func (all *Table) readTimeOfDay(r *record.Reader, t *delayed) *agenda {
	if !bytes.HasPrefix(r.Rest, []byte{0, 0}) {
		return &all.running
	}

	r.Fixed(2)
	t.timeOfDay = r.TimeOfDay()
	if r.Bool() {
		return &all.steady
	}
	return &all.running
}

// readNormalUser reads the name that may precede the ID in a timer's record.
func readNormalUser(r *record.Reader) string {
	if len(r.Rest) == 0 || r.Rest[0] != 0 {
		return ""
	}

	r.Byte()
	return r.NormalUser()
}

// AppendDeadline appends what the owner's record must store of a scheduled alarm, apart from its ID.
func (a *Alarm) AppendDeadline(dst []byte) []byte {
	return codec.AppendNumbers(dst,
		uint64(a.at),
		uint64(a.turn),
		uint64(a.node),
	)
}

// ReadDeadline reads what AppendDeadline wrote.
func (a *Alarm) ReadDeadline(r *record.Reader) {
	a.at = r.Time()
	a.turn = r.Time()
	a.node = int32(r.NodeNumber())
}

// CheckID fails unless the ID of a loaded Alarm was given out, and to no timer.
func (all *Table) CheckID(r *record.Reader, id uint64) {
	r.Check(id > 0 && id <= all.lastID, "an ownership's ID was never assigned")
	r.Check(all.byID[id] == nil, "an ownership's ID is in use")
}

// EachRecord calls f for each record of the table.
func (all *Table) EachRecord(f func(record.Record)) {
	f(&all.timerState)
	for _, stored := range all.byID {
		f(stored)
	}
}

// Resettle gives all timers to member 0, for use in another cluster.
func (all *Table) Resettle() {
	for _, t := range all.byID {
		t.Resettle()
		all.step.Changes.Touch(t)
	}
}
