// Package backend implements the interfaces of the admin API with the node, the broker, the history and the user stores. It turns API
// requests into commands for these parts, and the parts' errors into those of package admin.
package backend

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// Parts are the parts of a running node that the admin API works on. All fields must be set.
type Parts struct {
	ID              *identity.Identity
	Node            *node.Host
	Broker          *broker.Broker
	History         *history.Store
	HistorySettings history.Settings
	Users           *users.Store
	ClusterUsers    *replicated.Store
	Sources         *sources.Sources
	Log             *zap.Logger

	AllowAnonymous func() bool // reports whether clients may connect without a user name
	IgnoresNames   func() bool // reports that no users are configured, so that every client counts as anonymous
	CertifiesUsers bool        // clients may log in with a certificate instead of a password
}

// Configure sets the fields of cfg that this package implements.
func (p *Parts) Configure(cfg *admin.Config) {
	cfg.Bans, cfg.Clients, cfg.Queues, cfg.Quotas = bans{p}, clients{p}, workQueues{p}, quotas{p}
	cfg.Users, cfg.Files, cfg.May = clusterUsers{p.ClusterUsers}, p.Users.Files, p.may
	cfg.Level, cfg.Found, cfg.Changes = levels{p}, p.Node.Found, changes{p}
	cfg.History, cfg.Backup, cfg.Order = keptStream{p}, p.backup, p.orderAtShares
}

// orderAtShares implements admin.Order.
func (p *Parts) orderAtShares(ctx context.Context, cmd replica.Command) (replica.Outcome, error) {
	if p.Node.Node().Level() < level.Shares {
		return 0, fmt.Errorf("%w: this needs machine level %d; see `foxmq level`", admin.ErrLevel, level.Shares)
	}
	return p.order(ctx, cmd)
}

// order submits a command to the cluster's consensus, and returns its outcome once this node has applied it.
func (p *Parts) order(ctx context.Context, cmd replica.Command) (replica.Outcome, error) {
	outcomes, err := p.Broker.Order(ctx, fair.Key{}, cmd)
	if err != nil {
		return 0, err
	}
	return outcomes[0], nil
}

// levelError wraps an error in admin.ErrLevel if it says that the cluster's machine level is too low. Other errors pass unchanged.
func levelError(err error) error {
	if errors.Is(err, broker.ErrLevel) || errors.Is(err, node.ErrLevel) {
		return fmt.Errorf("%w: %w", admin.ErrLevel, err)
	}
	return err
}
