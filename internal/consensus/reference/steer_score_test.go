package reference_test

import (
	"math/bits"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// pattern describes how far an election stayed divided, and how the voters behaved at that point.
// It does not say which member did what, so that graphs that differ only in names share a pattern.
type pattern struct {
	score  int
	voters [mostSteered]uint16 // sorted; see behaviour
}

// rate returns the trial's pattern, and the rows in which it fell short.
//
// The result of an election gives no direction, since nearly all changes leave it as it is. So the
// score counts the minority's votes on each target, round by round, up to the first round in which
// one of these minorities is too small to matter. Counting NO votes instead would only silence f
// members, after which all others are judges.
func (t *trial) rate() (p pattern, focus span) {
	enough := (t.quorum + 1) / 2 // so many votes can be half of a tally
	for i := range t.polls {
		focus = span{first: max(rowsInStep, focus.last-2), last: t.polls[i].row}
		voters := &t.polls[i].voters

		var opposed [mostSteered]opposition
		weakest := enough
		for _, target := range t.targets[:t.losers] {
			supporters := t.supporters(target, i+1)
			yes, no := 0, 0
			for m, voter := range voters {
				switch {
				case voter == nil:
				case supporters>>m&1 == 1:
					yes++
				default:
					no++
					opposed[m].add(t.faulty[target])
				}
			}
			p.score += min(yes, no, enough)
			weakest = min(weakest, yes, no)
		}
		p.score += weakest // some doubt about each target is better than much about a few

		if weakest < enough {
			for m, voter := range voters {
				p.voters[m] = t.behaviour(voter, opposed[m])
			}
			slices.Sort(p.voters[:])
			break
		}
	}
	return p, focus
}

// opposition counts the targets on which a voter votes NO.
type opposition struct{ faulty, correct uint16 }

func (o *opposition) add(faulty bool) {
	if faulty {
		o.faulty++
	} else {
		o.correct++
	}
}

// behaviour encodes what kind of member a voter is, and what it did. It is 0 without a voter.
func (t *trial) behaviour(voter *event.Event, o opposition) uint16 {
	if voter == nil {
		return 0
	}
	code := 1<<8 | o.faulty<<4 | o.correct
	target := slices.Contains(t.targets[:t.losers], voter.Creator)
	for _, fact := range []bool{t.faulty[voter.Creator], target, slices.Contains(t.followers, voter)} {
		code <<= 1
		if fact {
			code++
		}
	}
	return code
}

// supporters returns a bit for each member whose voter at a distance votes YES on the target's best
// candidate.
func (t *trial) supporters(target, distance int) (best uint) {
	p := &t.polls[distance-1]
	for _, o := range t.outcomes {
		if o.candidate.Creator != target {
			continue
		}
		if o.famous && o.distance <= distance { // later votes are not cast
			return 1<<t.members - 1
		}

		var set uint
		for _, v := range p.yes {
			if v.candidate == o.candidate && p.voters[v.voter.Creator] == v.voter {
				set |= 1 << v.voter.Creator
			}
		}
		if bits.OnesCount(set) > bits.OnesCount(best) {
			best = set
		}
	}
	return best
}

// won reports whether all targets have lost their election.
func (t *trial) won() bool {
	return !slices.ContainsFunc(t.targets[:t.losers], func(m int) bool { return slices.Contains(t.judges, m) })
}
