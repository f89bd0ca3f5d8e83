package event

import "testing"

// TestQuorums checks for all cluster sizes that two quorums share a correct member, and that the
// correct members form a quorum.
func TestQuorums(t *testing.T) {
	for n := Members(1); n <= MaxMembers; n++ {
		f, q := n.Faulty(), n.Quorum()
		if 2*q-int(n) <= f || q > int(n)-f || 3*f >= int(n) || 3*(f+1) < int(n) {
			t.Errorf("of %d members %d may be faulty, and %d are a quorum", n, f, q)
		}
	}
}
