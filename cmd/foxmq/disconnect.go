package main

import (
	"net/http"
	"strconv"

	"github.com/spf13/cobra"
)

func newDisconnect() *cobra.Command {
	var session bool
	cmd := newAdminCommand(&cobra.Command{
		Use:   "disconnect CLIENT_ID",
		Short: "Close a client's connection, whichever node it is connected to",
		Long: `Close a client's connection, whichever node it is connected to. Its will is published, its session waits, and it may connect
again: foxmq ban keeps it out.

--admin-addr also reads FOXMQ_ADMIN_ADDR, and the token may be in FOXMQ_ADMIN_TOKEN.`,
		Args: arguments(1, 1),
	}, func(cmd *cobra.Command, node *adminClient, args []string) error {
		_, err := node.ask(cmd.Context(), http.MethodDelete, "/v1/clients/"+pathSegment(args[0])+"?session="+strconv.FormatBool(session), nil)
		return err
	})
	cmd.Flags().BoolVar(&session, "session", false, "end its session too, connected or not, with subscriptions and queue")
	return cmd
}
