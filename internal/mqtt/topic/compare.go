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

// overlaps reports whether some name matches both a filter and a pattern, which is a filter without
// #. Neither may begin with a wildcard.
func overlaps(filter, pattern string) bool {
	more := true
	for level := range strings.SplitSeq(filter, "/") {
		if level == "#" {
			return true
		}
		if !more {
			return false
		}

		var wanted string
		wanted, pattern, more = strings.Cut(pattern, "/")
		if level != wanted && level != "+" && wanted != "+" {
			return false
		}
	}
	return !more
}
