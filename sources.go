package foxmq

import (
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/sources"
)

// askSources leaves the users of users.toml, and those whom no source knows, to users.toml.
func (i *instance) askSources(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
	if !i.clusterUsers.Knows(a.User) { // only users of the cluster may wait long, for their password check
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, i.options.ConnectTimeout)
		defer cancel()
	}
	g, err := i.sources.Authenticate(ctx, &sources.Login{
		ClientID: a.ID, User: a.User, Certified: a.Certified, Address: a.Address, Password: a.Password,
		Verify: i.users.Verify, Cluster: i.clusterUsers,
	}, i.users.Knows)
	switch {
	case errors.Is(err, sources.ErrUnknown):
		return nil, broker.ErrPass
	case errors.Is(err, sources.ErrWrong):
		return nil, &mqtt.Error{Code: mqtt.BadUserNameOrPassword}
	case errors.Is(err, users.ErrBusy):
		return nil, broker.ErrBusy
	case err != nil:
		return nil, &mqtt.Error{Code: mqtt.ServerUnavailable}
	case g.Login != nil:
		return &broker.Grant{Account: g.Login}, nil
	}
	grant := &broker.Grant{User: g.User, NameIsToken: g.NameIsToken, Rules: g.Rules, Open: !g.Closed, Expires: g.Expires}
	if g.Account != nil {
		grant.Account = g.Account
	}
	return grant, nil
}
