// Package backend implements the interfaces of the admin API with the node, the broker, the history
// and the user stores. It turns API requests into commands for these parts, and the parts' errors
// into those of package admin.
package backend

import (
	"sync"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/login"
	"github.com/foxmq/foxmq/internal/node"
)

// Parts are the parts of a running node that the admin API works on. All exported fields must
// be set.
type Parts struct {
	ID              *identity.Identity
	Node            *node.Host
	Broker          *broker.Broker
	History         *history.Store
	HistorySettings history.Settings
	Logins          *login.Logins
	Log             *zap.Logger

	backingUp sync.Mutex // the history allows only one export at a time
}

// Configure sets the fields of cfg that this package implements.
func (p *Parts) Configure(cfg *admin.Config) {
	rules := func() *trust.Rules { return p.Node.Trust().Rules() }
	cfg.Users = clusterUsers{p.Logins.Cluster, p.Node, p.Logins.Sources, rules}
	cfg.Files = p.Logins.Local.Files
	cfg.DropMarks = p.Logins.Removed.Drop
	cfg.May = p.may
	cfg.CompleteTrustPlan = p.completeTrustPlan
	cfg.Bans = bans{p}
	cfg.Found = p.Node.Found
	cfg.Changes = changes{p}
	cfg.Backup = p.Backup
	cfg.MergesSpellings = p.mergesSpellings
}

// mergesSpellings is false for the users of sources, hooks and certificates, which the broker
// charges under the name that they log in with.
func (p *Parts) mergesSpellings(user string) bool {
	return !p.Logins.CertifiesUsers() && (p.Logins.Local.Knows(user) || p.Logins.Cluster.Knows(user))
}
