package removed

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/foxmq/foxmq/internal/users"
)

// mark is what a node has last seen of a user of users.toml. Its JSON is a released format, which
// older nodes compare byte by byte. A mark is immutable once it is in a map.
type mark struct {
	users.Limits
	Entry   *users.Rules `json:"entry,omitzero"`   // the last entry in permissions.toml; nil: there was none
	Removed bool         `json:"removed"`          // never left out, so that a removal fits into the member's room
	Forgets int          `json:"forgets,omitzero"` // the user's [[forget]] tables; one more cancels the mark

	// Second is another last entry, from the answers of members below level.Marks.
	Second *users.Rules `json:"missed,omitzero"`

	// Shared is set by a node that cannot submit marks, once it has seen the same one on enough members.
	Shared bool `json:"shared,omitzero"`
}

// next returns what becomes of a name's mark under a version of the files. Both marks may be nil.
func next(last *mark, name string, files users.Listing) *mark {
	present := files.Has(name)
	if !present && (last == nil || files.Forgets(name) > last.Forgets) {
		return nil
	}
	if last == nil || present && last.Removed {
		last = &mark{} // a user that is added again starts anew
	}

	m := *last
	m.Removed = !present
	m.Forgets = files.Forgets(name)
	if present {
		m.Limits = files.Limits(name)
	}

	// An entry outlasts its deletion, so it does not matter which of the two files changes first.
	if entry := files.Entry(name); entry != nil {
		m.Entry, m.Second = entry, nil
	}
	m.Shared = m.Shared && m.decidesLike(last)

	if present && m.Entry == nil && m.Limits == (users.Limits{}) && !files.HasPermissions() {
		return nil // nothing restricts the user
	}
	return &m
}

func (m *mark) decidesLike(other *mark) bool {
	return m.Limits == other.Limits && m.Entry.Equal(other.Entry) && m.Second.Equal(other.Second)
}

// encode returns the mark as other nodes get it. A nil mark is empty.
func (m *mark) encode() string {
	if m == nil {
		return ""
	}
	encoded, _ := json.Marshal(m) // texts, numbers and booleans cannot fail
	return string(encoded)
}

// decode reads another node's mark. One that is not understood allows nothing.
func decode(encoded string) *mark {
	m := &mark{}
	if json.Unmarshal([]byte(encoded), m) != nil {
		return &mark{Entry: &users.Rules{}, Removed: true}
	}
	m.Shared = false
	return m
}

// lastEntries returns the different entries of some marks.
func lastEntries(all ...*mark) (entries []*users.Rules) {
	for _, m := range all {
		for _, entry := range []*users.Rules{m.Entry, m.Second} {
			if entry != nil && !slices.ContainsFunc(entries, entry.Equal) {
				entries = append(entries, entry)
			}
		}
	}
	return entries
}

// merge returns a mark that restricts at least as much as two others. Each may be nil.
func merge(first, second *mark) *mark {
	if first == nil || second == nil {
		return cmp.Or(first, second)
	}

	m := *first
	m.Limits = m.Within(second.Limits)
	if second.Entry == nil {
		m.Entry = nil // so that the rules of all others apply too
	}

	switch others := slices.DeleteFunc(lastEntries(first, second), m.Entry.Equal); {
	case len(others) == 1:
		m.Second = others[0]
	case len(others) > 1:
		m.Second = &users.Rules{} // dropping one could widen rights, so nothing is allowed
	}
	return &m
}
