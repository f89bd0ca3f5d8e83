package admincmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/replica/command"
)

const banKinds = `KIND is client (VALUE is a client id), user (a user name) or address (an address such as 192.0.2.7,
or a prefix such as 192.0.2.0/24).`

const banAddLong = `Ban a client, a user or an address from the whole cluster. All nodes close the banned connections
and refuse new ones, also after a restart. An existing ban of the same VALUE is replaced.

` + banKinds

// NewBan returns the command foxmq ban.
func NewBan() *cobra.Command {
	return cmdline.NewGroup("ban", "Ban clients from the cluster", newBanAdd(), newBanList(), newBanRemove())
}

func newBanAdd() *cobra.Command {
	var o struct {
		For time.Duration `flag:"for" from:"0" to:"4294967295s" help:"how long the ban lasts, such as 90s, 1h30m or 7d; 0: until removed"`
	}
	var reason string
	cmd := cmdline.NewCommand("add KIND VALUE", "Ban a client, a user or an address")
	cmd.Long = banAddLong
	remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		if command.ParseBanKind(args[0]) == 0 {
			return exit.Usagef("KIND %q: want client, user or address", args[0])
		}
		if o.For%time.Second != 0 {
			return exit.Usagef("--for %v: want whole seconds", o.For)
		}

		request := admin.BanRequest{Kind: args[0], Value: args[1], Seconds: uint32(o.For / time.Second), Reason: reason}
		ban, err := node.AddBan(cmd.Context(), request)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "banned %s %s, until %s\n",
			ban.Kind, output.Printable(ban.Value), banEnd(&ban, "lifted"))
		if ban.Warning != "" {
			output.Warn(cmd.ErrOrStderr(), ban.Warning)
		}
		return nil
	})

	config.Bind(cmd.Flags(), &o)
	cmd.Flags().SortFlags = true
	cmd.Flags().StringVar(&reason, "reason", "", "`text` to show in the list of bans")
	return cmd
}

func newBanRemove() *cobra.Command {
	cmd := cmdline.NewCommand("remove KIND VALUE", "Remove a ban")
	cmd.Long = "Remove a ban from the whole cluster.\n\n" + banKinds
	return remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		if command.ParseBanKind(args[0]) == 0 {
			return exit.Usagef("KIND %q: want client, user or address", args[0])
		}
		return node.RemoveBan(cmd.Context(), args[0], args[1])
	})
}

func newBanList() *cobra.Command {
	cmd := cmdline.NewCommand("list", "List the active bans")
	return remote.ListCommand(cmd, "show them as JSON", (*apiclient.Client).Bans, writeBans)
}

func writeBans(cmd *cobra.Command, list *admin.BanList) error {
	t := output.NewTable(cmd.OutOrStdout(), "KIND\tVALUE\tUNTIL\tNODE\tREASON")
	for _, b := range list.Bans {
		fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%s\n",
			b.Kind, output.Printable(b.Value), banEnd(&b, "forever"), b.Node, output.Printable(b.Reason))
	}
	return t.Flush()
}

// banEnd returns the time at which a ban ends. For a permanent ban it returns the text in the
// argument never.
func banEnd(b *admin.Ban, never string) string {
	if b.Until.IsZero() {
		return never
	}
	return b.Until.Format(time.RFC3339)
}

// NewDisconnect returns the command foxmq disconnect.
func NewDisconnect() *cobra.Command {
	cmd := cmdline.NewCommand("disconnect CLIENT_ID", "Close a client's connection, whichever node it is connected to")
	cmd.Long = `Close a client's connection, whichever node it is connected to. Its will is published, its session
is kept, and it may connect again. To prevent that, use foxmq ban.`
	session := cmd.Flags().Bool("session", false,
		"also delete its session with its subscriptions and queued messages, even if it is not connected")
	return remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		return node.Disconnect(cmd.Context(), args[0], *session)
	})
}
