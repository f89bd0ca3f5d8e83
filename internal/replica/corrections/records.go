package corrections

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// AppendKey implements record.Record.
func (*Table) AppendKey(dst []byte) []byte { return append(dst, record.KindCorrections) }

// AppendValue implements record.Record.
func (all *Table) AppendValue(dst []byte) []byte {
	dst = codec.AppendNumbers(dst,
		uint64(all.askedAt),
		uint64(all.pending),
		all.restored.Index,
		uint64(all.restored.Time),
		uint64(all.restored.Noted),
	)

	dst = codec.AppendNumbers(dst, uint64(len(all.list)))
	for _, c := range all.list {
		dst = codec.AppendNumbers(dst,
			c.Index,
			uint64(c.From),
			uint64(c.To),
			uint64(c.Shift),
			uint64(c.Lead),
		)
	}

	dst = codec.AppendNumbers(dst, uint64(len(all.reports)))
	for _, r := range all.reports {
		dst = codec.AppendNumbers(dst,
			uint64(r.member),
			uint64(r.clock),
			uint64(r.at),
			uint64(r.answers),
		)
	}
	return dst
}

// Load reads the record of the table.
func (all *Table) Load(r *record.Reader) record.Record {
	r.Require(level.TimeSteps)
	all.askedAt = r.Time()
	all.pending = r.Time()
	all.restored.Index = r.Uvarint()
	all.restored.Time = r.Time()
	all.restored.Noted = r.Time()

	r.Each(maxCorrections, func() { all.loadCorrection(r) })
	r.Each(event.MaxMembers, func() { all.loadReport(r) })
	all.setTimes()
	return all
}

func (all *Table) loadCorrection(r *record.Reader) {
	c := Correction{
		Index: r.PastIndex(),
		From:  r.Time(),
		To:    r.Time(),
		Shift: r.Time(),
		Lead:  r.Time(),
	}
	r.Check(c.Index > all.list.Last().Index, "corrections are out of order")

	all.list = append(all.list, c)
}

func (all *Table) loadReport(r *record.Reader) {
	next := report{
		member:  r.MemberNumber(),
		clock:   r.Time(),
		at:      r.Time(),
		answers: r.Time(),
	}
	r.Check(len(all.reports) == 0 || next.member > all.reports[len(all.reports)-1].member, "reports are out of order")

	all.reports = append(all.reports, next)
}

// EachRecord calls f for the record of the table.
func (all *Table) EachRecord(f func(record.Record)) { f(all) }
