package login

import (
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/sources"
)

// Removing a user takes away its password, but not its certificate or its trusted network. A login
// that shows only the name must not gain rights by the removal, so the removed user's rules and limits
// stay in force as a ceiling.

// showsOnlyName reports whether a login rests on a certificate, on a trusted network, or on a source
// that has checked no password or token. The last two arguments are the answer of the sources.
func showsOnlyName(login *sources.Login, found *sources.Grant, err error) bool {
	return login.Certified || err == nil && found.Login == nil && !found.Proves(login)
}

// admitByName decides about a login that shows only a name, and gives it its ceilings. The last two
// arguments are the answer of the sources.
func (l *Logins) admitByName(
	ctx context.Context, login *sources.Login, found *sources.Grant, err error,
) (*broker.Grant, error) {
	if !l.Removed.Await(ctx) {
		if err == nil && grantOf(found).Account != nil {
			grantOf(found).Account.Leave()
		}
		return nil, &mqtt.Error{Code: mqtt.ServerUnavailable}
	}

	switch unknown := errors.Is(err, sources.ErrUnknown); {
	case unknown && l.Refuses(login.User):
		return nil, &mqtt.Error{Code: mqtt.NotAuthorized, Detail: Unlisted}
	case unknown: // a certified name needs no account, and has the rules of permissions.toml
		guest := l.Cluster.Guest(login.User, true, l.permissionsOf(login.User))
		return &broker.Grant{Account: guest, Ceilings: l.Removed.Live(login.User)}, nil
	case err != nil:
		return nil, refusalOf(err)
	}

	grant := grantOf(found)
	switch {
	case found.Login != nil: // a user of the cluster
		grant.Ceilings = l.Removed.Live(login.User)
	case found.Anonymous: // the name that it has sent counts for nothing
		grant.Ceilings = l.Removed.Live("")
	case !found.Proves(login): // a password would prove that the user has moved to the source
		grant.Ceilings = l.Removed.Live(login.User, found.User)
	}
	return grant, nil
}

// Unlisted says why a login is refused if Refuses is true.
const Unlisted = `no user, entry or source has this name, and unlisted-names is "refuse"`

// Refuses reports whether the setting unlisted-names keeps out a name that no source has.
func (l *Logins) Refuses(name string) bool {
	if !l.config.RefusesUnlisted {
		return false
	}

	name = users.Normal(name)
	listing := l.Local.Listing()
	hasEntry := name != users.Everyone && listing.Entry(name) != nil
	return !hasEntry && !listing.Has(name) && !l.Cluster.Knows(name)
}

// permissionsOf returns the rights that permissions.toml gives to a name without an account.
func (l *Logins) permissionsOf(name string) users.Rights {
	if !l.config.RefusesUnlisted {
		return l.Local
	}

	listed := whileListed{stands: func() bool { return !l.Refuses(name) }}
	listed.Live = func(user string) *users.Rules {
		if !listed.stands() {
			return &users.Rules{} // until the broker has closed the connection
		}
		return l.Local.Live(user)
	}
	return listed
}

// whileListed has the rights of permissions.toml for a login that ends when its name is no longer listed.
type whileListed struct {
	users.Live
	stands func() bool
}

func (w whileListed) Stands() bool { return w.stands() }
func (whileListed) Leave()         {}

// Source tells the broker that permissions.toml judges the login's will.
func (whileListed) Source() string { return "" }

// withinRemovedUser lowers the limits of a name that users.toml does not have to those that the name
// had there, unless every login under that name needs a password.
func (l *Logins) withinRemovedUser(user string, limits users.Limits) users.Limits {
	needsPassword := l.Cluster.Knows(user) || !l.Sources.TakeUnproven(user)
	if needsPassword && !l.CertifiesUsers() && !l.Local.Trusts() {
		return limits // every login proves that the user has moved
	}
	return limits.Within(l.Removed.Limits(user))
}
