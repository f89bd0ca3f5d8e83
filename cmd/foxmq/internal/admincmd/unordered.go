package admincmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
)

const unorderedSetLong = `Replace the list of unordered topics in the whole cluster. Without a filter, all topics are
ordered again.

A message at QoS 0 on a listed topic goes straight to the connected subscribers, also without a
quorum. It has no position, and the history misses it. Retained messages, Sparkplug, and the topics
of queues and bridges stay ordered; foxmq status counts such fallbacks.

Put each filter in quotes, or the shell may take # for a comment.`

// NewUnordered returns the command foxmq unordered.
func NewUnordered() *cobra.Command {
	return cmdline.NewGroup("unordered", "Choose the topics whose messages at QoS 0 bypass the cluster's order",
		newUnorderedList(), newUnorderedSet())
}

func newUnorderedList() *cobra.Command {
	cmd := cmdline.NewCommand("list", "List the filters of the unordered topics")
	return remote.ListCommand(cmd, "show them as JSON", (*apiclient.Client).Unordered, writeUnordered)
}

func newUnorderedSet() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set [FILTER]...",
		Short: "Replace the list of unordered topics; without a filter, order all topics again",
		Long:  unorderedSetLong,
	}

	return remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, filters []string) error {
		// The node checks them too, but JSON would replace invalid UTF-8 on the way.
		if _, err := keyvalue.NewUnordered(filters...); err != nil {
			return exit.AsUsage(err)
		}

		list, err := node.SetUnordered(cmd.Context(), filters...)
		if err != nil {
			return err
		}

		for _, filter := range list.Removed {
			cmd.PrintErrf("Removed %q from the list.\n", filter)
		}
		if len(filters) == 0 {
			cmd.PrintErrln("No filter was given. If you meant #, put it in quotes: foxmq unordered set '#'")
		}
		return writeUnordered(cmd, &list)
	})
}

// writeUnordered prints one filter a line. All else goes to standard error.
func writeUnordered(cmd *cobra.Command, list *admin.UnorderedList) error {
	if len(list.Filters) == 0 {
		cmd.PrintErrln("The list is empty: all topics are ordered.")
	}
	for _, filter := range list.Filters {
		if _, err := fmt.Fprintln(cmd.OutOrStdout(), output.Printable(filter)); err != nil {
			return err
		}
	}

	const maxWarning = 1000
	for _, warning := range list.Warnings {
		output.Warn(cmd.ErrOrStderr(), bridge.Printable(warning, maxWarning))
	}
	return nil
}
