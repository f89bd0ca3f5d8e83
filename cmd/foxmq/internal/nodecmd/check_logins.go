package nodecmd

import (
	"context"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/nodeconfig"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/sources"
)

// admitted says whom a configuration lets in.
type admitted int

const (
	admitsSomebody     admitted = iota
	admitsStoredUsers           // the cluster's; only the running node knows whether there are any
	admitsClusterUsers          // and this node has none of them
	admitsNobody
)

// checkAccess returns who can log in, or the errors in the node's identity and users.
func checkAccess(o *foxmq.Options) (admitted, error) {
	id, err := nodeconfig.LoadIdentity(o, true) // errors in the identity are reported first
	if err != nil {
		return admitsSomebody, err
	}
	if o.AllowAnonymousLogin || o.CertifiesUsers() {
		return admitsSomebody, nil
	}

	store, err := users.Open(users.Config{UsersFile: filepath.Join(o.Dir, config.UsersFile)})
	if err != nil || store.Users() > 0 || store.AllowAnonymous() || store.Trusts() {
		return admitsSomebody, err
	}
	others, err := sources.Load(o.SourcesFile, zap.NewNop())
	if err != nil || others.Len() > 0 {
		others.Close()
		return admitsSomebody, err
	}

	if hasNoData := id.Alone && id.Key == nil; hasNoData {
		return admitsNobody, nil
	}
	if data, _ := os.ReadDir(id.DataDir); len(data) > 0 {
		return admitsStoredUsers, nil
	}
	return admitsClusterUsers, nil
}

// warn logs how to let clients into the node with that configuration directory, if that is needed.
func (a admitted) warn(dir string, log *zap.Logger) {
	switch a {
	case admitsSomebody, admitsStoredUsers:
	case admitsNobody:
		log.Warn("nobody can connect yet: add a user, or restart with --allow-anonymous-login",
			zap.String("add_user", "foxmq user add -O "+filepath.Join(dir, config.UsersFile)+" NAME"),
			zap.String("or_set", "FOXMQ_ALLOW_ANONYMOUS_LOGIN=true"))
	case admitsClusterUsers:
		log.Warn("only users of the whole cluster can connect: users.toml has none, and anonymous login is off",
			zap.String("hint", "foxmq user add --cluster adds one"))
	}
}

// warnWithoutClusterUsers warns if a node that admits only the cluster's users has none. The node
// knows them once it is ready.
func warnWithoutClusterUsers(ctx context.Context, server *foxmq.Server, dir string, log *zap.Logger) {
	stats, err := server.Stats(ctx)
	switch {
	case err != nil, stats.HasUsers:
	case len(stats.Members) == 1 && !stats.Follower:
		admitsNobody.warn(dir, log)
	default:
		admitsClusterUsers.warn(dir, log)
	}
}
