package users

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/unicode15"
)

// accessRule is an [[access]] table of users.toml. A list that is left out matches every client.
type accessRule struct {
	Action    string   `toml:"action" spelling:"one"`
	Networks  []string `toml:"networks" spelling:"one"`
	Listeners []string `toml:"listeners" spelling:"one"`
	Users     []string `toml:"users" spelling:"one"`
	Clients   []string `toml:"clients" spelling:"one"`
	prefixes  []netip.Prefix
}

// parse checks the rule, normalizes its names, and fills in its prefixes.
func (r *accessRule) parse() error {
	if !slices.Contains([]string{"allow", "deny", "trust"}, r.Action) {
		return fmt.Errorf(`action = %q: want "allow", "deny" or "trust"`, r.Action)
	}
	if r.Action == "trust" && r.Networks == nil && r.Listeners == nil {
		return errors.New(`action = "trust" needs networks or listeners, since a client can claim any name and id`)
	}
	if err := CheckListenerNames(r.Listeners); err != nil {
		return err
	}
	for _, patterns := range [][]string{r.Users, r.Clients} {
		for i, pattern := range patterns {
			patterns[i] = Normal(pattern)
			if strings.Contains(strings.TrimSuffix(pattern, "*"), "*") {
				return fmt.Errorf("%q: a * can stand only at the end of a name", pattern)
			}
		}
	}
	for _, network := range r.Networks {
		prefix, err := config.ParseNetwork(network)
		if err != nil {
			return err
		}
		r.prefixes = append(r.prefixes, prefix)
	}
	return nil
}

// CheckListenerNames returns an error for a text that cannot be the name of a listener, such as a
// pattern or an address. A rule with it would silently match nobody.
func CheckListenerNames(names []string) error {
	for _, name := range names {
		if !config.IsListenerName(name) {
			return fmt.Errorf(`%.80q is not the name of a listener, such as "mqtts" or one in a [[listener]]`, name)
		}
	}
	return nil
}

// Origin says where a client has come from.
type Origin struct {
	Address  netip.Addr // not IPv4-mapped; zero for a client that has none, which is in no network
	Listener string     // "" for a connection that an embedding program has handed over
}

// Access reports whether the first access rule that matches a client refuses it, or lets it in
// without a password. The user is "" for an anonymous client.
func (s *Store) Access(user, client string, from Origin) (denied, trusted bool) {
	user, client = Normal(user), Normal(client)
	for _, r := range s.accounts.Load().access {
		inside := r.Networks == nil ||
			slices.ContainsFunc(r.prefixes, func(p netip.Prefix) bool { return p.Contains(from.Address) })
		onListener := r.Listeners == nil || slices.Contains(r.Listeners, from.Listener)
		if inside && onListener && matchesName(r.Users, user) && matchesName(r.Clients, client) {
			return r.Action == "deny", r.Action == "trust"
		}
	}
	return false, false
}

func matchesName(patterns []string, name string) bool {
	return patterns == nil || slices.ContainsFunc(patterns, func(pattern string) bool {
		start, open := strings.CutSuffix(pattern, "*")
		return name == start || open && strings.HasPrefix(name, start)
	})
}

// Trusts reports whether an access rule lets clients in without a password.
func (s *Store) Trusts() bool {
	return slices.ContainsFunc(s.accounts.Load().access, func(r accessRule) bool { return r.Action == "trust" })
}

// TrustsName reports whether an access rule may let a client with this user name in without a password.
func (s *Store) TrustsName(user string) bool {
	return slices.ContainsFunc(s.accounts.Load().access, func(r accessRule) bool {
		return r.Action == "trust" && matchesName(r.Users, Normal(user))
	})
}

func (s *Store) checkListeners(a *accounts) error {
	if s.config.CheckListeners == nil {
		return nil
	}

	var denied, allowed []string
	for _, r := range a.access {
		if r.Action == "deny" {
			denied = append(denied, r.Listeners...)
		} else {
			allowed = append(allowed, r.Listeners...)
		}
	}
	if err := s.config.CheckListeners(denied, allowed); err != nil {
		return fmt.Errorf("%s: %w", s.config.UsersFile, err)
	}
	return nil
}

// AccessListeners returns the listeners that the access rules name, and those on which a rule trusts
// clients from any network. Both lists are sorted.
func (s *Store) AccessListeners() (named, trusted []string) {
	for _, r := range s.accounts.Load().access {
		named = append(named, r.Listeners...)
		if r.Action == "trust" && r.Networks == nil {
			trusted = append(trusted, r.Listeners...)
		}
	}

	slices.Sort(named)
	slices.Sort(trusted)
	return slices.Compact(named), slices.Compact(trusted)
}

// AccessRules returns the access rules in force, or nil. Files with the same rules give the
// same bytes.
func (s *Store) AccessRules() (text []byte) {
	for _, r := range s.accounts.Load().access {
		users, clients := unicode15.QuoteList(r.Users), unicode15.QuoteList(r.Clients)
		text = fmt.Appendf(text, "%s %v %s %s", r.Action, r.prefixes, users, clients)
		if r.Listeners != nil { // other rules keep the digest that they have in earlier releases
			text = fmt.Appendf(text, " %v", r.Listeners)
		}
		text = append(text, '\n')
	}
	return text
}
