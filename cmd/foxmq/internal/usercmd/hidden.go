package usercmd

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/users"
)

// hiddenUsers collects the users of the cluster that a users.toml hides, for a command that adds
// many. It is safe for concurrent use.
type hiddenUsers struct {
	mu    sync.Mutex
	names []string
	nodes []int
}

// add takes note of a user, and returns its other warnings.
func (h *hiddenUsers) add(u *admin.User) (others []string) {
	if len(u.HiddenOn) == 0 {
		return u.Warnings
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.names = append(h.names, u.Name)
	for _, node := range u.HiddenOn {
		if !slices.Contains(h.nodes, node) {
			h.nodes = append(h.nodes, node)
		}
	}
	return slices.DeleteFunc(u.Warnings, func(text string) bool { return text == u.HiddenWarning() })
}

func (h *hiddenUsers) print(out io.Writer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.names) == 0 {
		return
	}

	slices.Sort(h.nodes)
	remote.Advice{
		Warning: fmt.Sprintf("users.toml on %s has %s too, so the passwords and rules there apply instead",
			inspect.Numbered("node", h.nodes), firstAndCount(h.names)),
		Remedy: "remove them from that file; foxmq user list --cluster names them",
	}.Print(out)
}

// firstAndCount names the first of some users, and counts the others.
func firstAndCount(names []string) string {
	who := fmt.Sprintf("user %q", names[0])
	if len(names) > 1 {
		who += fmt.Sprintf(" and %d more", len(names)-1)
	}
	return who
}

// warnOfTwoUsers warns if a users.toml hides the cluster's user of that name. If the file at path has
// the name, the command may have needed no node, so it asks only one that is named or reads that file.
func warnOfTwoUsers(cmd *cobra.Command, node *apiclient.Client, path, name string, inFile bool) {
	ask := func(ctx context.Context, node *apiclient.Client) {
		if u, err := node.User(ctx, name); err == nil && len(u.HiddenOn) > 0 {
			output.Warn(cmd.ErrOrStderr(), fmt.Sprintf("user %q of the cluster: %s", name, u.HiddenWarning()))
		}
	}

	switch {
	case name == "": // an anonymous client
	case !inFile || isNamed(node):
		ctx, cancel := context.WithTimeout(cmd.Context(), remote.LookTimeout)
		defer cancel()
		ask(ctx, node)
	default:
		remote.AskReaderOf(cmd.Context(), filepath.Dir(path), ask)
	}
}

// warnOfHiding warns if users that were added to a users.toml hide users of the cluster. It needs a
// running node to know.
func warnOfHiding(cmd *cobra.Command, path string, added ...users.Credential) {
	remote.AskReaderOf(cmd.Context(), filepath.Dir(path), func(ctx context.Context, node *apiclient.Client) {
		if names := namesInCluster(ctx, node, added); len(names) > 0 {
			output.Warn(cmd.ErrOrStderr(), fmt.Sprintf("the cluster has %s too; users.toml now hides its password "+
				"and rules, so remove one of the two", firstAndCount(names)))
		}
	})
}

// namesInCluster returns those of the users' names that the cluster has, or none if the node fails.
func namesInCluster(ctx context.Context, node *apiclient.Client, all []users.Credential) (names []string) {
	var stored []admin.User
	if len(all) != 1 {
		stored, _ = node.Users(ctx)
	} else if u, err := node.User(ctx, all[0].Name); err == nil {
		stored = append(stored, u)
	}

	known := map[string]bool{}
	for i := range stored {
		known[users.Normal(stored[i].Name)] = true
	}
	for _, user := range all {
		if known[users.Normal(user.Name)] {
			names = append(names, user.Name)
		}
	}
	return names
}
