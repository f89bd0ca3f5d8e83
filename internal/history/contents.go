package history

import (
	"slices"

	"github.com/foxmq/foxmq/internal/replica"
)

// Contents describes the history that goes with a state.
type Contents struct {
	Index   uint64           // of the state
	Bridges *replica.Bridges // of the state
	Whole   bool             // the export was of the whole history, not only of the backlog
	Ranges  []Range          // ascending
	Dropped []Range          // ranges that were on the disk, but are newer than the state or could not be proven
	Erased  []uint64         // ascending indexes with a payload that was erased on the disk, but not in the state
}

// Missing returns the parts of a range that the history lacks.
func (c *Contents) Missing(want Range) (missing []Range) {
	for _, have := range c.Ranges {
		if have.Last < want.First || have.First > want.Last {
			continue
		}
		if have.First > want.First {
			missing = append(missing, Range{want.First, have.First - 1})
		}
		want.First = have.Last + 1
	}
	if want.First <= want.Last {
		missing = append(missing, want)
	}
	return missing
}

// prepend adds a range that lies below all others.
func prepend(ranges []Range, r Range) []Range {
	if len(ranges) > 0 && ranges[0].First == r.Last+1 {
		ranges[0].First = r.First
		return ranges
	}
	return slices.Insert(ranges, 0, r)
}
