package topic

import "strings"

// Covers reports whether the valid filter outer matches every name that the valid filter inner
// matches. It misses only that +/# covers #.
func Covers(outer, inner string) bool {
	// Match would take inner's # for one level, which a + matches.
	if strings.HasSuffix(inner, "#") {
		deeper := strings.Count(outer, "/") > strings.Count(inner, "/")
		if deeper || !strings.HasSuffix(outer, "#") {
			return false
		}
	}
	return Match(outer, inner)
}

// Overlaps reports whether some name matches both of two valid filters. It does not allocate.
func Overlaps(a, b string) bool {
	if hidden(a) != hidden(b) {
		return false
	}

	for {
		levelA, restA, moreA := strings.Cut(a, "/")
		levelB, restB, moreB := strings.Cut(b, "/")
		switch {
		case levelA == "#" || levelB == "#":
			return true
		case levelA != levelB && levelA != "+" && levelB != "+":
			return false
		case !moreA || !moreB:
			return moreA == moreB || restA == "#" || restB == "#" // # includes the parent level
		}
		a, b = restA, restB
	}
}
