package history

import "github.com/foxmq/foxmq/internal/replica/leaf"

// Withholds reports whether clients cannot have the message of an index. A message whose topic is left out may be stored all the same:
// for a bridge, or from before the topic was left out.
func (s *Store) Withholds(index uint64, m *leaf.Item) bool {
	return m.Erased || s.LeavesOut(m.Topic) || s.Erased(Place{index, m.Number})
}
