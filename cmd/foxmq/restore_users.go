package main

import (
	"fmt"
	"io"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// A backup lacks the rules of the users that were removed from users.toml. The members do not sign
// these rules, so the node that writes the backup could drop or change them unnoticed.

// checkRemovedUsers refuses a restore after which such a user could log in without its rules.
func checkRemovedUsers(o *foxmq.Options, dataDir string, b *backup.File) error {
	// Earlier releases keep no such file, and neither does a node that restricts no user.
	path := filepath.Join(dataDir, users.RosterFile)
	mayBeLost := b.Level >= level.Ceilings && !files.Exists(path) && !store.HasData(dataDir)
	if !mayBeLost || !admitsByName(o) {
		return nil
	}

	return hint.With(fmt.Errorf("%s is missing, so users that were removed from users.toml may gain rights", path),
		"put your copy there, or that of a node that you trust; without one, add --allow-old-rights, "+
			"and run foxmq ban add user NAME for each removed user, if any, before clients connect")
}

// admitsByName reports whether the configuration may let a user in without a password. Without
// users.toml, or before the sources' secrets are back, it reports false, so that scripts keep working.
func admitsByName(o *foxmq.Options) bool {
	file := filepath.Join(o.Dir, config.UsersFile)
	if !files.Exists(file) {
		return false
	}

	accounts, err := users.Open(users.Config{UsersFile: file})
	if err != nil || accounts.Trusts() || o.TLSUsernameFromCert {
		return true
	}

	others, err := sources.Load(o.SourcesFile, zap.NewNop())
	if err != nil {
		return false
	}
	defer others.Close()

	return others.TakeUnproven("") // no password file lists the empty name
}

// warnOfRemovedUsers covers what checkRemovedUsers cannot see: the flags of foxmq run, a
// configuration that is put back later, and a node that has started since it lost its data.
func warnOfRemovedUsers(out io.Writer, dataDir string) {
	path := filepath.Join(dataDir, users.RosterFile)
	var roster users.Roster
	if roster.Read(path) == nil && roster.HasRemoved() {
		return
	}

	warn(out, "this node knows of no user that was removed from users.toml; if one can log in without a password, "+
		"put back "+path+" before the start, or ban the user before clients connect")
}
