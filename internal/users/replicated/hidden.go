package replicated

import (
	"maps"
	"slices"
)

// A user is hidden on a node whose users.toml has the same name. That node takes the password and
// the rules from its files, so changes of the cluster's user have no effect there.

// Hidden returns the names of the users that are hidden on this node, sorted.
func (s *Store) Hidden() []string {
	s.mu.RLock()
	names := slices.Collect(maps.Keys(s.hidden))
	s.mu.RUnlock()

	slices.Sort(names)
	return names
}

// LocalChanged must be called after the answers of Config.Local have changed.
func (s *Store) LocalChanged() {
	// There may be very many users, so search them without holding the lock.
	candidates := slices.DeleteFunc(s.Names(), func(name string) bool { return !s.config.Local(name) })
	candidates = append(candidates, s.Hidden()...)

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range candidates {
		s.noteHidden(name)
	}
}

// noteHidden updates Store.hidden for one name. The caller holds mu.
func (s *Store) noteHidden(name string) {
	if s.byName[name] != nil && s.config.Local(name) {
		s.hidden[name] = true
	} else {
		delete(s.hidden, name)
	}
}
