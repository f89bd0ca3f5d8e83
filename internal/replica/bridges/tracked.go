package bridges

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// A rule that clears the retain flag leaves no local value to compare a remote one with. If the
// bridge has to subscribe again, it could not tell a repetition from a new message. So it can have
// the state track a hash of each remote value that it has delivered.

// MaxTracked bounds the topics that one bridge tracks. The one with the oldest value is forgotten first.
const MaxTracked = 4096

// tracked is the last retained message that a bridge has delivered from a remote topic.
type tracked struct {
	payload uint64 // its shortHash
	index   uint64 // of its import
}

// RemoteTopicID returns the Import.Tracked of a remote topic.
func RemoteTopicID(name string) uint64 { return cmp.Or(shortHash([]byte(name)), 1) }

// isChanged reports whether an import brings a value that this cluster has not seen.
func (all *Table) isChanged(b *bridge, c *command.Import) bool {
	theirs := &c.Message
	all.step.Meter.Count(theirs.Size(), limit.BytePrice)

	// The bridge may have sent this value to the remote broker itself.
	if ours := all.host.Retained(theirs.Topic).Message; ours != nil && bytes.Equal(ours.Payload, theirs.Payload) {
		return false
	}

	last, known := b.tracked[c.Tracked]
	return !known || last.payload != shortHash(theirs.Payload)
}

// track notes the value of an import. The caller must touch the bridge.
func (all *Table) track(b *bridge, c *command.Import) {
	if len(c.Message.Payload) == 0 { // the remote value is deleted
		delete(b.tracked, c.Tracked)
		return
	}

	most := MaxTracked
	if !all.host.SettingFits(all.bytes, limit.ReplacedMemory) {
		most = len(b.tracked)
	}

	// In a renewal, the forgotten topic could be the next one to come, and so on for all of them.
	if _, known := b.tracked[c.Tracked]; !known && c.IfChanged && len(b.tracked) >= most {
		return
	}

	all.step.Meter.Count(c.Message.Size(), limit.BytePrice)
	b.tracked[c.Tracked] = tracked{shortHash(c.Message.Payload), all.step.Index}
	if len(b.tracked) > most {
		all.step.Meter.Count(len(b.tracked), limit.StepPrice)
		delete(b.tracked, b.oldestTracked())
	}
}

func (b *bridge) oldestTracked() (oldest uint64) {
	var since uint64
	for id, value := range b.tracked {
		if oldest == 0 || cmp.Or(cmp.Compare(value.index, since), cmp.Compare(id, oldest)) < 0 {
			oldest = id
			since = value.index
		}
	}
	return oldest
}

// appendTracked appends nothing if no topic is tracked, so the record is the same as at lower levels.
func (b *bridge) appendTracked(dst []byte) []byte {
	if len(b.tracked) == 0 {
		return dst
	}

	dst = codec.AppendNumbers(dst, uint64(len(b.tracked)))
	for _, id := range slices.Sorted(maps.Keys(b.tracked)) {
		dst = codec.AppendNumbers(dst,
			id,
			b.tracked[id].payload,
			b.tracked[id].index,
		)
	}
	return dst
}

func readTracked(r *record.Reader, b *bridge) {
	if len(r.Rest) == 0 || r.Level < level.TrackedValues {
		return
	}

	for range r.Count(MaxTracked) {
		id := r.Uvarint()
		r.Check(id != 0, "a bridge tracks a topic without an ID")
		b.tracked[id] = tracked{
			payload: r.Uvarint(),
			index:   r.PastIndex(),
		}
	}
}
