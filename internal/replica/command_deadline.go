package replica

import (
	"encoding/binary"
	"math"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// Before gives an operator's command a deadline, from level.Deadlines on. A command can wait in a
// node that is cut off or frozen, long after its operator has given up. If its consensus time is
// after the deadline, it has no effect and the outcome Late. Otherwise the result is that of
// the command.
type Before struct {
	Deadline int64   // consensus time in ns, gaps included; not negative
	Command  Command // see MayHaveDeadline
}

// MayHaveDeadline reports whether a command may be wrapped in a Before.
func MayHaveDeadline(cmd Command) bool {
	switch cmd.(type) {
	case *Before, *Piece, *Fragment, *CaughtUp, *Rise, *Suspect:
		return false
	case standalone, *Approve, *Confirm:
		return true
	}
	return false
}

// Append implements Command.
func (c *Before) Append(dst []byte) []byte {
	dst = append(dst, kindBefore)
	dst = binary.AppendUvarint(dst, uint64(c.Deadline))
	return c.Command.Append(dst)
}

func (d *decoder) before() *Before {
	d.require(level.Deadlines)
	c := &Before{Deadline: int64(d.AtMost(math.MaxInt64))}

	// Check first, or the depth of the recursion would have no limit.
	kind := d.Byte()
	if !d.check(kind != kindBefore, "a command has two deadlines") {
		return c
	}

	c.Command = d.fields(kind)
	d.check(MayHaveDeadline(c.Command), "this kind of command cannot have a deadline")
	return c
}

func (c *Before) apply(m *Machine, res *Result) Outcome {
	if m.Time() > c.Deadline {
		return Late
	}
	return m.executeWithoutSession(c.Command, res)
}

// withoutTime returns an encoded command without the deadline or arrival time that may precede it.
// Its first byte then tells what it does.
func (m *Machine) withoutTime(command []byte) []byte {
	numbers := 1
	switch {
	case len(command) == 0:
		return command
	case command[0] == kindBefore && m.level >= level.Deadlines:
	case command[0] == kindArrived && m.level >= level.ArrivalTimes:
		numbers = 2
	default:
		return command
	}

	rest := command[1:]
	for range numbers {
		_, length := binary.Uvarint(rest)
		if length <= 0 || length == len(rest) {
			return command
		}
		rest = rest[length:]
	}
	return rest
}

// kindOf returns the first byte of withoutTime, or 0 for an empty command.
func (m *Machine) kindOf(command []byte) byte {
	if len(command) == 0 {
		return 0
	}
	return m.withoutTime(command)[0]
}
