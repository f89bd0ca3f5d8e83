package login

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Deleting a rule cannot always narrow rights, since deleting a denial is meant to widen them. So a
// node warns when a deletion may have given rights by accident, also if it was stopped at the time.

// entriesFile is in the data directory. It lists the names in the last permissions.toml that had rules.
const entriesFile = "permission-entries.json"

// RunFiles reloads users.toml and permissions.toml until ctx ends, and calls changed after each change.
func (l *Logins) RunFiles(ctx context.Context, changed func()) error {
	return l.Local.Run(ctx, func() {
		changed()
		l.compareEntries()
	})
}

// compareEntries warns of what permissions.toml has lost since the last call, and stores what it has.
func (l *Logins) compareEntries() {
	log := l.config.Log.Named("users")
	permissions := zap.String("file", filepath.Join(l.config.Dir, config.PermissionsFile))
	path := filepath.Join(l.node.DataDir, entriesFile)
	listing := l.Local.Listing()

	var former []string
	data, err := os.ReadFile(path)
	hadRules := err == nil && json.Unmarshal(data, &former) == nil

	// The old list stays, so that each start warns again.
	if !listing.HasPermissions() {
		if hadRules {
			log.Warn("this node had permissions, but now everything is allowed", permissions,
				zap.String("hint", `put the file back, or write default = "allow" in it; `+
					"require-permissions keeps a node from starting without it"))
		}
		return
	}

	names := slices.Sorted(listing.Entries())
	if hadRules && slices.Equal(names, former) {
		return
	}

	const mostNamed = 100
	freed := slices.DeleteFunc(former, func(name string) bool { return !l.isFreed(listing, name) })
	if len(freed) > 0 {
		log.Warn("names have lost their entries in the permissions, and now have the rights of all others",
			permissions, zap.Int("count", len(freed)), zap.Strings("users", freed[:min(len(freed), mostNamed)]),
			zap.String("hint", `to retire a device, revoke its certificate, ban it, or set unlisted-names = "refuse"`))
	}

	data, _ = json.Marshal(names) // texts cannot fail
	if err := l.node.Saves.Write(files.File{Path: path, Data: data, Mode: 0o600}); err != nil {
		log.Warn("names in the permissions cannot be saved; a deleted entry may go unnoticed", zap.Error(err))
	}
}

// isFreed reports whether a name that had an entry can now log in with the rules of the names without one.
func (l *Logins) isFreed(listing users.Listing, name string) bool {
	switch {
	case listing.Entry(name) != nil || listing.Others().AllowsNothing():
		return false
	case listing.Has(name) || name == users.Everyone:
		return true
	case name == "":
		return l.AllowsAnonymous() || l.Local.Trusts()
	}

	hasOtherRules := l.Cluster.Knows(name) || len(l.Removed.Ceilings(name)) > 0
	return !hasOtherRules && !l.config.RefusesUnlisted && (l.CertifiesUsers() || l.Local.Trusts())
}
