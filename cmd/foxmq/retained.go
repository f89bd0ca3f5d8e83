package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/admin/apiclient"
)

func newRetained() *cobra.Command {
	return newGroup("retained", "List and delete retained messages, also those below $foxmq/",
		newAdminCommand(newCommand("list FILTER", "List the topics that retain a message"), listRetained),
		newAdminCommand(newCommand("delete TOPIC", "Delete a retained message; subscribers get an empty one"),
			func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
				return node.DeleteRetained(cmd.Context(), args[0])
			}),
	)
}

func listRetained(cmd *cobra.Command, node *apiclient.Client, args []string) error {
	return node.RetainedTopics(cmd.Context(), args[0], func(topic string) {
		fmt.Fprintln(cmd.OutOrStdout(), printable(topic))
	})
}
