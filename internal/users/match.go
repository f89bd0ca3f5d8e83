package users

import (
	"slices"
	"strings"
)

// names are a client's names, which replace %u and %c in permissions.
type names struct {
	user   string // %u; "" if anonymous
	client string // %c
}

// fit reports whether the names can replace the placeholders of a filter. A name that is empty, has
// a slash or a wildcard, or begins with $ could widen the filter.
func (n names) fit(filter string) bool {
	if strings.IndexByte(filter, '%') < 0 { // most filters
		return true
	}
	return (!strings.Contains(filter, "%u") || FitsLevel(n.user)) &&
		(!strings.Contains(filter, "%c") || FitsLevel(n.client))
}

// FitsLevel reports whether a name can replace a placeholder without changing the shape of
// the filter.
func FitsLevel(name string) bool {
	return name != "" && name[0] != '$' && !strings.ContainsAny(name, "/+#")
}

// fill returns the filter with the names in place of its placeholders, even if the method fit would
// reject the names.
func (n names) fill(filter string) string {
	parts := strings.Split(filter, "%u") // split first, so that a %c inside the user name is not replaced
	for i, part := range parts {
		parts[i] = strings.ReplaceAll(part, "%c", n.client)
	}
	return strings.Join(parts, n.user)
}

// foreignPlaceholder begins a placeholder of other brokers, such as ${username}. Only the package
// users/sources replaces those.
const foreignPlaceholder = "${"

// Widen replaces by + each level of a filter that contains one of the placeholders. It is used for
// deny rules whose placeholders cannot be filled in, and which would otherwise match nothing.
func Widen(filter string, placeholders ...string) string {
	levels := strings.Split(filter, "/")
	for i, level := range levels {
		if slices.ContainsFunc(placeholders, func(p string) bool { return strings.Contains(level, p) }) {
			levels[i] = "+"
		}
	}
	return strings.Join(levels, "/")
}

// matchesLevel reports whether a level of a filter, with the names filled in, equals text. It does
// not allocate.
func (n names) matchesLevel(level, text string) bool {
	for {
		at := strings.IndexByte(level, '%')
		if at < 0 || at+1 == len(level) {
			return level == text
		}
		literal, rest := level[:at], level[at+2:]
		var name string
		switch level[at+1] {
		case 'u':
			name = n.user
		case 'c':
			name = n.client
		default: // a literal %, which may be followed by a placeholder
			literal, rest = level[:at+1], level[at+1:]
		}
		if !strings.HasPrefix(text, literal) || !strings.HasPrefix(text[len(literal):], name) {
			return false
		}
		level, text = rest, text[len(literal)+len(name):]
	}
}

// levels iterates over the levels of a filter without allocating.
type levels struct {
	level string // the current one
	rest  string
	more  bool // rest has further levels, possibly one empty level
	depth int  // the index of the current level, from 0
}

func levelsOf(filter string) levels { return levels{rest: filter, more: true, depth: -1} }

// next moves to the next level, and reports whether there is one.
func (l *levels) next() bool {
	if !l.more {
		return false
	}
	l.level, l.rest, l.more = strings.Cut(l.rest, "/")
	l.depth++
	return true
}

// wildcardMatches reports whether a wildcard at this depth matches a level. At the start, it
// matches no topic that begins with $ [MQTT-4.7.2-1].
func (l *levels) wildcardMatches(level string) bool {
	return l.depth > 0 || !strings.HasPrefix(level, "$")
}

// covers reports whether the filter outer matches every topic that the filter inner matches. Both
// must be valid, and n.fit(outer) true.
func (n names) covers(outer, inner string) bool {
	o, i := levelsOf(outer), levelsOf(inner)
	for o.next() {
		inside := i.next()
		switch {
		case o.level == "#": // also matches the level above it [MQTT-4.7.1-2]
			return !inside || o.wildcardMatches(i.level)
		case !inside:
			return false
		case i.level == "#":
			// Here inner also matches the parent level, and outer does not. The exception is the
			// first level, which has no parent: +/# matches the same as #.
			return i.depth == 0 && o.level == "+" && o.rest == "#"
		case o.level == "+":
			if !o.wildcardMatches(i.level) {
				return false
			}
		case !n.matchesLevel(o.level, i.level): // a literal level in outer does not cover a wildcard in inner
			return false
		}
	}
	return !i.next()
}

// overlaps reports whether some topic matches both filters. Both must be valid, and n.fit(a) true.
func (n names) overlaps(a, b string) bool {
	la, lb := levelsOf(a), levelsOf(b)
	for {
		inA, inB := la.next(), lb.next()
		switch {
		case inA && la.level == "#":
			return !inB || la.wildcardMatches(lb.level)
		case inB && lb.level == "#":
			return !inA || lb.wildcardMatches(la.level)
		case inA != inB:
			return false
		case !inA:
			return true
		case la.level == "+" && la.wildcardMatches(lb.level), lb.level == "+" && lb.wildcardMatches(la.level):
		case !n.matchesLevel(la.level, lb.level):
			return false
		}
	}
}
