package main

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/history"
)

func newHistory() *cobra.Command {
	return newGroup("history", "Show which message history a node keeps, and erase messages",
		newHistoryShow(), newHistoryErase())
}

func newHistoryShow() *cobra.Command {
	cmd := newCommand("show", "Show the ranges of indexes in a node's history")
	return newAdminCommand(cmd, func(cmd *cobra.Command, node *apiclient.Client, _ []string) error {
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
	cmd := newCommand("erase PLACE", "Erase a message's payload from the history of all nodes")
	cmd.Long = `Erase a message's payload and properties from the disks of all nodes, including nodes that are down
now. This cannot be undone. PLACE is the message's position as foxmq sub --order prints it, such as
1234 or 1234.1.

If the cluster has a quorum, each running node removes the payload from its data directory within a
minute, and logs when it is done.

Copies are not erased: a retained or queued one, the certificate of a Sparkplug birth, or one that a
bridge has set aside. The command names those that remain, and how to erase them. Backups, and data
directories that were moved aside, keep their copies too. Receipts of other messages stay valid.`
	return newAdminCommand(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		if err := node.Erase(cmd.Context(), args[0]); err != nil {
			return err
		}

		left, err := node.Copies(cmd.Context(), args[0])
		if err != nil && !apiclient.IsNotFound(err) { // an older node cannot list them
			warn(cmd.ErrOrStderr(), "the payload is erased, but copies may remain: "+err.Error())
		}
		for _, warning := range left.Warnings() {
			warn(cmd.ErrOrStderr(), warning)
		}
		return nil
	})
}

// parseFrom converts the value of --from to the value of the MQTT user property foxmq-from. A time
// without a zone is local time.
func parseFrom(text string, now time.Time) (string, error) {
	if _, ok := history.ParseMessageID(text); ok {
		return text, nil
	}
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if at, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), now.Location()); err == nil {
			return at.UTC().Format(time.RFC3339Nano), nil
		}
	}
	ago, err := config.ParseTime(strings.TrimPrefix(text, "-"), 0, 36500*24*time.Hour)
	if err == nil && strings.ContainsAny(text, "smhd") {
		return now.Add(-ago).UTC().Format(time.RFC3339Nano), nil
	}
	return "", usagef(
		"--from: want an index such as 1234, a time such as 2026-01-02T15:04:05Z, a time ago such as 15m, or 0 for the oldest",
	)
}
