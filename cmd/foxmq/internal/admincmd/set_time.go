package admincmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
)

const setTimeLong = `Set the cluster's time to the members' system clocks. Use it when foxmq status says that the
cluster's time is ahead, after you have corrected those clocks. A step forward needs no command.

Nothing expires, clients stay connected, and claim tokens keep rising. Earlier messages keep their
times, so the next ones have lower times but higher indexes.

Afterwards, restart programs that use the Python or JavaScript package of 0.6.0 or earlier: they
would drop the messages that waited for them at each reconnect. Your own programs must not skip
messages by their time alone.`

// NewSetTime returns the command foxmq set-time.
func NewSetTime() *cobra.Command {
	cmd := cmdline.NewCommand("set-time", "Set the cluster's time back to the members' system clocks")
	cmd.Long = setTimeLong
	return remote.WithNodes(cmd, func(cmd *cobra.Command, nodes remote.Nodes, _ []string) error {
		asked, err := apiclient.FirstReady(cmd.Context(), nodes)
		if err != nil {
			return err
		}
		set, err := asked.SetTime(cmd.Context())
		if err != nil {
			return err
		}

		moved := time.Duration(set.Moved * float64(time.Second)).Round(time.Second)
		change := "unchanged, since no quorum's clocks agree on an earlier time"
		switch {
		case moved < 0:
			change = fmt.Sprintf("set back by %v", -moved)
		case moved > 0:
			change = fmt.Sprintf("set forward by %v", moved)
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s: the cluster's time is %s\n", change, set.Time.Format(time.RFC3339))
		if moved < 0 {
			output.Warn(cmd.ErrOrStderr(), "restart programs that skip messages by their time, "+
				"such as those with the Python or JavaScript package of 0.6.0")
		}
		return nil
	})
}
