package admincmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/describe"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/node"
)

const levelLong = `Show the cluster's machine level (the version of its replicated state), and which members must be
upgraded before it can rise.

The level rises when all members run the new program. After that, the old one can no longer be used.

A member that will never return blocks the new level. --without tells one node to ignore such
members for an hour. Once more than two thirds of the nodes have been told, the level rises without
those members; they can return later with the new program.`

// NewLevel returns the command foxmq level.
func NewLevel() *cobra.Command {
	cmd := cmdline.NewCommand("level", "Show the machine level of the cluster, and what keeps it from rising")
	cmd.Long = levelLong
	without := cmd.Flags().IntSlice("without", nil, "`members` not to wait for, by number, such as 2 or 2,5")
	return remote.WithNodes(cmd, func(cmd *cobra.Command, nodes remote.Nodes, _ []string) error {
		if cmd.Flags().Changed("without") && len(nodes) > 1 {
			return remote.ErrWhichNode(nodes)
		}
		asked, err := apiclient.FirstReady(cmd.Context(), nodes)
		if err != nil {
			return err
		}

		var s node.LevelStatus
		if cmd.Flags().Changed("without") {
			s, err = asked.RaiseLevelWithout(cmd.Context(), *without)
		} else {
			s, err = asked.Level(cmd.Context())
		}
		if err != nil {
			return err
		}

		fmt.Fprintln(cmd.OutOrStdout(), remote.Hosts(cmd.Context(), asked).Annotate(describe.Level(&s)))
		return nil
	})
}
