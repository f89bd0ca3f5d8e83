package topic

import "strings"

// These strings build bounds for searches in sorted names: the byte after /, the byte after $, and
// the suffix that turns a string into the next greater one. For example, all strings that begin
// with "a/" are between "a/" and "a0".
const (
	afterSlash  = "0"
	afterDollar = "%"
	afterEnd    = "\x00"
)

// successor tells a search through sorted names where to continue. It returns name if name matches
// the filter. Otherwise it returns a greater string, and no string in between matches. The bool is
// false if neither name nor any greater string matches.
func successor(filter, name string) (string, bool) {
	if hidden(name) && wild(filter) {
		return afterDollar, true
	}

	start := 0 // offset of the current level in name
	plus := -1 // end of the last level in name that was compared with a +
	for {
		want, rest, more := strings.Cut(filter, "/")
		if want == "#" {
			return name, true
		}

		end := levelEnd(name, start)
		switch {
		case want == "+":
			plus = end
		case want != name[start:end]:
			return mismatch(name, start, plus, want, more)
		}

		switch {
		case end == len(name) && (!more || rest == "#"):
			return name, true
		case end == len(name) && want == "+":
			// A name like name + "!" sorts before name + "/", and the + may match it too.
			return name + afterEnd, true
		case end == len(name):
			return name + "/", true
		case !more:
			return skip(name, plus)
		}

		start = end + 1
		filter = rest
	}
}

func levelEnd(name string, start int) int {
	if i := strings.IndexByte(name[start:], '/'); i >= 0 {
		return start + i
	}
	return len(name)
}

// mismatch returns the successor for a name whose level at the offset start differs from the
// filter's level, the argument want. The argument more says whether the filter continues after
// that level.
func mismatch(name string, start, plus int, want string, more bool) (string, bool) {
	if exact := name[:start] + want; exact > name {
		return exact, true
	}
	if more {
		if deeper := name[:start] + want + "/"; deeper > name {
			return deeper, true
		}
	}
	return skip(name, plus)
}

// skip returns the first string after all names that begin with name[:plus] and a slash. The offset
// plus is the end of the level that the filter's last + matched. If no + has matched, plus is
// negative and skip returns false.
func skip(name string, plus int) (string, bool) {
	if plus < 0 {
		return "", false
	}
	return name[:plus] + afterSlash, true
}
