package admincmd

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
)

// NewHistory returns the command foxmq history.
func NewHistory() *cobra.Command {
	return cmdline.NewGroup("history", "Show which message history a node keeps, and erase messages",
		newHistoryShow(), newHistoryErase())
}

func newHistoryShow() *cobra.Command {
	cmd := cmdline.NewCommand("show", "Show the ranges of indexes in a node's history")
	return remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, _ []string) error {
		kept, err := node.History(cmd.Context())
		if err != nil {
			return err
		}

		fmt.Fprintf(cmd.OutOrStdout(), "keep-stream %s, %.1f MiB in use\n",
			cmp.Or(kept.Keep, "off"), float64(kept.Bytes)/(1<<20))
		for _, r := range kept.Ranges {
			fmt.Fprintf(cmd.OutOrStdout(), "indexes %d to %d\n", r.First, r.Last)
		}
		return nil
	})
}

func newHistoryErase() *cobra.Command {
	cmd := cmdline.NewCommand("erase POSITION", "Erase a message's payload from the history of all nodes")
	cmd.Long = `Erase a message's payload and properties from the disks of all nodes, including nodes that are down
now. This cannot be undone. POSITION is what foxmq sub --order prints for the message, such as 1234
or 1234.1.

With a quorum, each running node removes the payload within a minute, and logs when it is done.

Copies, such as a retained or queued one, are not erased. The command names them, and says how to
erase them. Backups, and data directories that were moved aside, keep their copies too.`
	return remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		if err := node.Erase(cmd.Context(), args[0]); err != nil {
			return err
		}

		left, err := node.Copies(cmd.Context(), args[0])
		if err != nil && !apiclient.IsNotFound(err) { // an older node cannot list them
			output.Warn(cmd.ErrOrStderr(), "the payload is erased, but copies may remain: "+err.Error())
		}
		for _, warning := range left.Warnings() {
			output.Warn(cmd.ErrOrStderr(), warning)
		}
		return nil
	})
}
