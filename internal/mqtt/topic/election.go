package topic

import "strings"

// electionPrefix hides the topic of an election from wildcards. Go clients decide there which of
// them gets the session of a durable subscription.
const electionPrefix = "$election/"

// Election returns the hidden topic for the client ID of a durable subscription. It returns "" for
// any other ID, and for one that wildcards do not match anyway.
func Election(id string) string {
	if !isVisibleDurable(id) {
		return ""
	}
	return electionPrefix + id
}

// WithoutElection reverses Election, and returns any other name or filter unchanged. Permissions
// apply to the result, which was the election's topic in release 0.4.0.
func WithoutElection(s string) string {
	if id, ok := strings.CutPrefix(s, electionPrefix); ok && isVisibleDurable(id) {
		return id
	}
	return s
}

func isVisibleDurable(id string) bool {
	return strings.Contains(id, "/durable/") && !hidden(id) && !hasWild(id)
}
