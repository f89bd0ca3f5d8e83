package usercmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
)

func newUserForgetMember() *cobra.Command {
	cmd := cmdline.NewCommand("forget-member NODE", "Drop the rules of removed users that came from a former member")
	cmd.Long = `Drop what a former member knew of the users of users.toml, for example because it was stolen. Logins
may gain rights if no other member knew a removed user. If the member was replaced, ask its replacement.`

	return remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		err := node.DropMarks(cmd.Context(), args[0])
		if err == nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "forgot what the former member %s knew of users\n", args[0])
		}
		return err
	})
}
