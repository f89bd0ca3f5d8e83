package level

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Carried reports whether the words suffice to raise a cluster of the given size to the level at the consensus time now.
// The words must be sorted by creator. Signed verifies a signature; it is called last because it is the slowest check.
//
// Every member must have signed a word, except members that a supermajority of the words excludes. Each word of that
// supermajority must name all excluded members. The remaining members' words are needed too, as they must support the level.
func Carried(members int, level uint64, now int64, words []event.Word, signed func(*event.Word) bool) bool {
	quorum := event.Members(members).Quorum()
	if len(words) < quorum || len(words) > members {
		return false
	}
	missing := make([]int, 0, members-len(words))
	next := 0
	for i := range words {
		w := &words[i]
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
	if len(missing) > 0 && agreed(words, missing) < quorum {
		return false
	}
	for i := range words {
		if !signed(&words[i]) {
			return false
		}
	}
	return true
}

// agreed counts the words that exclude all of the missing members.
func agreed(words []event.Word, missing []int) (count int) {
	for i := range words {
		if !slices.ContainsFunc(missing, func(m int) bool { return !slices.Contains(words[i].Without, m) }) {
			count++
		}
	}
	return count
}
