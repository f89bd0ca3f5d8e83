package history

import (
	"slices"

	"github.com/foxmq/foxmq/internal/replica"
)

// Outline collects the records of a state that determine what its history must hold. The zero value is ready for use.
type Outline struct{ records [][2][]byte }

// Add takes the next record of the state.
func (o *Outline) Add(key, value []byte) {
	if replica.InOutline(key, erasureSpace) {
		o.records = append(o.records, [2][]byte{slices.Clone(key), slices.Clone(value)})
	}
}

// Machine returns the machine for Export.Write and NewRestore, given the number of the cluster's founders.
func (o *Outline) Machine(members int) (*replica.Machine, error) {
	return replica.Load(members, replica.DefaultLimits, func(yield func(key, value []byte) bool) {
		for _, r := range o.records {
			if !yield(r[0], r[1]) {
				return
			}
		}
	})
}
