package usercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/files"
)

func newUserImport() *cobra.Command {
	cmd := cmdline.NewCommand("import FILE", "Add the users of a password file to the whole cluster")
	cmd.Long = `Add the users of a password file to the whole cluster. Each line is NAME:HASH, as in Mosquitto's
password_file. Users that already exist in the cluster are not changed, so an import can be
repeated. It names the removed users that it brings back.

The users have the rules of the special user *. With --copy-acl, those whom the node's Mosquitto
source knows get a copy of their rights there instead.`
	copyACL := cmd.Flags().Bool("copy-acl", false, "give each user its rights from the node's Mosquitto source")
	cmd.RunE = func(*cobra.Command, []string) error {
		return exit.Usagef("import adds users to the whole cluster: confirm that with --cluster")
	}
	return orCluster(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		return importUsers(cmd, node, args[0], *copyACL)
	})
}

func importUsers(cmd *cobra.Command, node *apiclient.Client, path string, copyACL bool) error {
	file, weak, err := readPasswordFile(path)
	if err != nil {
		return err
	}

	known, err := node.Users(cmd.Context())
	if err != nil {
		return err
	}
	for i := range known {
		delete(file, known[i].Name)
	}

	var size int64
	for name, user := range file {
		size += int64(len(name) + len(user.Hash))
	}
	if err := node.CheckRoomForUsers(cmd.Context(), int64(len(file)), size); err != nil {
		return err
	}

	// A user of the cluster hides its ACL, so it must get its rules in the same step.
	add := node.AddUser
	if copyACL {
		if err := checkMosquittoSource(cmd.Context(), node); err != nil {
			return err
		}
		add = node.AddUserWithACL
	}

	revived, err := watchRevivals(cmd.Context(), node)
	if err != nil {
		return err
	}

	group, ctx := errgroup.WithContext(cmd.Context())
	group.SetLimit(apiclient.RequestsAtATime)
	var counts importCounts
	var warnings userWarnings
	var hidden hiddenUsers
	for _, user := range file {
		group.Go(func() error {
			added, err := add(ctx, user.Name, user.Hash)
			if err != nil {
				return fmt.Errorf("add user %q: %w", user.Name, err)
			}
			counts.add(&added)
			revived.add(&added)
			warnings.add(user.Name, hidden.add(&added))
			return nil
		})
	}
	err = group.Wait()

	counts.print(cmd.ErrOrStderr())
	revived.print(cmd.ErrOrStderr())
	hidden.print(cmd.ErrOrStderr())
	warnings.print(cmd.ErrOrStderr())
	if weak > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "foxmq: warning: %d hashes are weak; each is replaced when its user logs in\n",
			weak)
	}
	return err
}

func checkMosquittoSource(ctx context.Context, node *apiclient.Client) error {
	status, _, err := node.Status(ctx)
	if err != nil {
		return fmt.Errorf("ask %s for its sources of users: %w", node.Addr, err)
	}
	if !slices.ContainsFunc(status.Sources, func(s sources.Status) bool { return s.Type == "mosquitto" }) {
		return fmt.Errorf("%s has no source of the type mosquitto; add one, or leave out --copy-acl", node.Addr)
	}
	return nil
}

// importCounts counts the imported users by the rights that they got.
type importCounts struct{ withACL, superusers, withoutRules atomic.Int64 }

func (c *importCounts) add(u *admin.User) {
	switch {
	case u.Superuser:
		c.superusers.Add(1)
	case len(u.ACL) > 0:
		c.withACL.Add(1)
	default:
		c.withoutRules.Add(1)
	}
}

func (c *importCounts) print(out io.Writer) {
	const permit = "foxmq user permit --cluster"
	fmt.Fprintf(out, "added %d users to the cluster\n", c.withACL.Load()+c.superusers.Load()+c.withoutRules.Load())

	if n := c.withACL.Load(); n > 0 {
		fmt.Fprintf(out, "%d users got a copy of their ACL, which does not follow the file; %s changes it\n", n, permit)
	}
	if n := c.superusers.Load(); n > 0 {
		output.Warn(out, fmt.Sprintf("%d users stay superusers, since their source has no acl-file; limit each with %s",
			n, permit))
	}
	if n := c.withoutRules.Load(); n > 0 {
		output.Warn(out,
			fmt.Sprintf("%d users got no ACL, and have only the rules of '*', if any; give them rules with %s",
				n, permit))
	}
}

// readPasswordFile returns a file's users by their normal name, and how many hashes are weak. If a
// user has two lines, the last one counts, as in Mosquitto.
func readPasswordFile(path string) (file map[string]users.Credential, weak int, err error) {
	data, err := files.UsersLimit.Read(path)
	if err != nil {
		return nil, 0, err
	}
	file = map[string]users.Credential{}
	for i, line := range strings.Split(string(data), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, text, _ := strings.Cut(line, ":")
		h, err := passwords.Parse(text)
		if err := errors.Join(users.CheckNewName(name), err); err != nil {
			return nil, 0, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
		if h.Weakness() != "" {
			weak++
		}
		file[users.Normal(name)] = users.Credential{Name: name, Hash: text} // the ACL knows only this spelling
	}
	return file, weak, nil
}
