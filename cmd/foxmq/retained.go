package main

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"
)

func newRetained() *cobra.Command {
	return newGroup("retained", "List and delete retained messages, also those below $foxmq/",
		newAdminCommand(newCommand("list FILTER", "List the topics that retain a message"), listRetained),
		newAdminCommand(newCommand("delete TOPIC", "Delete a retained message; subscribers get an empty one"),
			func(cmd *cobra.Command, node *adminClient, args []string) error {
				return node.call(cmd.Context(), http.MethodDelete, "/v1/retained/"+pathSegment(args[0]), nil, nil)
			}),
	)
}

func listRetained(cmd *cobra.Command, node *adminClient, args []string) error {
	for query := (url.Values{"filter": args, "limit": {"1000"}, "payload_limit": {"0"}}); ; {
		var page struct {
			Data []struct{ Topic string }
			Meta struct{ Cursor string }
		}
		err := node.call(cmd.Context(), http.MethodGet, "/v1/retained?"+query.Encode(), nil, &page)
		for _, m := range page.Data {
			fmt.Fprintln(cmd.OutOrStdout(), printable(m.Topic))
		}
		query.Set("cursor", page.Meta.Cursor)
		if err != nil || page.Meta.Cursor == "" {
			return err
		}
	}
}
