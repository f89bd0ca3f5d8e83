package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/codec"
)

func (all *retained) positionOf(r *Retained) command.Position {
	if all.step.Level < level.Positions {
		return command.Position{}
	}
	return command.Position{Index: r.Index, Gaps: r.Gaps, Number: r.Number}
}

// resetBodies runs at the upgrade to level.Positions. It unlinks each retained message from
// its copy for session queues (see bodyOf), because a copy made before the upgrade has no position.
// Messages that are already queued do not change.
func (all *retained) resetBodies() {
	for _, e := range all.topics.All() {
		if e.body != nil {
			e.body = nil
			all.step.Changes.Touch(e)
		}
	}
}

// appendWithPosition appends the numbers with which a stored value (record) starts. If the position
// is known, a 0 and the position precede them. The first of the numbers is never 0, so a reader can
// tell whether there is a position.
func appendWithPosition(dst []byte, p command.Position, numbers ...uint64) []byte {
	if (p != command.Position{}) {
		dst = appendNumber(dst, p.Number)
		dst = codec.AppendNumbers(dst, 0, p.Index, uint64(p.Gaps))
	}
	return codec.AppendNumbers(dst, numbers...)
}

// appendNumber appends two zeros and a Position.Number, or nothing if the number is 0. No other
// record starts with two zeros.
func appendNumber(dst []byte, number uint32) []byte {
	if number == 0 {
		return dst
	}
	return codec.AppendNumbers(dst, 0, 0, uint64(number))
}

// number reads what appendNumber wrote, and returns 0 if it wrote nothing.
func (l *loader) number() uint32 {
	if len(l.Rest) < 2 || l.Rest[0] != 0 || l.Rest[1] != 0 || l.machine.step.Level < level.Positions {
		return 0
	}
	l.Rest = l.Rest[2:]
	return l.Uint32()
}

// position reads the position that appendWithPosition may have written before the numbers.
func (l *loader) position() (p command.Position) {
	number := l.number()
	if rest := l.Rest; len(rest) == 0 || rest[0] != 0 {
		return command.Position{}
	}

	l.Uvarint() // the 0 that marks a position
	p = command.Position{
		Index:  l.PastIndex(),
		Gaps:   l.Time(),
		Number: number,
	}
	l.Check(l.machine.step.Level >= level.Positions, "positions are not supported at this machine level")
	return p
}

// gaps reads the Gaps field of a retained message.
func (l *loader) gaps() int64 {
	if rest := l.Rest; len(rest) == 0 || rest[0] != 0 {
		return 0
	}

	l.Uvarint() // the 0 that marks this field
	gaps := l.Time()
	l.Require(level.Outages)
	steppedBack := gaps < 0 && l.machine.step.Level >= level.TimeSteps
	l.Check(gaps > 0 || steppedBack, "a retained message's time of gaps is not positive")
	return gaps
}
