package level

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Carried reports whether the promises suffice to raise a cluster of the given size to the level at the consensus time now.
// The promises must be sorted by creator. Signed verifies a signature; it is called last because it is the slowest check.
//
// Every member must have signed a word, except members that a supermajority of the promises excludes. Each word of that
// supermajority must name all excluded members. The remaining members' promises are needed too, as they must support the level.
func Carried(members int, level uint64, now int64, promises []event.Word, signed func(*event.Word) bool) bool {
	quorum := event.Members(members).Quorum()
	if len(promises) < quorum || len(promises) > members {
		return false
	}
	missing := make([]int, 0, members-len(promises))
	next := 0
	for i := range promises {
		w := &promises[i]
		if w.Creator < next || w.Creator >= members || w.Level != level || w.Time > now || now-w.Time > Lifetime {
			return false
		}
		for ; next < w.Creator; next++ {
			missing = append(missing, next)
		}
		next++
	}
	for ; next < members; next++ {
		missing = append(missing, next)
	}
	if len(missing) > 0 && countExcluding(promises, missing) < quorum {
		return false
	}
	for i := range promises {
		if !signed(&promises[i]) {
			return false
		}
	}
	return true
}

// countExcluding counts the promises that exclude all of the missing members.
func countExcluding(promises []event.Word, missing []int) (count int) {
	for i := range promises {
		if !slices.ContainsFunc(missing, func(m int) bool { return !slices.Contains(promises[i].Without, m) }) {
			count++
		}
	}
	return count
}
