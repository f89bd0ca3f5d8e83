package replica

import (
	"encoding/binary"
	"math"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// Wills and timers' messages need a Lag too (publish_arrival.go), but any transaction can publish
// them. So from level.ArrivalTimes on, the first transaction of an event or batch has an expectation between
// its salt and its Header: the consensus time that its node expected.

const (
	expectationMark = 0         // no header starts with it, because incarnations count from 1
	expectationUnit = 1_000_000 // ns
)

// expectation holds for one node's transactions until the end of the event. It needs no record, since no
// checkpoint lies within an event.
type expectation struct {
	node int
	time int64 // as Publish.Expected; 0 if there is no expectation
}

// AppendExpectation appends a positive expected time, which may follow a salt.
func AppendExpectation(dst []byte, expected int64) []byte {
	dst = append(dst, expectationMark)
	return binary.AppendUvarint(dst, uint64(expected/expectationUnit))
}

// expectation reads the expected time that follows a salt. It returns 0 if there is none.
func (d *decoder) expectation() int64 {
	if len(d.Rest) == 0 || d.Rest[0] != expectationMark || d.level < level.ArrivalTimes {
		return 0
	}
	d.Byte()
	return int64(d.AtMost(math.MaxInt64/expectationUnit)) * expectationUnit
}

// NoteExpectation keeps the expectation of a transaction, if it has one. ApplyFrom does that itself, so only the
// duplicates at the start of a verified batch need the call.
func (m *Machine) NoteExpectation(node int, tx []byte) {
	d := newDecoder(tx, m.level, nil)
	d.salt()
	if expected := d.expectation(); expected > 0 {
		m.expectation = expectation{node, expected}
	}
}

// withLag returns a will or a timer's message with its Lag, as the node of the present transaction
// sees it. A node that may not serve the publisher must not prolong its message.
func (m *Machine) withLag(from *session, msg *Message, node int) *Message {
	if !msg.HasExpiry || m.expectation.node != node || m.expectation.time <= m.Time() || !m.mayServe(node, from) {
		return msg
	}

	lagging := *msg // it may be shared
	lagging.SetLag(m.expectation.time - m.Time())
	return &lagging
}
