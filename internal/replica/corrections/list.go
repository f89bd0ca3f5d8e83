package corrections

import (
	"math"
	"slices"
	"sort"
	"time"
)

// Correction is one step of consensus time. All times are in ns.
type Correction struct {
	Index    uint64 // the first transaction with the new time
	From, To int64  // what its consensus time would have been, and what it is
	Shift    int64  // the sum of all steps so far
	Lead     int64  // the sum of all steps back so far, not negative
}

func (c Correction) goesBack() bool { return c.To < c.From }

// maxCorrections bounds a List. A board without a battery clock adds one at each boot.
const maxCorrections = 256

// List has the corrections in the order of the stream. It is immutable. With it, the consensus times
// of any two transactions can be compared.
type List []Correction

// with returns a copy with one more step.
func (l List) with(index uint64, from, to int64) List {
	last := l.Last()
	longer := append(slices.Clone(l), Correction{
		Index: index,
		From:  from,
		To:    to,
		Shift: last.Shift + to - from,
		Lead:  last.Lead + max(0, from-to),
	})
	if len(longer) <= maxCorrections {
		return longer
	}

	// Forgetting a step forward is safe: the transactions after it then seem younger than they are.
	oldest := slices.IndexFunc(l, func(c Correction) bool { return !c.goesBack() })
	oldest = max(0, oldest)
	return slices.Delete(longer, oldest, oldest+1)
}

// at returns the last correction up to an index, or zeros.
func (l List) at(index uint64) Correction {
	after := sort.Search(len(l), func(i int) bool { return l[i].Index > index })
	if after == 0 {
		return Correction{}
	}
	return l[after-1]
}

// Last returns the latest correction, or zeros.
func (l List) Last() Correction { return l.at(math.MaxUint64) }

// Steady converts the consensus time of an index to steady time, by which everything ages. If only a
// later index is known, the result may be too late, but is not too early.
func (l List) Steady(index uint64, consensus int64) int64 {
	c := l.at(index)
	for c.Index > 0 && consensus < c.To {
		c = l.at(c.Index - 1)
	}
	return consensus - c.Shift
}

// Event converts the consensus time of an index to event time, which rises along the stream.
func (l List) Event(index uint64, consensus int64) int64 { return consensus + l.at(index).Lead }

// clientAhead is how far a client's clock may be ahead when it means the present.
const clientAhead = int64(time.Minute)

// Start converts a time that a client names to event time. The argument now is the present
// consensus time. A step back makes times ambiguous: the later meaning is chosen, unless that is yet
// to come while the earlier one has passed.
func (l List) Start(named, now int64) int64 {
	for _, c := range slices.Backward(l) {
		// After a short step, the earlier meaning adds few messages, so nothing is gained by doubting it.
		present := now
		if c.From-c.To > 2*clientAhead {
			present += clientAhead
		}

		wasMeantBefore := named < c.To || named > present && named <= c.From
		if c.goesBack() && !wasMeantBefore {
			return min(named, 1<<62) + c.Lead
		}
	}
	return named
}
