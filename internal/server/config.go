package server

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/login"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/backup/schedule"
	"github.com/foxmq/foxmq/internal/node/capacity"
	"github.com/foxmq/foxmq/internal/node/liveness"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/node/txpool"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// Config describes a node. Its values are valid, and have their defaults.
type Config struct {
	Log      *zap.Logger
	Settings Settings

	// The parts' own configurations, with only the operator's settings in them. Each instance
	// completes a copy. A setting that concerns one part belongs here.
	Identity  identity.Config
	Store     store.Config
	Node      node.Config
	Liveness  liveness.Config
	Trust     trustvote.Config
	Backups   schedule.Config
	History   history.Settings
	Listeners listener.Config
	Guard     iplimit.Config
	Logins    login.Config
	Broker    broker.Fixed // Settings has its limits

	// The settings that concern several parts, or this package. foxmq.Options explains them.
	Dir             string
	SourcesFile     string
	Limits          string
	MessageExpiry   string
	Topics          topic.Settings
	ClusterAddr     string
	ServerReference string
	SameAccess      bool
	MaxMemory       int
	SyncInterval    time.Duration
	AdminFallback   bool
	AdminToken      string
	AdminTokenFile  string

	WrapDisk func(*store.Store) node.Disk // wraps the store in a benchmark; nil otherwise
}

// Settings is the work that needs foxmq.Options as a whole, which this package cannot import: finding
// settings without effect, and keeping the limits that change while the node runs.
type Settings interface {
	admin.Settings

	// Check warns of settings and files that do not have the effect which they suggest.
	Check(Facts)
	// Start warns as Check does, takes over the directory, and lowers max-connections to what the
	// system allows. It is called once, before any of the methods below.
	Start(Facts)
	// Reloaded warns of files that the node does not read.
	Reloaded(*identity.Identity)

	// BrokerLimits returns the limits of the node's start, with which a broker is created.
	BrokerLimits() broker.Limits
	// Apply keeps the limits of a new instance up to date, with buffers that fit the memory.
	Apply(*broker.Broker, *txpool.Pool, memory.Limit)
	// SetMemory fits those buffers to another memory limit.
	SetMemory(memory.Limit)
	// Limits returns the present values of the limits whose use the status reports.
	Limits() status.Limits
}

// Facts are what a node finds out at its start, and its settings are judged by.
type Facts struct {
	Dir      string             // the configuration directory, which may be a temporary one
	Identity *identity.Identity // nil if Check cannot tell which node this is
	Asked    limit.Values       // the limits of the cluster that the node asks for
	Memory   memory.Limit
}

func (c *Config) facts(ctx context.Context, id *identity.Identity, asked *capacity.Limits) Facts {
	return Facts{Dir: c.Dir, Identity: id, Asked: asked.Wanted(), Memory: c.memoryLimit(platform.From(ctx))}
}

// identity returns the settings from which the node loads its key and its number.
func (c *Config) identity() *identity.Config {
	id := c.Identity
	id.Dir = c.Dir
	return &id
}
