package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/sources"
)

// checkAccess returns what is wrong with the node's identity or users, and logs a warning if no client can log in of whom the files
// know.
func checkAccess(o *foxmq.Options, log *zap.Logger) error {
	id, err := whoIs(o, true) // what is wrong there comes first
	if err != nil {
		return err
	}
	if certified := o.TLSUsernameFromCert && (o.MQTTS || o.QUIC); o.AllowAnonymousLogin || certified {
		return nil
	}
	path := filepath.Join(o.Dir, config.UsersFile)
	store, err := users.Open(users.Config{UsersFile: path})
	if err != nil || store.Users() > 0 || store.AllowAnonymous() {
		return err
	}
	others, err := sources.Load(o.SourcesFile, zap.NewNop())
	if err != nil || others.Len() > 0 {
		others.Close()
		return err
	}
	if _, err := os.Stat(path); id.Alone && errors.Is(err, fs.ErrNotExist) {
		log.Warn("nobody can connect yet: add a user, or restart with --allow-anonymous-login",
			zap.String("add_user", "foxmq user add -O "+path+" NAME"), zap.String("or_set", "FOXMQ_ALLOW_ANONYMOUS_LOGIN=true"))
		return nil
	}
	log.Warn("only users of the whole cluster can connect: users.toml has none, and anonymous login is off",
		zap.String("hint", "foxmq user add --cluster adds one; --allow-anonymous-login lets everyone in"))
	return nil
}

// whoIs finds out who the node with these options is. With lookOnly it makes no files.
func whoIs(o *foxmq.Options, lookOnly bool) (*identity.Identity, error) {
	return identity.Load(&identity.Config{
		Dir: o.Dir, DataDir: o.DataDir, SecretKeyFile: o.SecretKeyFile, SecretKey: o.SecretKey, LookOnly: lookOnly,
	})
}
