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
		l.Removed.Save()
		l.compareEntries()
	})
}

// formerEntries returns the names in the last permissions.toml that had rules, if there was any. It
// warns if the present one has none.
func (l *Logins) formerEntries(dataDir string) (names []string, found bool) {
	data, err := os.ReadFile(filepath.Join(dataDir, entriesFile))
	found = err == nil && json.Unmarshal(data, &names) == nil

	if found && !l.Local.Listing().HasPermissions() {
		l.warnOfPermissions("this node had permissions, but now everything is allowed",
			zap.String("hint", `put the file back, or write default = "allow" in it; `+
				"require-permissions keeps a node from starting without it"))
	}
	return names, found
}

// CheckPermissions warns if the node with this data directory has lost its permissions. It writes nothing.
func (l *Logins) CheckPermissions(dataDir string) { l.formerEntries(dataDir) }

func (l *Logins) warnOfPermissions(message string, fields ...zap.Field) {
	file := zap.String("file", filepath.Join(l.config.Dir, config.PermissionsFile))
	l.config.Log.Named("users").With(file).Warn(message, fields...)
}

// compareEntries warns of what permissions.toml has lost since the last call, and stores what it has.
func (l *Logins) compareEntries() {
	former, hadRules := l.formerEntries(l.node.DataDir)
	listing := l.Local.Listing()
	if !listing.HasPermissions() {
		return // the old list stays, so that each start warns again
	}

	names := slices.Sorted(listing.Entries())
	if hadRules && slices.Equal(names, former) {
		return
	}

	const mostNamed = 100
	freed := slices.DeleteFunc(former, func(name string) bool { return !l.isFreed(listing, name) })
	if len(freed) > 0 {
		l.warnOfPermissions("names have lost their entries in the permissions, and now have the rights of all others",
			zap.Int("count", len(freed)), zap.Strings("users", freed[:min(len(freed), mostNamed)]),
			zap.String("hint", "if that was not meant, put the entries back; to retire a device, ban it"))
	}

	data, _ := json.Marshal(names) // texts cannot fail
	file := files.File{Path: filepath.Join(l.node.DataDir, entriesFile), Data: data, Mode: 0o600}
	if err := l.node.Saves.Write(file); err != nil {
		l.warnOfPermissions("names of the entries cannot be saved; a deleted entry may go unnoticed", zap.Error(err))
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
