package admincmd

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/files"
)

// NewBridge returns the command foxmq bridge.
func NewBridge() *cobra.Command {
	return cmdline.NewGroup("bridge", "Connect the cluster to Kafka, webhooks, other brokers, Redis and SQL",
		newBridgeApply(), newBridgeConfig(), newBridgeList(), newBridgeSkip(), newBridgeRefused(),
		newBridgeSwitch("pause", "Pause a bridge; its messages wait until it resumes", (*apiclient.Client).PauseBridge),
		newBridgeSwitch("resume", "Let a paused bridge send and receive again", (*apiclient.Client).ResumeBridge),
	)
}

func newBridgeApply() *cobra.Command {
	var request admin.BridgeConfig
	cmd := cmdline.NewCommand("apply [FILE]", "Configure the cluster's bridges from a file")
	cmd.Long = "Configure the cluster's bridges from a file, on all nodes at once. FILE is " +
		config.DefaultDir + "/" + spec.File + " by default.\n\n" +
		"A new bridge sends the messages published from now on. A bridge whose name is unchanged continues where it was."
	remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		file := append(args, filepath.Join(config.DefaultDir, spec.File))[0]
		text, err := files.ReadText(file)
		if err != nil {
			return err
		}
		plans, err := spec.Parse(file, text) // parsed here too, so that errors name the file
		if err != nil {
			return err
		}
		if len(plans) == 0 && !request.Remove {
			return fmt.Errorf("%s has no [[bridge]]; add one, or remove all bridges with --remove", file)
		}

		request.TOML = string(text)
		applied, err := node.ApplyBridges(cmd.Context(), request)
		if err != nil {
			return err
		}

		say := func(what string, names []string) {
			for _, name := range names {
				fmt.Fprintln(cmd.OutOrStdout(), what, name)
			}
		}
		say("added", applied.Added)
		say("changed", applied.Changed)
		say("unchanged", applied.Unchanged)
		say("removed", applied.Removed)
		for _, warning := range applied.Warnings {
			output.Warn(cmd.ErrOrStderr(), warning)
		}
		return nil
	})

	cmd.Flags().BoolVar(&request.Remove, "remove", false,
		"remove the bridges that are not in the file, and drop their unsent messages")
	return cmd
}

func newBridgeConfig() *cobra.Command {
	cmd := cmdline.NewCommand("config", "Print the configuration of the cluster's bridges, in the format of "+spec.File)
	return remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, _ []string) error {
		answer, err := node.BridgeConfig(cmd.Context())
		if err != nil {
			return err
		}
		_, err = io.WriteString(cmd.OutOrStdout(), answer.TOML)
		return err
	})
}

func newBridgeSwitch(verb, short string, send func(*apiclient.Client, context.Context, string) error) *cobra.Command {
	return remote.Command(cmdline.NewCommand(verb+" NAME", short),
		func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
			return send(node, cmd.Context(), args[0])
		})
}

func newBridgeSkip() *cobra.Command {
	cmd := cmdline.NewCommand("skip NAME", "Skip a bridge's oldest unsent message, or several")
	to := cmd.Flags().Uint64("to", 0, "skip everything before this `index`")
	all := cmd.Flags().Bool("all", false, "skip all unsent messages")
	refused := cmd.Flags().Bool("refused", false,
		"delete the stored messages that the bridge could not deliver (see foxmq bridge refused)")
	return remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		name := args[0]
		indexed := cmd.Flags().Changed("to")

		var loss bridge.Loss
		var err error
		switch {
		case indexed && *all || *refused && (indexed || *all):
			return exit.Usagef("give only one of --to, --all and --refused")
		case *refused:
			return node.DeleteRefused(cmd.Context(), name, "")
		case indexed:
			loss, err = node.SkipBacklogTo(cmd.Context(), name, *to)
		default:
			loss, err = node.SkipBacklog(cmd.Context(), name, *all)
		}
		if err != nil {
			return err
		}

		fmt.Fprintf(cmd.OutOrStdout(), "skipped the indexes %d to %d\n", loss.First, loss.Last)
		return nil
	})
}

func newBridgeList() *cobra.Command {
	cmd := cmdline.NewCommand("list", "List the bridges with the node that runs each, and how far behind it is")
	asJSON := cmd.Flags().Bool("json", false, "show them as JSON")
	return remote.Command(output.WithAuthors(cmd), func(cmd *cobra.Command, node *apiclient.Client, _ []string) error {
		list, err := node.Bridges(cmd.Context())
		if err != nil {
			return err
		}
		if !*asJSON {
			return writeBridges(cmd, &list, remote.Hosts(cmd.Context(), node))
		}
		return output.WriteJSON(cmd.OutOrStdout(), list)
	})
}

func writeBridges(cmd *cobra.Command, list *bridge.Overview, hosts membership.Hosts) error {
	t := output.NewTable(cmd.OutOrStdout(),
		"NAME\tKIND\tSTATE\tNODE\tPLACE\tLAG\tAGE\tDISK\tSENT\tRECEIVED\tREFUSED"+output.AuthorCell(cmd, "CHANGED BY"))
	for _, b := range list.Bridges {
		owner, lag := "-", "-\t-"
		if b.Owner != nil {
			owner, lag = strconv.Itoa(*b.Owner), fmt.Sprintf("%d\t%.1fs", b.LagMessages, b.LagSeconds)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d\t%s\t%d/%d MiB\t%d\t%d\t%d%s\n",
			b.Name, b.Kind, b.State, owner, b.Place, lag, b.Bytes>>20, b.Limit>>20, b.Sent, b.Received, b.Refused,
			output.AuthorCell(cmd, output.Author(b.ChangedBy)))
	}
	for _, b := range list.Bridges {
		if b.Problem != "" {
			fmt.Fprintf(t, "%s: %s\n", b.Name, b.Problem)
		}
		if output.ShowsAuthors(cmd) && b.SteeredBy != nil && b.State == "paused" {
			fmt.Fprintf(t, "%s: paused by %s\n", b.Name, hosts.Node(*b.SteeredBy))
		}
		if b.LastRefusal != "" {
			fmt.Fprintf(t, "%s: last set aside: %s\n", b.Name, b.LastRefusal)
		}
		if b.Refusing {
			fmt.Fprintf(t, "%s: the backlog is at its limit, so publishers are refused\n", b.Name)
		}
		for _, warning := range b.Warnings {
			output.Warn(cmd.ErrOrStderr(), "bridge "+b.Name+": "+warning)
		}
		for _, u := range b.Unfit {
			fmt.Fprintf(t, "%s: %s cannot take it: %s\n", b.Name, hosts.Node(u.Node), u.Reason)
		}
		for _, l := range b.Skipped {
			fmt.Fprintf(t, "%s: skipped the indexes %d to %d (%s)\n", b.Name, l.First, l.Last, l.Cause)
		}
		if b.SessionLoss != "" {
			fmt.Fprintf(t, "%s: %s\n", b.Name, b.SessionLoss)
		}
		if l := b.Lost; l != nil {
			fmt.Fprintf(t, "%s: the remote system lost the indexes %d to %d, and they could not be sent again\n",
				b.Name, l.First, l.Last)
		}
	}
	for _, s := range list.Silent {
		fmt.Fprintf(t, "%s did not answer: %s\n", hosts.Node(s.Node), output.Printable(s.Reason))
	}
	return t.Flush()
}
