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
// stay in force as a ceiling. This file is the only one in the package that applies those of users.toml.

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
	if !l.config.AwaitRemovedUsers(ctx) {
		return nil, &mqtt.Error{Code: mqtt.ServerUnavailable}
	}

	// A certified name needs no account. Its rules are those of permissions.toml.
	if errors.Is(err, sources.ErrUnknown) {
		guest := l.Cluster.Guest(login.User, true, l.Local)
		return &broker.Grant{Account: guest, Ceilings: l.Local.Ceilings(login.User)}, nil
	}
	if err != nil {
		return nil, refusalOf(err)
	}

	grant := grantOf(found)
	switch {
	case found.Login != nil: // a user of the cluster
		grant.Ceilings = l.Local.Ceilings(login.User)
	case !found.Proves(login): // a password would prove that the user has moved to the source
		grant.Ceilings = l.Local.Ceilings(login.User, found.User)
	}
	return grant, nil
}

// withinRemovedUser lowers the limits of a name that users.toml does not have to those that the name
// had there, unless every login under that name needs a password.
func (l *Logins) withinRemovedUser(user string, limits users.Limits) users.Limits {
	needsPassword := l.Cluster.Knows(user) || !l.Sources.TakeUnproven(user)
	if needsPassword && !l.CertifiesUsers() && !l.Local.Trusts() {
		return limits // every login proves that the user has moved
	}
	return limits.Within(l.Local.RemovedLimits(user))
}
