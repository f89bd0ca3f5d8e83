package replica

import "github.com/foxmq/foxmq/internal/cluster/level"

// Position is the position in the stream at which a message was published. Index is 0 if
// the position is unknown, because the message was queued before the state machine
// reached level.Positions.
type Position struct {
	Index  uint64
	Gaps   int64  // total length of the cluster's long outages up to that index, in ns (Result.Gaps)
	Number uint32 // the message's number among the messages of that index
}

// position returns the position of the next message of the transaction being applied.
func (m *Machine) position() Position {
	if m.level < level.Positions {
		return Position{}
	}
	return Position{m.index, m.gaps, m.messages}
}

func (m *Machine) positionOf(r *Retained) Position {
	if m.level < level.Positions {
		return Position{}
	}
	return Position{r.Index, r.Gaps, r.Number}
}

// resetRetainedBodies runs at the upgrade to level.Positions. It unlinks each retained message from
// its copy for session queues (see bodyOf), because a copy made before the upgrade has no position.
// Messages that are already queued do not change.
func (m *Machine) resetRetainedBodies() {
	for _, e := range m.retained.topics.All() {
		if e.body != nil {
			e.body = nil
			m.changes.touch(e)
		}
	}
}

// appendWithPosition appends the numbers with which a stored value (record) starts. If the position
// is known, a 0 and the position precede them. The first of the numbers is never 0, so a reader can
// tell whether there is a position.
func appendWithPosition(dst []byte, p Position, numbers ...uint64) []byte {
	if (p != Position{}) {
		dst = appendNumber(dst, p.Number)
		dst = appendNumbers(dst, 0, p.Index, uint64(p.Gaps))
	}
	return appendNumbers(dst, numbers...)
}

// appendNumber appends two zeros and a Position.Number, or nothing if the number is 0. No other
// record starts with two zeros.
func appendNumber(dst []byte, number uint32) []byte {
	if number == 0 {
		return dst
	}
	return appendNumbers(dst, 0, 0, uint64(number))
}

// number reads what appendNumber wrote, and returns 0 if it wrote nothing.
func (l *loader) number() uint32 {
	if len(l.Rest) < 2 || l.Rest[0] != 0 || l.Rest[1] != 0 || l.machine.level < level.Positions {
		return 0
	}
	l.Rest = l.Rest[2:]
	return l.uint32()
}

// position reads the position that appendWithPosition may have written before the numbers.
func (l *loader) position() (p Position) {
	number := l.number()
	if rest := l.Rest; len(rest) == 0 || rest[0] != 0 {
		return Position{}
	}

	l.Uvarint() // the 0 that marks a position
	p = Position{
		Index:  l.pastIndex(),
		Gaps:   l.time(),
		Number: number,
	}
	l.check(l.machine.level >= level.Positions, "positions are not supported at this machine level")
	return p
}

// gaps reads the Gaps field of a retained message.
func (l *loader) gaps() int64 {
	if rest := l.Rest; len(rest) == 0 || rest[0] != 0 {
		return 0
	}

	l.Uvarint() // the 0 that marks this field
	gaps := l.time()
	l.require(level.Outages)
	l.check(gaps > 0, "a retained message's time of gaps is not positive")
	return gaps
}
