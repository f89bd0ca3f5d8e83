package command

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// MaxTime bounds the times in commands, in ns since 1970. It lies in the year 2107, before the latest
// time that a snapshot of consensus can hold.
const MaxTime = 1<<62 - 1<<58

// ReportClock says what a member's system clock shows. See package corrections.
type ReportClock struct {
	Time int64 // ns since 1970, at most MaxTime

	// Answers is the steady time of the SetTime that the member had applied when it read its clock, or 0.
	Answers int64
}

const kindReportClock = 114

var reportClockRow = register(row{
	kinds:    kinds{kindReportClock: read((*Decoder).reportClock)},
	price:    parsed,
	trust:    ForAnyNode,
	follower: no,
	deadline: no,
})

func (*ReportClock) row() *row { return reportClockRow }

// Append implements Command.
func (c *ReportClock) Append(dst []byte) []byte {
	dst = append(dst, kindReportClock)
	return codec.AppendNumbers(dst, uint64(c.Time), uint64(c.Answers))
}

func (d *Decoder) reportClock() *ReportClock {
	d.Require(level.TimeSteps)
	return &ReportClock{
		Time:    int64(d.AtMost(MaxTime)),
		Answers: int64(d.AtMost(MaxTime)),
	}
}

// SetTime asks the members to report their clocks, and lets consensus time go back to them. It is an
// operator's command.
type SetTime struct{}

const kindSetTime = 115

var setTimeRow = register(row{
	kinds:    kinds{kindSetTime: read((*Decoder).setTime)},
	price:    parsed,
	trust:    ForAdministrators,
	follower: no,
	deadline: yes,
})

func (*SetTime) row() *row { return setTimeRow }

// Append implements Command.
func (*SetTime) Append(dst []byte) []byte { return append(dst, kindSetTime) }

func (d *Decoder) setTime() *SetTime {
	d.Require(level.TimeSteps)
	return &SetTime{}
}

// Restored says that the stream continues from a backup. A restore cannot change the certified
// state, so each restored member submits this first. The outcome is Unknown if another member was
// faster, or the index is not past.
type Restored struct {
	Index uint64 // of the backup's last transaction
	Time  int64  // its consensus time, at most MaxTime
}

const kindRestored = 116

var restoredRow = register(row{
	kinds:    kinds{kindRestored: read((*Decoder).restored)},
	price:    parsed,
	trust:    ForAdministrators,
	follower: no,
	deadline: no,
})

func (*Restored) row() *row { return restoredRow }

// Append implements Command.
func (c *Restored) Append(dst []byte) []byte {
	dst = append(dst, kindRestored)
	return codec.AppendNumbers(dst, c.Index, uint64(c.Time))
}

func (d *Decoder) restored() *Restored {
	d.Require(level.RestorePoints)
	return &Restored{
		Index: d.Uvarint(),
		Time:  int64(d.AtMost(MaxTime)),
	}
}
