package verify

import "sync"

// remembered is how many keys a memory holds at least, unless fewer were added.
const remembered = 8192

// memory is a set of the keys that were added last.
//
// Concurrency: safe for use by many goroutines.
type memory[K comparable] struct {
	mu     sync.Mutex
	recent map[K]struct{} // guarded by mu
	older  map[K]struct{} // guarded by mu
}

func (m *memory[K]) has(key K) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.recent[key]; ok {
		return true
	}
	_, ok := m.older[key]
	return ok
}

// add adds a key to the recent ones. When these are many, they replace the older ones.
func (m *memory[K]) add(key K) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.recent) >= remembered || m.recent == nil {
		m.older, m.recent = m.recent, map[K]struct{}{}
	}
	m.recent[key] = struct{}{}
}
