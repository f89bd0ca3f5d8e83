package usercmd

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/trustplan"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/files"
)

// trustRuling returns what trust.toml says about a user of the users.toml in dir, or nil. The rules
// in force on a node that the command names come before the file in dir. A node that is not named
// may belong to another cluster.
func trustRuling(
	cmd *cobra.Command, node *apiclient.Client, dir string, asked, translated users.Question,
) (*trustplan.Ruling, error) {
	if isNamed(node) {
		// This question has never needed a running node, so a failure is no error.
		if a, err := node.May(cmd.Context(), &asked); err == nil && a.Trust != nil {
			return a.Trust, nil
		}
	}

	file, err := trustfile.Read(filepath.Join(dir, config.TrustFile))
	if err != nil {
		return nil, files.UnlessMissing(err)
	}
	translated.User = users.Normal(translated.User)
	return trustplan.May(file.Rules, &translated), nil
}

// isNamed reports whether a flag or a variable has named the node.
func isNamed(node *apiclient.Client) bool {
	return !node.Local || os.Getenv(config.Variable("admin-addr")) != ""
}

// warnOfTrustFile says what the trust.toml in dir forbids the users that were added to the store.
func warnOfTrustFile(cmd *cobra.Command, dir string, store *users.Store, added []users.Credential) {
	file, err := trustfile.Read(filepath.Join(dir, config.TrustFile))
	if err != nil {
		return
	}

	var warnings userWarnings
	permissions, others := store.Permissions()
	grants := trustplan.NewGrants(file.Rules)
	for _, user := range added {
		name := users.Normal(user.Name)
		warnings.add(user.Name, grants.ForbiddenToNew(name, cmp.Or(permissions[name], others)))
	}
	warnings.print(cmd.ErrOrStderr())
}

// warnedUsers is for how many users a command that adds many prints the warnings.
const warnedUsers = 3

// userWarnings collects the warnings about many users. It is safe for concurrent use.
type userWarnings struct {
	mu    sync.Mutex
	lines []string // about the first warnedUsers
	users int
}

func (w *userWarnings) add(user string, warnings []string) {
	if len(warnings) == 0 {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.users++
	if w.users > warnedUsers {
		return
	}
	for _, warning := range warnings {
		w.lines = append(w.lines, fmt.Sprintf("user %q: %s", user, warning))
	}
}

func (w *userWarnings) print(out io.Writer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, line := range w.lines {
		output.Warn(out, line)
	}
	if more := w.users - warnedUsers; more > 0 {
		output.Warn(out, fmt.Sprintf("further users with warnings: %d; see foxmq trust try", more))
	}
}
