package login

import (
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/broker/hookcall"
	"github.com/foxmq/foxmq/internal/users/sources"
)

// Authenticate decides who a client is and which rules apply to it. The first step that returns decides.
// A client with a certificate logs in as the user that the certificate names, whatever CONNECT says.
func (l *Logins) Authenticate(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
	// 1. A trusted network vouches for the name in CONNECT, as a certificate would.
	a.Trusted = l.isTrusted(a)
	login := l.loginForSources(a)

	// 2. Ask the cluster's users and the sources. They leave out the names that users.toml has.
	limited, cancel := l.limitSources(ctx, a)
	defer cancel()
	found, err := l.Sources.Authenticate(limited, login, l.Local.Knows)

	// 3. A login that shows only a name may be that of a removed user, whose rules then limit it.
	if showsOnlyName(login, found, err) {
		return l.admitByName(limited, login, found, err)
	}
	cancel() // frees the timer, since step 6 may wait for a long time

	// 4. The cluster or a source has accepted the password or token, has refused it, or has not answered.
	if err == nil {
		return grantOf(found), nil
	}
	if !errors.Is(err, sources.ErrUnknown) {
		return nil, refusalOf(err)
	}

	// 5. A client is anonymous if it sends no name, or if no users are configured. Its password is ignored.
	switch {
	case login.NeedsUser: // an unknown user's token is refused below, like any wrong password
	case a.Trusted: // without a name, since step 3 has taken the others
		return &broker.Grant{Anonymous: true}, nil
	case a.User == "" && l.AllowsAnonymous():
		return l.withoutName, nil
	case a.User == "":
		return nil, broker.ErrAnonymous
	case l.IgnoresNames():
		return l.withIgnoredName, nil
	}

	// 6. users.toml checks the password, and permissions.toml has the rules.
	return l.checkPassword(ctx, a)
}

// isTrusted reports whether an access rule lets in a client that has sent no credentials.
func (l *Logins) isTrusted(a *broker.Attempt) bool {
	if a.Certified || len(a.Password) > 0 || a.Method != "" {
		return false
	}
	_, trusted := l.Local.Access(a.User, a.ID, a.Origin())
	return trusted
}

// checkPassword checks a password against users.toml. An unknown user takes as long as a wrong password.
func (l *Logins) checkPassword(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
	limited, cancel := withPatience(ctx, a)
	defer cancel()

	login, err := l.Local.Authenticate(limited, a.Address, a.User, a.Password)
	if err != nil {
		return nil, err
	}
	return &broker.Grant{Login: login}, nil
}

// withPatience limits the wait for a password check. A remembered login does not wait, and so
// starts no timer.
func withPatience(ctx context.Context, a *broker.Attempt) (context.Context, context.CancelFunc) {
	limited := &hookcall.LazyContext{Parent: ctx, Timeout: a.Patience}
	return limited, limited.Cancel
}

// anonymousWhile returns a grant for anonymous clients, which is valid while allowed returns true.
func anonymousWhile(allowed func() bool) *broker.Grant {
	return &broker.Grant{Anonymous: true, Login: anonymous{allowed}}
}

// anonymous is the broker.Login of a client without a user.
type anonymous struct{ allowed func() bool }

func (a anonymous) Stands() bool { return a.allowed() }
func (anonymous) Leave()         {}
