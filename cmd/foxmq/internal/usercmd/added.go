package usercmd

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/users"
)

// permissionsBeside returns the path of the permissions.toml that belongs to a users.toml.
func permissionsBeside(path string) string {
	return filepath.Join(filepath.Dir(path), config.PermissionsFile)
}

// openFiles reads a users.toml and its permissions.toml.
func openFiles(path string) (*users.Store, error) {
	return users.Open(users.Config{UsersFile: path, PermissionsFile: permissionsBeside(path)})
}

// warnOfRights says what the files beside a users.toml forbid the users that were added to it. A
// file that cannot be read is left to foxmq check, since the users are stored.
func warnOfRights(cmd *cobra.Command, path string, added ...users.Credential) {
	store, err := openFiles(path)
	if err != nil {
		return
	}

	var denied []string
	permissions, others := store.Permissions()
	for _, user := range added {
		if cmp.Or(permissions[users.Normal(user.Name)], others).AllowsNothing() {
			denied = append(denied, user.Name)
		}
	}
	warnOfNoRights(cmd.ErrOrStderr(), denied,
		"allow topics in "+permissionsBeside(path)+"; no other ACL applies to the users of "+config.UsersFile)

	warnOfTrustFile(cmd, filepath.Dir(path), store, added)
}

// warnOfNoRights warns of new users that may do nothing, if there are any. Their clients may never
// notice: with --denied-publish=drop, an MQTT 3 client's messages are acknowledged.
func warnOfNoRights(out io.Writer, names []string, remedy string) {
	if len(names) == 0 {
		return
	}

	output.Warn(out, firstAndCount(names)+" may neither publish nor subscribe; such messages are refused or dropped")
	fmt.Fprintln(out, "foxmq: hint:", remedy)
}
