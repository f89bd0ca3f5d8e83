package main

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/history"
)

func newHistory() *cobra.Command {
	return newGroup("history", "Show what a node keeps of the ordered stream, and erase messages", newHistoryShow(), newHistoryErase())
}

func newHistoryShow() *cobra.Command {
	return newAdminCommand(&cobra.Command{
		Use:   "show",
		Short: "Show the ranges of indexes that a node has",
		Args:  arguments(0, 0),
	}, func(cmd *cobra.Command, node *adminClient, _ []string) error {
		var kept admin.Kept
		if err := node.call(cmd.Context(), http.MethodGet, "/v1/stream", nil, &kept); err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "keep-stream %s, %.1f MiB in use\n", cmp.Or(kept.Keep, "off"), float64(kept.Bytes)/(1<<20))
		for _, r := range kept.Ranges {
			fmt.Fprintf(cmd.OutOrStdout(), "indexes %d to %d\n", r.First, r.Last)
		}
		return nil
	})
}

func newHistoryErase() *cobra.Command {
	return newAdminCommand(&cobra.Command{
		Use:   "erase PLACE",
		Short: "Erase a message's payload from the history of all nodes",
		Long: `Erase a message's payload and properties from the disks of all nodes, also of those that are down. This cannot be undone.
PLACE is what foxmq sub --order prints, such as 1234 or 1234.1.

Within a minute the payload is in no file of a running node's data directory, if the cluster has a quorum. Each node logs when it is done.

A copy that is retained or queued is not erased: clear or consume it, then erase again. Backups and directories that were set aside
keep their copies. Receipts of other messages stay valid.`,
		Args: arguments(1, 1),
	}, func(cmd *cobra.Command, node *adminClient, args []string) error {
		return node.call(cmd.Context(), http.MethodDelete, "/v1/stream/"+pathSegment(args[0]), nil, nil)
	})
}

// parseFrom turns the value of --from into that of the user property foxmq-from. A time without a zone is local.
func parseFrom(text string, now time.Time) (string, error) {
	if _, ok := history.ParseMessageID(text); ok {
		return text, nil
	}
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if at, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), now.Location()); err == nil {
			return at.UTC().Format(time.RFC3339Nano), nil
		}
	}
	if ago, err := config.ParseTime(strings.TrimPrefix(text, "-"), 0, 36500*24*time.Hour); err == nil && strings.ContainsAny(text, "smhd") {
		return now.Add(-ago).UTC().Format(time.RFC3339Nano), nil
	}
	return "", usagef("--from: want an index such as 1234, a time such as 2026-01-02T15:04:05Z, a time ago such as 15m, or 0 for the oldest")
}
