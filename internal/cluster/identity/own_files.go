package identity

import (
	"path/filepath"
	"slices"
)

// dataNames matches what a node writes into its data directory. The names matter only if the
// operator keeps other files there too. Packages that this one cannot import write some of them, so a
// test compares the list with docs/internals/disk.md.
var dataNames = []string{
	"LOCK", "VERSION", "identity.toml", "log", "state.db", "history", "CERTIFICATES", "EPOCH", "UNSYNCED",
	"user-rules.json", "user-rules.json.partial", "permission-entries.json", "former-rules.json", "revoked.txt",
	"BACKUP-INDEX", "OLD-TRUST", "admin-token", "admin-addr", "admin-fallback", "LOSSES", "CLOCK", "CLOCK-FLOOR",
	"BOUNDED", "PLACE", "UNUSED", "alone", "follower", "fetch", "INSTALL", "aside-*",
	"restoring", "restored", "replaced", "CAUGHT-UP",
}

// keyDirNames matches what only nodes write beside their keys. It lacks key_N.pem and key_N.crt, which
// may be the operator's.
var keyDirNames = []string{"history_*.toml", "revoked_*.txt", "authority_[0-9]*.pem", "authority_[0-9]*.crt"}

// isDataName reports whether a node may have made the entry of a data directory.
func isDataName(name string) bool {
	return slices.ContainsFunc(dataNames, func(pattern string) bool {
		matches, _ := filepath.Match(pattern, name) // the patterns are valid
		return matches
	})
}
