package replica

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
)

// A jump that makes up for a standstill (publish_arrival.go) must not shorten what began in it: a ban,
// a will's delay, or the life of a session, an idle queue, a will or a timer's message. Any transaction
// can begin those. So from level.ArrivalTimes on, the first transaction of an event or batch has an
// expectation between its salt and its Header: the consensus time that its node expected.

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
	expected := d.expectation()
	if expected == 0 {
		return
	}
	m.expectation = expectation{node, expected}

	// A member has no record before its first incarnation.
	if n := m.node(node); !follower.Is(node) && n.incarnation > 0 {
		n.expected = 0
		if lagSeconds(expected-m.Time()) > 0 {
			n.expected = expected
		}
	}
}

// lagFor returns the seconds to add to an interval that begins now, for a session or, if that is
// nil, for an operator. A node that may not serve the session cannot prolong it alone.
func (m *Machine) lagFor(s *session) byte {
	agreed := m.agreedLag()
	own := lagSeconds(m.expectation.time - m.Time())
	if own > agreed && m.expectation.node == m.submitter && m.mayServe(m.submitter, s) {
		return own
	}
	return agreed
}

// agreedLag returns the highest lag that more members have reported than may be faulty. It helps if
// the submitter has just restarted, hides the lag, or may not serve the session.
func (m *Machine) agreedLag() byte {
	lags := make([]byte, 0, 32) // on the stack
	for _, n := range m.members.nodes {
		if n.expected > m.Time() {
			lags = append(lags, lagSeconds(n.expected-m.Time()))
		}
	}

	faulty := m.members.list.Size().Faulty()
	if len(lags) <= faulty {
		return 0
	}
	slices.Sort(lags)
	return lags[len(lags)-1-faulty]
}

// startFor returns the time from which an interval that begins now is counted. See lagFor.
func (m *Machine) startFor(s *session) int64 { return after(m.time, uint32(m.lagFor(s))) }

// withLag returns a will or a timer's message with its Lag.
func (m *Machine) withLag(from *session, msg *Message) *Message {
	if !msg.HasExpiry || msg.Expiry == 0 {
		return msg
	}
	lag := m.lagFor(from)
	if lag == 0 {
		return msg
	}

	lagging := *msg // it may be shared
	lagging.lag = lag
	return &lagging
}

// forgetExpectations makes all lags 0.
func (m *Machine) forgetExpectations() {
	m.expectation = expectation{}
	for _, n := range m.members.nodes {
		n.expected = 0
	}
}
