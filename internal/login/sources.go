package login

import (
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/sources"
)

// loginForSources describes an attempt to the cluster's users and the sources. A name from a trusted
// network counts as certified.
func (l *Logins) loginForSources(a *broker.Attempt) *sources.Login {
	return &sources.Login{
		ClientID:  a.ID,
		User:      a.User,
		Certified: a.Certified || a.Trusted && a.User != "",
		Address:   a.Address,
		Listener:  a.Listener,
		Password:  a.Password,
		NeedsUser: a.Method != "",
		Verify:    l.Local.Verify,
		Cluster:   l.Cluster,
	}
}

// limitSources limits the wait for the sources. A user of the cluster gets more time, since its
// password check may queue behind many others.
func (l *Logins) limitSources(ctx context.Context, a *broker.Attempt) (context.Context, context.CancelFunc) {
	if l.Cluster.Knows(a.User) {
		return withPatience(ctx, a)
	}
	return context.WithTimeout(ctx, l.config.SourcesTimeout)
}

// grantOf translates the grant of the cluster or of a source for the broker.
func grantOf(found *sources.Grant) *broker.Grant {
	if found.Login != nil { // a user of the cluster
		return &broker.Grant{Account: found.Login}
	}

	grant := &broker.Grant{
		User:        found.User,
		Anonymous:   found.Anonymous,
		NameIsToken: found.NameIsToken,
		Rules:       found.Rules,
		Open:        !found.Closed,
		ByClientID:  found.ByClientID,
		Expires:     found.Expires,
	}
	if found.Account != nil {
		grant.Account = found.Account
		grant.Rules = nil // the source has reported its rules without effect, so the broker need not
	}
	if found.Guest != nil {
		grant.Account = found.Guest
	}
	return grant
}

// refusalOf translates an error of the sources, other than sources.ErrUnknown, for the broker.
func refusalOf(err error) error {
	switch {
	case errors.Is(err, sources.ErrWrong):
		return &mqtt.Error{Code: mqtt.BadUserNameOrPassword}
	case errors.Is(err, users.ErrBusy):
		return broker.ErrBusy
	}
	return &mqtt.Error{Code: mqtt.ServerUnavailable}
}
