package topic

import (
	"iter"
	"math"
	"strings"
)

// A search goes through the sorted names, and skips ranges that cannot match. That leaves a step
// for each distinct level under a +, even if nothing matches there. So a search that finds little
// begins to jump: it asks an index for the next name that has what the last one has lacked.

// Search says whether a search may jump. That changes its steps and where it pauses, but not what
// it finds.
type Search int

// The kinds of searches. The steps of Walk and Jump depend only on the names and the arguments, and
// are part of the machine level.
const (
	Walk     Search = iota // never jumps
	Jump                   // jumps, and builds the index if there is none
	Cheapest               // jumps once walks have wasted more time than the index costs
)

// A search finds little once it has missed more than freeMisses names, and missesPerMatch more for
// each match.
const (
	freeMisses     = 8
	missesPerMatch = 4
)

// A search never jumps if fewer than one name in smallShare has the levels before its first +.
// Its walk is short, whereas an index would cover all names.
const smallShare = 1024

// walksPerIndex is how often searches may walk through all names in vain before they get an index.
const walksPerIndex = 2

// searchCache is what Names keeps only to make searches fast.
type searchCache struct {
	index  *nameIndex // nil unless searches have needed it lately
	wasted int        // the steps that an index would have saved
	grace  int        // the weight of the names that may still come and go before the index is dropped
}

// Match calls f with each name that is greater than the argument after and matches a valid filter,
// in order, until f returns false. Pass "" as that argument at first; to continue, pass the last
// name that f received. f must not change n.
func (n *Names[V]) Match(filter, after string, f func(name string, value V) bool) {
	steps := math.MaxInt
	n.MatchSome(Cheapest, filter, after, &steps, f)
}

// MatchSome calls f with matching names greater than the argument after, but takes at most *steps
// steps, and subtracts their number from *steps. A step examines a name, or jumps. It returns the
// name to continue from, and whether there may be more.
func (n *Names[V]) MatchSome(
	how Search, filter, after string, steps *int, f func(name string, value V) bool,
) (last string, more bool) {
	p, found := n.find(after)
	if found {
		p.at++
	}

	var wanted clues
	patience := freeMisses
	for *steps > 0 {
		*steps--
		e := n.entry(&p)
		if e == nil {
			return after, false
		}
		bound, ok := successor(filter, e.name)
		if !ok {
			return after, false
		}

		after = e.name
		if bound == e.name {
			if !f(e.name, e.value) {
				return after, true
			}
			patience += missesPerMatch
			p.at++
			continue
		}

		if patience == 0 && how != Walk && wanted.count == 0 {
			wanted.read(filter)
			if wanted.count == 0 || n.isNarrow(filter) {
				how = Walk
			}
		}
		if patience > 0 {
			patience--
		} else if *steps > 0 && n.mayJump(how) {
			*steps--
			bound = n.jump(&wanted, e.name, bound)
		}
		if bound == "" {
			return after, false
		}
		p, _ = n.find(bound)
	}
	return after, true
}

// isNarrow reports whether only a small share of the names begins with the levels before a
// filter's first +.
func (n *Names[V]) isNarrow(filter string) bool {
	prefix, _, _ := strings.Cut(filter, "/+")
	return filter[0] != '+' && n.Below(prefix) < n.size/smallShare
}

// mayJump reports whether a search that finds little should use the index.
func (n *Names[V]) mayJump(how Search) bool {
	if how != Cheapest {
		return how == Jump
	}

	n.cache.wasted++
	return n.cache.index != nil || n.cache.wasted > walksPerIndex*n.size
}

// jump returns where to continue after a name that does not match, or "" if no match is left. The
// result is not less than bound, the name's successor.
func (n *Names[V]) jump(wanted *clues, missed, bound string) string {
	c := wanted.against(missed)
	if c == nil {
		return bound
	}

	if n.cache.index == nil {
		n.cache.index = newNameIndex(n.keys(), n.size, c.column)
	}
	n.cache.grace = n.cache.index.weight
	return n.cache.index.next(c, bound)
}

func (n *Names[V]) keys() iter.Seq[string] {
	return func(yield func(string) bool) {
		for name := range n.All() {
			if !yield(name) {
				return
			}
		}
	}
}

// update applies a change to the index, if there is one. It drops the index once the names that
// have changed since its last use weigh as much as all names did then. Building is not priced, but
// changes are, and so they pay for the next index.
func (c *searchCache) update(change func(*nameIndex, string), name string) {
	if c.index == nil {
		return
	}

	c.grace -= weightOf(name)
	if c.grace <= 0 {
		*c = searchCache{}
		return
	}
	change(c.index, name)
}
