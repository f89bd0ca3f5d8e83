package admincmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
)

// NewRetained returns the command foxmq retained.
func NewRetained() *cobra.Command {
	list := cmdline.NewCommand("list FILTER", "List the topics that retain a message")
	list.Flags().Bool("unsafe-text", false,
		"list only messages with a control character or non-character in their topic or properties")

	return cmdline.NewGroup("retained", "List and delete retained messages, also those below $foxmq/",
		remote.Command(list, listRetained),
		newRetainedDelete(),
	)
}

func listRetained(cmd *cobra.Command, node *apiclient.Client, args []string) error {
	list := node.RetainedTopics
	if only, _ := cmd.Flags().GetBool("unsafe-text"); only {
		list = node.UnsafeRetainedTopics
	}
	return list(cmd.Context(), args[0], func(topic string) {
		fmt.Fprintln(cmd.OutOrStdout(), output.Printable(topic))
	})
}
