package replica

import (
	"encoding/binary"
	"math"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// Wills and timers' messages need a Lag too (publish_arrival.go), but any transaction can publish
// them. So from level.ArrivalTimes on, the first transaction of an event or batch has a stamp between
// its salt and its Header: the consensus time that its node expected.

const (
	stampMark = 0         // no header starts with it, because incarnations count from 1
	stampUnit = 1_000_000 // ns
)

// stamp holds for one node's transactions until the end of the event. It needs no record, since no
// checkpoint lies within an event.
type stamp struct {
	node     int
	expected int64 // as in Publish; 0 if there is no stamp
}

// AppendStamp appends a positive expected time, which may follow a salt.
func AppendStamp(dst []byte, expected int64) []byte {
	dst = append(dst, stampMark)
	return binary.AppendUvarint(dst, uint64(expected/stampUnit))
}

// stamp reads the expected time that follows a salt. It returns 0 if there is none.
func (d *decoder) stamp() int64 {
	if len(d.Rest) == 0 || d.Rest[0] != stampMark || d.level < level.ArrivalTimes {
		return 0
	}
	d.Byte()
	return int64(d.AtMost(math.MaxInt64/stampUnit)) * stampUnit
}

// NoteStamp keeps the stamp of a transaction, if it has one. ApplyFrom does that itself, so only the
// duplicates at the start of a verified batch need the call.
func (m *Machine) NoteStamp(node int, tx []byte) {
	d := newDecoder(tx, m.level, nil)
	d.salt()
	if expected := d.stamp(); expected > 0 {
		m.stamp = stamp{node, expected}
	}
}

// withLag returns a will or a timer's message with its Lag, as the node of the present transaction
// sees it. A node that may not serve the publisher must not prolong its message.
func (m *Machine) withLag(from *session, msg *Message, node int) *Message {
	if !msg.HasExpiry || m.stamp.node != node || m.stamp.expected <= m.Time() || !m.mayServe(node, from) {
		return msg
	}

	lagging := *msg // it may be shared
	lagging.SetLag(m.stamp.expected - m.Time())
	return &lagging
}
