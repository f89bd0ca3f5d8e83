package replica

import (
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
)

// shortestAliased is the length from which a secret user name has an alias of its own.
const shortestAliased = 16

// aliasOf returns the alias that nodes show for a secret user name. It equals logging.Alias, but as a part of the state machine it can
// change only with a new level.
func aliasOf(user string) string {
	sum := sha256.Sum256([]byte(user))
	return "hidden-" + hex.EncodeToString(sum[:10])
}

// index adds a ban to the tables that matches needs (on is true), or removes it.
func (s *bans) index(t BanTarget, on bool) {
	switch {
	case t.Kind == BanAddress:
		include(s.networks, netip.MustParsePrefix(t.Value), on)
	case t.Kind == BanUser && len(t.Value) >= shortestAliased:
		include(s.aliases, aliasOf(t.Value), on)
	}
}

func include[K comparable](set map[K]bool, key K, on bool) {
	if set[key] = true; !on {
		delete(set, key)
	}
}

// matches reports whether the publisher of a timer is banned. Nodes replace a user name that may be secret by an alias, so either the ban
// or the timer may have the alias where the other has the name.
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
