package topic

import "strings"

// ElectionPrefix hides the topic of an election from wildcards. Go clients decide there which of
// them gets the session of a durable subscription.
const ElectionPrefix = "$election/"

// Election returns the hidden topic for the client ID of a durable subscription. It returns "" for
// any other ID, and for one that wildcards do not match anyway.
func Election(id string) string {
	if !isVisibleDurable(id) {
		return ""
	}
	return ElectionPrefix + id
}

// WithoutElection reverses Election, and returns any other name or filter unchanged. Permissions and
// hooks apply to the result, which was the election's topic in release 0.4.0.
func WithoutElection(s string) string {
	if id, ok := strings.CutPrefix(s, ElectionPrefix); ok && isVisibleDurable(id) {
		return id
	}
	return s
}

// IsElection reports whether a name or filter is a result of Election.
func IsElection(s string) bool { return WithoutElection(s) != s }

func isVisibleDurable(id string) bool {
	return strings.Contains(id, "/durable/") && !hidden(id) && !hasWild(id)
}
