package users

import (
	"iter"
	"maps"
)

// Listing is one version of users.toml and permissions.toml. It is immutable. All names are
// normalized; see Normal.
type Listing struct {
	accounts    *accounts
	permissions *permissions
}

// Listing returns the files that are in force.
func (s *Store) Listing() Listing { return Listing{s.accounts.Load(), s.permissions.Load()} }

// Follow makes the store pass each new version of the files to f, before it comes into force. Call it
// before Run.
func (s *Store) Follow(f func(Listing)) { s.follow = f }

// use puts a version of the files in force.
func (s *Store) use(a *accounts, p *permissions) {
	if s.follow != nil {
		s.follow(Listing{a, p})
	}
	s.accounts.Store(a)
	s.permissions.Store(p)
}

// Users returns the names in users.toml, sorted. The caller must not change them.
func (l Listing) Users() []string { return l.accounts.names }

// Has reports whether users.toml has a user.
func (l Listing) Has(name string) bool { return l.accounts.hashes[name] != nil }

// Limits returns a user's limits.
func (l Listing) Limits(name string) Limits { return l.accounts.limits[name] }

// Forgets returns how many [[forget]] tables name a user.
func (l Listing) Forgets(name string) int { return l.accounts.forgets[name] }

// ForgetsLike reports whether two versions have the same [[forget]] tables.
func (l Listing) ForgetsLike(other Listing) bool {
	return maps.Equal(l.accounts.forgets, other.accounts.forgets)
}

// Entries returns the names that have an entry in permissions.toml, in no particular order.
func (l Listing) Entries() iter.Seq[string] { return maps.Keys(l.permissions.users) }

// Entry returns the rules of a name's own entry, or nil.
func (l Listing) Entry(name string) *Rules { return l.permissions.users[name] }

// Others returns the rules of the names without an entry.
func (l Listing) Others() *Rules { return l.permissions.others }

// HasPermissions reports whether permissions.toml has a default or an entry.
func (l Listing) HasPermissions() bool { return !l.permissions.others.unconfigured }
