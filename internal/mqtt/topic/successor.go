package topic

import "strings"

// The bytes after / and $, and the one that turns a string into the next one. All strings that begin with "a/" are
// between "a/" and "a0".
const (
	afterSlash  = "0"
	afterDollar = "%"
	afterEnd    = "\x00"
)

// successor returns a lower bound for the strings from name on that match the filter: it is not less than name, and not
// greater than any of them. It is name itself only if name matches. ok is false if no string from name on matches.
func successor(filter, name string) (string, bool) {
	if hidden(name) && wild(filter) {
		return afterDollar, true
	}
	start := 0 // of the current level in name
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
		case end == len(name) && want == "+": // a longer level may sort before name + "/"
			return name + afterEnd, true
		case end == len(name):
			return name + "/", true
		case !more:
			return skip(name, plus)
		}
		start, filter = end+1, rest
	}
}

func levelEnd(name string, start int) int {
	if i := strings.IndexByte(name[start:], '/'); i >= 0 {
		return start + i
	}
	return len(name)
}

// mismatch returns the successor if the filter has the level want, with or without more behind it, and name has another
// level at start. Matching strings with the same levels before have want there.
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

// skip returns the successor if no string from name on matches that has the same levels up to plus, the end of the
// level compared with the last +.
func skip(name string, plus int) (string, bool) {
	if plus < 0 {
		return "", false
	}
	return name[:plus] + afterSlash, true
}
