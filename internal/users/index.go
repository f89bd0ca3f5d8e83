package users

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// A long list of checks has an index, which leaves out checks that cannot match. The others are
// tried in their order, as in a short list, so the index decides nothing.
//
// It groups the checks by their shape: the places of their wildcards and placeholders. Within a
// group, hashes of the remaining text find the candidates. (This is the tuple space search of
// packet filters.) A topic.Trie would not do: for the question a/+/b it would visit every rule
// below a, and it has neither placeholders nor the order of the rules.

// maxUnindexed is the length up to which trying all checks is as fast as asking an index.
const maxUnindexed = 16

// searchesPerIndex is about how often a list can be searched in the time that indexing it takes.
const searchesPerIndex = 16

// indexes has the indexes of one Rules. Each is built only after searchesPerIndex searches, since
// many Rules are made for one login, and asked once or twice.
type indexes struct{ publish, subscribe lazyIndex }

type lazyIndex struct {
	searches atomic.Int32 // counted until the index is due
	once     sync.Once
	all      []check // the whole list; a Rules may have only its beginning
	index
}

type index struct {
	groups []*group
	depth  int // the most levels that a group has

	// The denials with each placeholder. A name with a slash or a wildcard changes their shape.
	byUser, byClient []posting
}

// posting is a hash in the upper half, and a check's place in its list in the lower half. So sorted
// postings with one hash are in the order of the checks.
type posting uint64

func newPosting(hash uint32, at int) posting { return posting(hash)<<32 | posting(at) }

func (p posting) at() int { return int(uint32(p)) }

// shape is what the filters of a group have in common.
type shape struct {
	levels     int  // without a final #
	open       bool // they end with #
	hidesFirst bool // they begin with a wildcard, and so match no topic that begins with $
	parts      []part
}

// part is the literal text of one level.
type part struct {
	depth      int
	head, tail int // its bytes before and after the placeholders; head is negative if there are none
}

// group has the checks of one shape.
type group struct {
	shape
	all    []posting   // without hashes
	whole  []posting   // by the hash of all parts
	byPart [][]posting // by the hash of each part
}

var partSeed = maphash.MakeSeed()

// hash returns the hash of the part's text in a level.
func (p part) hash(level string) uint32 {
	if p.head < 0 || len(level) < p.head+p.tail {
		return uint32(maphash.String(partSeed, level))
	}

	head := maphash.String(partSeed, level[:p.head])
	tail := maphash.String(partSeed, level[len(level)-p.tail:])
	return combine(uint32(head), uint32(tail))
}

func combine(hash, next uint32) uint32 { return hash*0x9e3779b1 + next }

// shapeOf returns the shape and the levels of a check's filter.
func shapeOf(c *check) (shape, []string) {
	levels := strings.Split(c.filter, "/")
	s := shape{levels: len(levels), hidesFirst: levels[0] == "+" || levels[0] == "#"}
	for depth, level := range levels {
		head := strings.IndexByte(level, '%')
		switch {
		case level == "#":
			s.levels--
			s.open = true
		case level == "+":
		case c.plain || !strings.Contains(level, "%u") && !strings.Contains(level, "%c"):
			s.parts = append(s.parts, part{depth: depth, head: -1})
		case level != "%u" && level != "%c":
			end := max(strings.LastIndex(level, "%u"), strings.LastIndex(level, "%c")) + len("%u")
			s.parts = append(s.parts, part{depth, head, len(level) - end})
		}
	}
	return s, levels
}

func (x *index) build(list []check) {
	byShape := map[string]*group{}
	for at := range list {
		c := &list[at]
		s, levels := shapeOf(c)
		key := fmt.Sprint(s)
		if byShape[key] == nil {
			byShape[key] = &group{shape: s, byPart: make([][]posting, len(s.parts))}
			x.groups = append(x.groups, byShape[key])
			x.depth = max(x.depth, s.levels)
		}
		byShape[key].add(levels, at)

		if !c.allow && !c.plain && strings.Contains(c.filter, "%u") {
			x.byUser = append(x.byUser, newPosting(0, at))
		}
		if !c.allow && !c.plain && strings.Contains(c.filter, "%c") {
			x.byClient = append(x.byClient, newPosting(0, at))
		}
	}

	for _, g := range x.groups {
		slices.Sort(g.whole)
		for _, postings := range g.byPart {
			slices.Sort(postings)
		}
	}
}

func (g *group) add(levels []string, at int) {
	var whole uint32
	for i, p := range g.parts {
		hash := p.hash(levels[p.depth])
		whole = combine(whole, hash)
		g.byPart[i] = append(g.byPart[i], newPosting(hash, at))
	}
	g.whole = append(g.whole, newPosting(whole, at))
	g.all = append(g.all, newPosting(0, at))
}

// candidates returns the group's checks that may overlap a filter with these levels. The argument
// open says that a # follows them.
func (g *group) candidates(levels []string, open bool) []posting {
	hidden := len(levels) > 0 && strings.HasPrefix(levels[0], "$")
	if len(levels) < g.levels && !open || len(levels) > g.levels && !g.open || hidden && g.hidesFirst {
		return nil
	}

	known := func(p part) bool { return p.depth < len(levels) && levels[p.depth] != "+" }
	var whole uint32
	complete := true
	for _, p := range g.parts {
		complete = complete && known(p)
		if complete {
			whole = combine(whole, p.hash(levels[p.depth]))
		}
	}
	if complete {
		return withHash(g.whole, whole)
	}

	fewest := g.all
	for i, p := range g.parts {
		if !known(p) {
			continue
		}
		if found := withHash(g.byPart[i], p.hash(levels[p.depth])); len(found) < len(fewest) {
			fewest = found
		}
	}
	return fewest
}

func withHash(sorted []posting, hash uint32) []posting {
	first := newPosting(hash, 0)
	from, _ := slices.BinarySearch(sorted, first)
	if from == len(sorted) || sorted[from]>>32 != first>>32 {
		return nil
	}

	count, _ := slices.BinarySearch(sorted[from:], first|(1<<32-1))
	return sorted[from : from+count]
}

// appendCandidates appends lists that have all checks that may overlap a filter.
func (x *index) appendCandidates(lists [][]posting, filter string) [][]posting {
	levels := make([]string, 0, 16)
	open := false
	for l := levelsOf(filter); len(levels) <= x.depth && l.next(); {
		open = l.level == "#"
		if !open {
			levels = append(levels, l.level)
		}
	}

	for _, g := range x.groups {
		if found := g.candidates(levels, open); len(found) > 0 {
			lists = append(lists, found)
		}
	}
	return lists
}

// due counts a search, and reports whether it should use the index.
func (x *lazyIndex) due() bool {
	// Loading first spares the clients that share a list from writing to it.
	return x.searches.Load() > searchesPerIndex || x.searches.Add(1) > searchesPerIndex
}

// each calls yield with the places below end of the checks that may overlap one of two filters, in
// ascending order. The filters may be equal.
func (x *lazyIndex) each(who names, filter, other string, end int, yield func(int) bool) {
	if !x.due() {
		countTo(end, yield)
		return
	}
	x.once.Do(func() { x.build(x.all) })

	lists := x.appendCandidates(make([][]posting, 0, 8), filter)
	if other != filter {
		lists = x.appendCandidates(lists, other)
	}
	if len(x.byUser) > 0 && strings.ContainsAny(who.user, "/#+") {
		lists = append(lists, x.byUser)
	}
	if len(x.byClient) > 0 && strings.ContainsAny(who.client, "/#+") {
		lists = append(lists, x.byClient)
	}

	for len(lists) > 0 {
		at := slices.MinFunc(lists, func(a, b []posting) int { return cmp.Compare(a[0].at(), b[0].at()) })[0].at()
		if at >= end || !yield(at) {
			return
		}

		for i, list := range lists {
			if list[0].at() == at {
				lists[i] = list[1:]
			}
		}
		lists = slices.DeleteFunc(lists, func(list []posting) bool { return len(list) == 0 })
	}
}

// keepIndexes must be called after checks have been added.
func (r *Rules) keepIndexes() {
	if max(len(r.publish), len(r.subscribe)) <= maxUnindexed {
		return
	}

	if r.indexes == nil {
		r.indexes = &indexes{}
	}
	r.indexes.publish.all = r.publish
	r.indexes.subscribe.all = r.subscribe
}

// toPublish returns the places in r.publish of the checks that may match a name, in order.
func (r *Rules) toPublish(who names, name string) iter.Seq[int] {
	return func(yield func(int) bool) {
		if r.indexes == nil {
			countTo(len(r.publish), yield)
			return
		}
		r.indexes.publish.each(who, name, topic.WithoutElection(name), len(r.publish), yield)
	}
}

// toSubscribe returns the places in r.subscribe of the checks that may overlap a filter, in order.
func (r *Rules) toSubscribe(who names, filter string) iter.Seq[int] {
	return func(yield func(int) bool) {
		if r.indexes == nil {
			countTo(len(r.subscribe), yield)
			return
		}
		r.indexes.subscribe.each(who, filter, topic.WithoutElection(filter), len(r.subscribe), yield)
	}
}

// toJoin returns the places in r.subscribe of the checks that may name one of two queues, in order.
func (r *Rules) toJoin(who names, queue, other string) iter.Seq[int] {
	return func(yield func(int) bool) {
		if r.indexes == nil {
			countTo(len(r.subscribe), yield)
			return
		}
		r.indexes.subscribe.each(who, queueFilter(queue), queueFilter(other), len(r.subscribe), yield)
	}
}

func queueFilter(queue string) string { return topic.QueuePrefix + queue + "/#" }

func countTo(end int, yield func(int) bool) {
	for at := range end {
		if !yield(at) {
			return
		}
	}
}
