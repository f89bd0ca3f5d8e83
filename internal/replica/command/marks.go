package command

import (
	"math"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// The limits of a SetMarks.
const (
	MaxMarks     = 128
	MaxMarkValue = 1 << 20 // in bytes
)

// UserMark is what a member has seen of a user of users.toml. See package marks.
type UserMark struct {
	Name   string
	Member int
	Value  string // empty: the mark is withdrawn
}

// SetMarks replaces or withdraws marks of the submitting member, and withdraws those of members that
// can no longer do so. The outcome is Full if a mark did not fit; the others are set.
type SetMarks struct {
	Marks []UserMark
}

const kindSetMarks = 117

var setMarksRow = register(row{
	kinds:    kinds{kindSetMarks: read((*Decoder).setMarks)},
	price:    parsed,
	trust:    ForAdministrators,
	follower: no,
	deadline: yes,
})

func (*SetMarks) row() *row { return setMarksRow }

// Append implements Command.
func (c *SetMarks) Append(dst []byte) []byte {
	dst = codec.AppendNumbers(append(dst, kindSetMarks), uint64(len(c.Marks)))
	for _, m := range c.Marks {
		dst = codec.AppendString(dst, m.Name)
		dst = codec.AppendNumbers(dst, uint64(m.Member))
		dst = codec.AppendString(dst, m.Value)
	}
	return dst
}

func (d *Decoder) setMarks() *SetMarks {
	d.Require(level.Marks)
	c := &SetMarks{}
	d.Each(MaxMarks, func() {
		name := d.Block(math.MaxUint16)
		d.Check(validClientID(name), "invalid user name")

		c.Marks = append(c.Marks, UserMark{
			Name:   string(name),
			Member: int(d.AtMost(event.MaxMembers - 1)),
			Value:  string(d.Block(MaxMarkValue)),
		})
	})
	return c
}
