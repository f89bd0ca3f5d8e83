package sim

import "github.com/foxmq/foxmq/internal/consensus/event"

// elections records, for each round and candidate, how many rounds later the vote was that decided it. If nodes learned of
// different votes first, the lowest number counts.
type elections map[uint64]map[event.ID]int64

func (l elections) note(round uint64, candidate event.ID, distance int64) {
	if l[round] == nil {
		l[round] = make(map[event.ID]int64)
	}
	if before, known := l[round][candidate]; !known || distance < before {
		l[round][candidate] = distance
	}
}

// distances returns the number of rounds by the distance of the vote that decided their last candidate.
func (l elections) distances() []int {
	var count []int
	for _, candidates := range l {
		last := int64(0)
		for _, d := range candidates {
			last = max(last, d)
		}
		for len(count) <= int(last) {
			count = append(count, 0)
		}
		count[last]++
	}
	return count
}
