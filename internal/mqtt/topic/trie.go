package topic

import (
	"strings"

	"github.com/foxmq/foxmq/internal/util/container"
)

// Trie holds subscriptions: a value for each pair of a filter and a key, which is the subscriber.
// Its zero value is empty and ready.
//
// It is a radix tree of levels: there are nodes only where a filter ends or filters diverge. So
// each filter, however long, needs at most two nodes. If filters have + wildcards in very many
// different arrangements, matching one name could visit very many nodes. So once the tree has
// maxShapes arrangements, filters with further ones are stored outside it, in Trie.branching.
type Trie[K comparable, V any] struct {
	root      node[K, V]
	shapes    shapes
	branching branching[K, V]
	size      int
	withPlus  int
}

// node is where filters with the same beginning end or diverge. The remaining part of a filter or
// name below a node is either empty or begins with a slash.
type node[K comparable, V any] struct {
	path  string                 // levels between the parent and this node, without the first level; never contains #
	exact map[string]*node[K, V] // children by their first level, or nil
	plus  *node[K, V]            // child that begins with the level +, or nil
	here  subscribers[K, V]      // subscribers of the filter that ends at this node
	below subscribers[K, V]      // subscribers of this node's filter followed by /#
	peak  int32                  // of the map exact, for container.Delete
}

// anyBelow is the suffix of a filter that ends with the multi-level wildcard.
const anyBelow = "/#"

// Len returns the number of subscriptions.
func (t *Trie[K, V]) Len() int { return t.size }

// WithPlus returns the number of subscriptions whose filters have the wildcard +.
func (t *Trie[K, V]) WithPlus() int { return t.withPlus }

// MatchSteps estimates how many steps Trie.Match takes at worst, apart from the matches, if the
// given number of filters have the wildcard +. The real number depends on the order in which the
// filters were added, so nodes could not agree on it. The formula is part of the machine level.
func MatchSteps(name string, withPlus int) int {
	const mostLevels, bytesPerStep = 12, 64 // deeper names are bounded by maxShapes

	paths := min(withPlus, 1<<min(strings.Count(name, "/"), mostLevels))
	return paths * (1 + len(name)/bytesPerStep)
}

// Subscribe sets the value of a key for a valid filter, and reports whether it is new.
func (t *Trie[K, V]) Subscribe(filter string, key K, value V) bool {
	var added bool
	switch {
	case !branches(filter):
		added = t.root.at(filter).set(key, value)
	case t.branching.has(filter) || !t.shapes.admits(shapeOf(filter)):
		added = t.branching.set(filter, key, value)
	default:
		added = t.root.at(filter).set(key, value)
		if added {
			t.shapes.add(shapeOf(filter))
		}
	}

	if added {
		t.size++
		t.withPlus += min(1, strings.Count(filter, "+"))
	}
	return added
}

// at returns the subscribers of a filter in the tree with the root n, and creates nodes as needed.
func (n *node[K, V]) at(filter string) *subscribers[K, V] {
	if filter == "#" {
		return &n.below
	}

	level, rest := head(filter)
	n, rest = n.next(level, rest)
	for rest != "" && rest != anyBelow {
		level, rest = head(rest[1:])
		n, rest = n.next(level, rest)
	}

	if rest == anyBelow {
		return &n.below
	}
	return &n.here
}

// head splits off the first level.
func head(s string) (level, rest string) {
	end := levelEnd(s, 0)
	return s[:end], s[end:]
}

// next descends from n to the child for a level, and returns it with the part of the argument rest
// that remains below it. It creates or splits a node if necessary.
func (n *node[K, V]) next(level, rest string) (*node[K, V], string) {
	child := n.child(level)
	if child == nil {
		child = &node[K, V]{path: strings.Clone(strings.TrimSuffix(rest, anyBelow))}
		n.set(level, child)
		return child, rest[len(child.path):]
	}

	common := commonLevels(child.path, rest)
	if common < len(child.path) {
		child = child.split(common)
		n.set(level, child)
	}
	return child, rest[common:]
}

func (n *node[K, V]) child(level string) *node[K, V] {
	if level == "+" {
		return n.plus
	}
	return n.exact[level]
}

// set sets a child, or removes it if it is nil.
func (n *node[K, V]) set(level string, child *node[K, V]) {
	switch {
	case level == "+":
		n.plus = child
	case child == nil:
		n.exact = container.Delete(n.exact, level, &n.peak)
		if len(n.exact) == 0 {
			n.exact = nil
		}
	default:
		if n.exact == nil {
			n.exact = map[string]*node[K, V]{}
		}
		// Cloned, since a substring would keep the whole filter in memory.
		n.exact[strings.Clone(level)] = child
	}
}

// commonLevels returns the length in bytes of the longest common prefix of a and b that ends at the
// end of a level.
func commonLevels(a, b string) int {
	common := 0
	for i := 0; ; i++ {
		aEnds := i == len(a) || a[i] == '/'
		bEnds := i == len(b) || b[i] == '/'
		if aEnds && bEnds {
			common = i
		}
		if i == len(a) || i == len(b) || a[i] != b[i] {
			return common
		}
	}
}

// split returns a new parent of n that takes over the given number of bytes of its path.
func (n *node[K, V]) split(at int) *node[K, V] {
	upper := &node[K, V]{path: strings.Clone(n.path[:at])} // the rest may be long, and be removed first
	level, rest := head(n.path[at+1:])
	n.path = rest
	upper.set(level, n)
	return upper
}

// Unsubscribe removes a key's value for a filter, and reports whether it existed.
func (t *Trie[K, V]) Unsubscribe(filter string, key K) bool {
	var removed bool
	switch {
	case t.branching.has(filter):
		removed = t.branching.remove(filter, key)
	case filter == "#":
		removed = t.root.below.remove(key)
	default:
		removed = t.root.remove(filter, key)
		if removed && branches(filter) {
			t.shapes.remove(shapeOf(filter))
		}
	}

	if removed {
		t.size--
		t.withPlus -= min(1, strings.Count(filter, "+"))
	}
	return removed
}

// remove removes a key from a filter below n, and nodes that are not needed any more.
func (n *node[K, V]) remove(filter string, key K) bool {
	level, rest := head(filter)
	child := n.child(level)
	if child == nil || commonLevels(child.path, rest) < len(child.path) {
		return false
	}

	rest = rest[len(child.path):]
	var removed bool
	switch rest {
	case "":
		removed = child.here.remove(key)
	case anyBelow:
		removed = child.below.remove(key)
	default:
		removed = child.remove(rest[1:], key)
	}

	if removed && child.here.len() == 0 && child.below.len() == 0 {
		n.prune(level, child)
	}
	return removed
}

// prune removes a child at which no filter ends, unless filters diverge there.
func (n *node[K, V]) prune(level string, child *node[K, V]) {
	switch {
	case child.plus == nil && child.exact == nil:
		n.set(level, nil)
	case child.exact == nil:
		child.plus.path = child.path + "/+" + child.plus.path
		n.set(level, child.plus)
	case child.plus == nil && len(child.exact) == 1:
		for name, only := range child.exact {
			only.path = child.path + "/" + name + only.path
			n.set(level, only)
		}
	}
}

// Match calls f with every subscription whose filter matches a valid name, so a key may occur
// several times. The order is deterministic. f must not change the Trie. Match does not allocate.
func (t *Trie[K, V]) Match(name string, f func(K, V)) {
	level, rest := head(name)
	if !hidden(name) {
		t.root.below.each(f)
		t.root.plus.match(rest, f)
	}
	t.root.exact[level].match(rest, f)
	t.branching.match(name, f)
}

// MatchOnlyReads reports whether several goroutines may call Match at once, while nothing changes
// the Trie. That holds unless the filters have very many arrangements of wildcards.
func (t *Trie[K, V]) MatchOnlyReads() bool { return len(t.branching.numbers) == 0 }

// match continues with the rest of a name at the node n, which may be nil.
func (n *node[K, V]) match(rest string, f func(K, V)) {
	if n == nil {
		return
	}
	rest, ok := follow(n.path, rest)
	if !ok {
		return
	}

	n.below.each(f)
	if rest == "" {
		n.here.each(f)
		return
	}

	level, rest := head(rest[1:])
	n.plus.match(rest, f)
	n.exact[level].match(rest, f)
}

// follow returns the rest of a name after a node's path, and whether the path matches the start of
// the name.
func follow(path, name string) (rest string, ok bool) {
	at := 0
	for i := range len(path) {
		if path[i] == '+' { // + is a whole level, and not in any name
			at = levelEnd(name, at)
			continue
		}
		if at == len(name) || name[at] != path[i] {
			return "", false
		}
		at++
	}
	return name[at:], at == len(name) || name[at] == '/'
}
