package replica

import (
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
)

// An alias is a hash that nodes show instead of a user name that may be a secret, such as a token.
// Only names of at least shortestAliased bytes have one, because a shorter name could be guessed
// from its hash.
const shortestAliased = 16

// aliasOf returns the alias of a user name. It duplicates logging.Alias, because the state machine
// may change only with a machine level.
func aliasOf(user string) string {
	sum := sha256.Sum256([]byte(user))
	return "hidden-" + hex.EncodeToString(sum[:10])
}

// index adds a ban to the lookup tables of the method matches if the argument on is true, and
// removes the ban from them otherwise.
func (s *bans) index(t BanTarget, on bool) {
	switch {
	case t.Kind == BanAddress:
		include(s.networks, netip.MustParsePrefix(t.Value), on)
	case t.Kind == BanUser && len(t.Value) >= shortestAliased:
		include(s.aliases, aliasOf(t.Value), on)
	}
}

func include[K comparable](set map[K]bool, key K, on bool) {
	set[key] = true
	if !on {
		delete(set, key)
	}
}

// matches reports whether the publisher of a timer is banned. Nodes replace a user name that may
// be secret by an alias, so either the ban or the timer may have the alias where the other has
// the name.
func (s *bans) matches(client, user string, from netip.Addr) bool {
	switch {
	case len(s.byTarget) == 0:
		return false
	case s.byTarget[BanTarget{BanClient, client}] != nil, s.byTarget[BanTarget{BanUser, user}] != nil, s.aliases[user],
		len(user) >= shortestAliased && s.byTarget[BanTarget{BanUser, aliasOf(user)}] != nil:
		return true
	}
	for bits := from.BitLen(); bits >= 0 && len(s.networks) > 0; bits-- {
		if prefix, err := from.Prefix(bits); err == nil && s.networks[prefix] {
			return true
		}
	}
	return false
}
