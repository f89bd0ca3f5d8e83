package reference_test

import (
	"math/rand/v2"
	"slices"
)

const (
	branches      = 3   // chains that a faulty member can extend side by side
	mostSteered   = 16  // the largest cluster that a schedule can describe
	rowsInStep    = 2   // the first rows are never changed, so that the steered round has events to order
	longestChange = 4   // in rows
	notHeard      = 255 // a link.age for no parent
)

// schedule holds all choices of an adversary: who makes an event when, and with which parents and
// coin. Like a drawing, it has a row for each moment. A row has a cell for each chain (see
// steering.chain). Below the last row all members are in step. Schedules share rows, so a row is
// copied before it is changed.
type schedule [][]cell

// cell describes an event, if it is present.
type cell struct {
	present bool
	coin    byte
	early   bool              // its birth round is that of its parents, although a later round may be pending
	links   [mostSteered]link // by member; a correct creator's own entry is ignored
}

// link chooses a parent. The zero value is the latest event of the member's first chain.
type link struct {
	branch uint8 // which chain of a faulty member; for a self-parent, counted from the event's chain
	age    uint8 // so many rows above have not arrived yet
}

// chain returns the column of a member's branch. Correct members have only one.
func (s *steering) chain(member, branch int) int {
	if !s.faulty[member] {
		return member
	}
	return member + s.members*(branch%branches)
}

// rowInStep returns a row in which every member builds on the latest events of all.
func (s *steering) rowInStep() []cell {
	row := make([]cell, s.members*branches)
	for m := range s.members {
		row[m].present = true
	}
	return row
}

// span is a range of rows.
type span struct{ first, last int }

// vary returns a copy of the schedule with a few random changes. Most are in the focus, the rows
// whose votes have to improve next: changes further up tend to undo what has been achieved.
func (s *steering) vary(old schedule, focus span) schedule {
	rows := slices.Clone(old)
	for {
		at := max(rowsInStep, focus.first) + s.rng.IntN(max(0, focus.last-focus.first)+1)
		if s.rng.IntN(5) == 0 {
			at = rowsInStep + s.rng.IntN(len(rows)+1)
		}
		for len(rows) < at+longestChange {
			rows = append(rows, s.rowInStep())
		}
		rows = s.varyAt(rows, at)

		if s.rng.IntN(3) == 0 {
			return rows
		}
	}
}

// varyAt makes one change at a row.
func (s *steering) varyAt(rows schedule, at int) schedule {
	rng := s.rng
	for i := at; i < at+longestChange; i++ {
		rows[i] = slices.Clone(rows[i])
	}
	row, several := rows[at], rows[at:at+1+rng.IntN(longestChange)]
	chain := s.chain(rng.IntN(s.members), rng.IntN(2)*rng.IntN(branches))
	sender := rng.IntN(s.members)
	forker := s.forkers[rng.IntN(len(s.forkers))]

	switch rng.IntN(17) {
	case 0: // a row less
		return slices.Delete(rows, at, at+1)
	case 1: // an event between two rows
		extra := make([]cell, len(row))
		extra[chain] = s.randomCell()
		return slices.Insert(rows, at, extra)
	case 2: // in step from here on
		return rows[:at]
	case 3:
		row[chain].present = !row[chain].present
	case 4:
		row[chain] = s.randomCell()
	case 5:
		for i := range row {
			row[i].coin = byte(rng.IntN(2))
		}
	case 6: // several members get the same late event or branch
		s.linkSome(row, sender, randomLink(rng))
	case 7: // a member is a row behind
		for m := range s.members {
			row[chain].links[m].age = 1
		}
	case 8: // without this, changes that do nothing would pile up
		row[chain] = s.rowInStep()[chain]
	case 9: // a second event of a faulty member, on which some build in the next row
		branch := 1 + rng.IntN(branches-1)
		row[s.chain(forker, branch)] = s.randomCell()
		s.linkSome(rows[at+1], forker, link{branch: uint8(branch)})
	case 10: // a faulty member abandons its latest events
		for _, r := range several {
			r[forker].links[forker].age = uint8(rng.IntN(at + 1))
		}
	case 11: // a member pauses
		for _, r := range several {
			r[chain].present = false
		}
	case 12: // a connection pauses
		for _, r := range several {
			r[chain].links[sender].age = notHeard
		}
	case 13: // a member pauses, and then hears only one other
		for _, r := range several {
			r[chain] = cell{}
		}
		c := &several[len(several)-1][chain]
		c.present = true
		for m := range s.members {
			if m != sender && m != chain%s.members {
				c.links[m].age = notHeard
			}
		}
	default:
		row[chain].links[sender] = randomLink(rng)
	}
	return rows
}

// linkSome gives about half of a row's events the same parent.
func (s *steering) linkSome(row []cell, sender int, l link) {
	for i := range row {
		if s.rng.IntN(2) == 0 {
			row[i].links[sender] = l
		}
	}
}

func (s *steering) randomCell() cell {
	c := cell{present: true, coin: byte(s.rng.IntN(2)), early: s.rng.IntN(8) == 0}
	for range s.rng.IntN(s.members + 1) {
		c.links[s.rng.IntN(s.members)] = randomLink(s.rng)
	}
	return c
}

func randomLink(rng *rand.Rand) link {
	ages := [...]uint8{0, 0, 0, 1, 1, 2, 3, notHeard}
	return link{branch: uint8(rng.IntN(branches)), age: ages[rng.IntN(len(ages))]}
}
