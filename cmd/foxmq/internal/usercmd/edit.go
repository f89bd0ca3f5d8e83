package usercmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/hint"
)

func usersFile(cmd *cobra.Command, path *string) *cobra.Command {
	cmd.Flags().StringVarP(path, "file", "f", "foxmq.d/users.toml", "`file` with the users")
	return cmd
}

func newUserList() *cobra.Command {
	var path string
	cmd := cmdline.NewCommand("list", "Print the names of the users, and with --cluster their permissions")
	asJSON := cmd.Flags().Bool("json", false, "print names and limits as JSON")
	removed := cmd.Flags().Bool("removed", false, "list the removed users whose rules still apply; needs --cluster")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		list, err := users.List(path)
		if err != nil {
			return err
		}
		if *asJSON {
			return output.WriteJSON(cmd.OutOrStdout(), list)
		}
		for _, user := range list {
			fmt.Fprintln(cmd.OutOrStdout(), user.Name)
		}
		return nil
	}
	return orCluster(usersFile(output.WithAuthors(cmd), &path), listClusterUsers(asJSON, removed), "file")
}

func newUserRemove() *cobra.Command {
	var path string
	cmd := cmdline.NewCommand("remove USERNAME", "Remove a user from users.toml, or from the whole cluster")
	cmd.Long = `Remove a user from users.toml, or with --cluster from the whole cluster. Nodes close the user's
connections within about a second. The rest of the file is not changed.

A certificate, a trusted network or a user source can still admit the name; only a ban or revocation
locks it out. The user's rules and limits still limit such logins, until it is added again or "foxmq
user forget" drops them. Its persistent sessions stay.

The user's timers still publish their messages. With --cluster the command warns of them, and
--cancel-timers cancels them, including those that the user's wills set. That also works for a user
that is already removed, from the cluster or from users.toml.`
	cancelTimers := cmd.Flags().Bool("cancel-timers", false, "also cancel the user's timers; needs --cluster")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return removeFromFile(cmd, path, args[0])
	}
	cmd.Annotations = map[string]string{advisesItself: "yes"}
	return orCluster(usersFile(cmd, &path), removeFromCluster(cancelTimers), "file")
}

func newUserPasswd() *cobra.Command {
	var path string
	var secrets secretFlags
	cmd := cmdline.NewCommand("passwd USERNAME [PASSWORD]",
		"Give a user of users.toml, or of the whole cluster, a new password")
	cmd.Long = `Give a user of users.toml, or with --cluster of the whole cluster, a new password. Without PASSWORD,
the command prompts for it or, if standard input is not a terminal, reads it from the first line.
Nodes close the connections that used the old password within about a second. The rest of the file
is not changed.`
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := secrets.check(cmd, args); err != nil {
			return err
		}
		return secrets.setPassword(cmd, args, users.CheckName, func(name, hash string) error {
			if err := users.SetHash(path, name, hash); err != nil {
				return hintOnSpelling(err, path)
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "wrote user %q to %s\n", name, path)
			return nil
		})
	}
	secrets.bind(cmd)
	return orCluster(usersFile(cmd, &path), secrets.onCluster(users.CheckName, changeClusterPassword), "file")
}

// hintOnSpelling adds a hint if err means that a user's record uses a TOML syntax that the command
// cannot edit.
func hintOnSpelling(err error, path string) error {
	return hint.On(err, users.ErrSpelling, "change it in %s by hand; foxmq user generate prints a record", path)
}
