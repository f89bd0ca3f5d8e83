package history

import "github.com/foxmq/foxmq/internal/replica/leaf"

// Withholds reports whether a message must not be given to clients. A message whose topic is left out may still be stored: for a bridge, or
// from before the topic was left out.
func (s *Store) Withholds(index uint64, m *leaf.Item) bool {
	return m.Erased || s.LeavesOut(m.Topic) || s.Erased(Place{index, m.Number})
}
