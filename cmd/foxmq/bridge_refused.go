package main

import (
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/bridge"
)

func newBridgeRefused() *cobra.Command {
	var topic string
	resend := newRefusedChange("resend", "Send refused messages again",
		func(cmd *cobra.Command, node *adminClient, path, id string) error {
			if id == "" && topic != "" {
				return usagef("--topic is for one message: give its ID")
			}
			var done bridge.Resent
			err := node.call(cmd.Context(), http.MethodPost,
				path+"/resend"+id+"?topic="+url.QueryEscape(topic), nil, &done)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "sent again: %d\n", done.Sent)
			if done.Kept > 0 {
				return fmt.Errorf("still set aside: %d; first failure: %s", done.Kept, done.Reason)
			}
			return nil
		})
	resend.Flags().StringVar(&topic, "topic", "",
		"`topic` to publish a refused inbound message on, instead of the one from the bridge's rules")
	return newGroup("refused",
		"List, resend or delete the messages that bridges have set aside because they were refused",
		newRefusedList(), resend,
		newRefusedChange("delete", "Delete refused messages",
			func(cmd *cobra.Command, node *adminClient, path, id string) error {
				return node.call(cmd.Context(), http.MethodDelete, path+"/refused"+id, nil, nil)
			}))
}

// newRefusedChange returns a command that acts on one or all of the refused messages that a bridge
// has set aside. The function run gets the bridge's path in the API, and the message's id as an
// escaped path segment with a leading slash. With --all, id is empty.
func newRefusedChange(
	verb, short string, run func(cmd *cobra.Command, node *adminClient, path, id string) error,
) *cobra.Command {
	cmd := newCommand(verb+" NAME [ID]", short)
	all := cmd.Flags().Bool("all", false, "all messages that the bridge has set aside")
	return newAdminCommand(cmd, func(cmd *cobra.Command, node *adminClient, args []string) error {
		if *all != (len(args) == 1) || args[len(args)-1] == "" {
			return usagef("give the bridge's name, and either an ID or --all")
		}
		if *all {
			return run(cmd, node, "/v1/bridges/"+pathSegment(args[0]), "")
		}
		return run(cmd, node, "/v1/bridges/"+pathSegment(args[0]), "/"+pathSegment(args[1]))
	})
}

func newRefusedList() *cobra.Command {
	cmd := newCommand("list [NAME]", "List the refused messages of all bridges, or of one bridge, even a removed one")
	asJSON := cmd.Flags().Bool("json", false, "show them as JSON")
	return newAdminCommand(cmd, func(cmd *cobra.Command, node *adminClient, args []string) error {
		all := []bridge.Refusal{}
		for query, more := (url.Values{"name": args, "limit": {"1000"}}), true; more; {
			var page bridge.Refusals
			err := node.call(cmd.Context(), http.MethodGet, "/v1/bridges/refused?"+query.Encode(), nil, &page)
			if err != nil {
				return err
			}
			all = append(all, page.Data...)
			query["cursor"] = []string{page.Cursor}
			more = page.Cursor != ""
		}
		if *asJSON {
			return writeIndented(cmd.OutOrStdout(), all)
		}
		t := newTable(cmd.OutOrStdout(), "BRIDGE\tID\tTIME\tTOPIC\tREASON")
		for _, r := range all {
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n",
				printable(r.Bridge), printable(r.ID), r.Time.Format(time.RFC3339), printable(r.Topic), r.Reason)
		}
		return t.Flush()
	})
}
