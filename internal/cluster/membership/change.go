package membership

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Change describes the end of the old list's graph and the start of the new list's graph. With enough votes it proves the change to anybody
// who knows the old list.
type Change struct {
	List  *List             // the new one
	Round uint64            // the last of the old graph
	State [sha256.Size]byte // digest of the state with which the new graph begins
	Next  event.Domain      // of the new graph; after Round, the old members vote on this instead of their state
	Votes []event.Vote      // by ascending place in the old list
}

// End returns the change, without votes, that ends the graph with that domain. The next domain is a hash of the old domain and the state,
// which includes the hash of the whole stream, so no domain occurs twice.
func End(domain event.Domain, next *List, round uint64, state [sha256.Size]byte) *Change {
	b := append([]byte("foxmq change of members\n"), domain[:]...)
	b = append(binary.BigEndian.AppendUint64(b, round), state[:]...)
	return &Change{List: next, Round: round, State: state, Next: sha256.Sum256(next.Append(b))}
}

// Proves reports whether enough members of the old list have voted for the change, in the graph with that domain.
func (c *Change) Proves(old *List, domain event.Domain) bool {
	if len(c.Votes) < old.Size().Certifying() || c.List.Follows(old) != nil || c.Next != End(domain, c.List, c.Round, c.State).Next {
		return false
	}
	last := -1
	for _, v := range c.Votes {
		if v.Creator <= last || v.Creator >= len(old.Members) || v.Round != c.Round || v.Digest != c.Next ||
			!v.Verify(old.Members[v.Creator].Key, domain) {
			return false
		}
		last = v.Creator
	}
	return true
}
