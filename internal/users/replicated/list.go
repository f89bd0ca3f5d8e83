package replicated

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/users"
)

// Bounds of a page of List.
const (
	pageUsers = 50_000
	pageBytes = 16 << 20 // of entries
)

// Listed is a user in a list.
type Listed struct {
	Name string
	User // zero if this program does not understand the user
}

// List returns the users whose names come after one, in the order of names. If there are very many, it returns only the first
// of these, and more is true.
func (s *Store) List(after string) (page []Listed, more bool) {
	s.mu.RLock()
	all := slices.Clone(s.all)
	s.mu.RUnlock()
	all = slices.DeleteFunc(all, func(u *user) bool { return u.name <= after })
	slices.SortFunc(all, func(a, b *user) int { return cmp.Compare(a.name, b.name) })
	bytes := 0
	for _, u := range all {
		r := u.record.Load()
		if r == nil {
			continue // removed meanwhile
		}
		if bytes += len(r.entry.Value); len(page) == pageUsers || bytes > pageBytes {
			return page, true
		}
		listed := Listed{Name: u.name}
		if a := s.account(u); a != nil {
			listed.User = a.User
		}
		page = append(page, listed)
	}
	return page, false
}

// Rights returns what a user may do, by own rules or those of users.Everyone.
func (s *Store) Rights(name string) (superuser bool, rules []users.Rule, known bool) {
	u := s.find(name)
	if u == nil || name == users.Everyone {
		return false, nil, false
	}
	if a := s.account(u); a != nil {
		return a.Superuser, s.rulesOf(&a.User), true
	}
	return false, nil, true
}

// rulesOf returns the user's own rules, or those of users.Everyone.
func (s *Store) rulesOf(u *User) []users.Rule {
	if everyone := s.everyone.Load(); len(u.Rules) == 0 && everyone != nil {
		if a := s.account(everyone); a != nil {
			return a.Rules
		}
	}
	return u.Rules
}

// MayNothing reports whether neither a rule nor the default allows the user anything.
func (s *Store) MayNothing(u *User) bool {
	allows := func(r users.Rule) bool { return r.Allow }
	return !u.Superuser && !s.config.Open() && !slices.ContainsFunc(s.rulesOf(u), allows)
}
