package topic

import "strings"

// A clue is one thing that a filter demands of a name, apart from its beginning. Sorted names show
// only where a beginning is; a nameIndex finds the next name that fits a clue.
//
// A filter's clues decide how many steps a search takes, so they are part of the machine level.
type clue struct {
	column      int    // the part of a name that it is about
	text        string // what a name must have there; "" in the column byLength
	least, most int    // bounds of the name's length, as lengthOf returns it
}

// The columns. Those from 1 to deepest are for the level at that depth, counted from 0.
// They are few, so that a name in all of them still takes less than twice its counted bytes.
const (
	byLength    = 0 // the number of levels
	deepest     = 7
	byLastLevel = deepest + 1 // the last level together with the number of levels
	columns     = byLastLevel + 1
)

// longest is the length of all names that have levels beyond the deepest column.
const longest = deepest + 2

// lengthOf returns the number of levels of a name or filter, but at most longest.
func lengthOf(name string) int { return min(strings.Count(name, "/")+1, longest) }

// textOf returns what a name has in a column, or "" if it is too short.
func textOf(name string, column int) string {
	switch column {
	case byLength:
		return ""
	case byLastLevel:
		return name[strings.LastIndexByte(name, '/')+1:]
	}

	for range column {
		_, name, _ = strings.Cut(name, "/")
	}
	return name[:levelEnd(name, 0)]
}

func (c *clue) fits(name string) bool {
	length := lengthOf(name)
	return c.least <= length && length <= c.most && textOf(name, c.column) == c.text
}

// clues are all clues of a filter.
type clues struct {
	list  [columns]clue
	count int
	turn  int // the clue that was used last
}

// read finds the clues of a valid filter. Levels before the first + give none.
func (all *clues) read(filter string) {
	filter, open := strings.CutSuffix(filter, anyBelow)
	last := strings.Count(filter, "/")

	depth := 0
	afterPlus := false
	for level := range strings.SplitSeq(filter, "/") {
		length := min(depth+1, longest)
		switch {
		case depth == last && !open && level == "+":
			all.add(clue{byLength, "", length, length})
		case depth == last && !open && afterPlus:
			all.add(clue{byLastLevel, level, length, length})
		case level != "+" && afterPlus && depth <= deepest:
			all.add(clue{depth, level, length, longest})
		case depth == last && afterPlus:
			all.add(clue{byLength, "", length, longest})
		}

		afterPlus = afterPlus || level == "+"
		depth++
	}
}

func (all *clues) add(c clue) {
	all.list[all.count] = c
	all.count++
}

// against returns a clue that the name does not fit, or nil. The clues take turns, from the deepest
// on, so that a rare one is soon used.
func (all *clues) against(name string) *clue {
	for range all.count {
		all.turn = (all.turn + all.count - 1) % all.count
		if c := &all.list[all.turn]; !c.fits(name) {
			return c
		}
	}
	return nil
}
