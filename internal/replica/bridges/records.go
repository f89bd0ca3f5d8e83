package bridges

import (
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/codec"
)

func (b *bridge) AppendKey(dst []byte) []byte {
	dst = append(dst, record.KindBridge)
	return append(dst, b.Name...)
}

func (b *bridge) AppendValue(dst []byte) []byte {
	dst = record.AppendAuthors(dst, b.Author, b.SteeredBy)
	dst = b.AppendTo(dst)
	dst = codec.AppendString(dst, b.Note)
	dst = append(dst, codec.Bit(b.Paused, 1))
	dst = codec.AppendNumbers(dst,
		b.Term,
		uint64(b.Owner),
		b.Position,
		b.Lost,
		uint64(len(b.Losses)),
	)
	for _, l := range b.Losses {
		dst = codec.AppendNumbers(dst,
			l.First,
			l.Last,
			uint64(l.Cause),
		)
	}

	dst = codec.AppendNumbers(dst, uint64(len(b.offsets)))
	for _, source := range slices.Sorted(maps.Keys(b.offsets)) {
		dst = command.AppendOffset(dst, source, b.offsets[source])
	}
	dst = b.appendRefresh(dst)
	return b.appendTracked(dst)
}

// Load reads the record of a bridge.
func (all *Table) Load(r *record.Reader) record.Record {
	var author, steeredBy record.Author
	r.Authors(&author, &steeredBy)
	spec := r.BridgeSpec()
	r.Require(level.Bridges)
	if !r.Check(len(all.byName) < command.MaxBridges, "too many bridges") {
		return nil
	}

	b := all.add(spec.Name)
	all.specify(b, &spec)
	b.Author = author
	b.SteeredBy = steeredBy

	b.Note = string(r.Block(command.MaxBridgeNote))
	b.Paused = r.Bool()
	b.Term = r.Uvarint()
	b.Owner = r.MemberNumber()
	b.Position = r.Uvarint()
	b.Lost = r.Uvarint()

	r.Check(b.Term <= all.step.Index, "a bridge's term is in the future")
	r.Check(b.Term != 0 || b.Owner == 0, "a bridge has an owner but no term")
	r.Check(b.Position <= all.step.Index+1, "a bridge's position is in the future")
	r.Check(b.Sends == (b.Position != 0), "a bridge's position does not agree with whether it sends")

	for range r.Count(maxLosses) {
		b.Losses = append(b.Losses, Loss{
			First: r.PastIndex(),
			Last:  r.PastIndex(),
			Cause: r.LossCause(),
		})
	}
	r.Check((b.Lost == 0) == (b.Losses == nil), "a bridge's count of losses contradicts its list of losses")

	for range r.Count(MaxSources) {
		source, offset := r.Offset()
		r.Check(source != "", "a bridge has an offset for a source without a name")
		b.setOffset(source, offset)
	}
	readRefresh(r, b)
	readTracked(r, b)
	all.recount(b)
	return b
}

// appendRefresh appends the fields that level.BridgeRefreshes adds to a bridge's record. If they
// and all later ones are unused it appends nothing, so the record is the same as at lower levels.
func (b *bridge) appendRefresh(dst []byte) []byte {
	if b.InStepAt == 0 && b.remoteValues() == 0 {
		return dst
	}
	dst = append(dst, codec.Bit(b.inStep, 1))
	dst = codec.AppendNumbers(dst, b.InStepAt, uint64(len(b.replaced)))
	for _, name := range slices.Sorted(maps.Keys(b.replaced)) {
		dst = codec.AppendNumbers(dst,
			name,
			b.replaced[name].payload,
			b.replaced[name].index,
		)
	}
	return dst
}

func readRefresh(r *record.Reader, b *bridge) {
	if len(r.Rest) == 0 || r.Level < level.BridgeRefreshes {
		return
	}

	b.inStep = r.Bool()
	b.InStepAt = r.Uvarint()
	r.Check(b.InStepAt <= r.LastIndex, "the index at which a bridge was last up to date is in the future")
	r.Check(b.InStepAt != 0 || !b.inStep, "a bridge is up to date, but does not say since which index")

	for range r.Count(MaxReplaced) {
		name := r.Uvarint()
		b.replaced[name] = replaced{
			payload: r.Uvarint(),
			index:   r.PastIndex(),
		}
	}
}

// EachRecord calls f for each record of the table.
func (all *Table) EachRecord(f func(record.Record)) {
	for _, stored := range all.byName {
		f(stored)
	}
}

// ForgetAuthors removes the authors of all bridges.
func (all *Table) ForgetAuthors() {
	for _, b := range all.byName {
		b.Author = record.Author{}
		b.SteeredBy = record.Author{}
		all.changed(b)
	}
}
