package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/bridge"
)

func newBridgeList() *cobra.Command {
	var asJSON bool
	cmd := newAdminCommand(&cobra.Command{
		Use:   "list",
		Short: "List the bridges with their owners and lags",
		Args:  arguments(0, 0),
	}, func(cmd *cobra.Command, node *adminClient, _ []string) error {
		var list bridge.Overview
		if err := askBridges(cmd, node, http.MethodGet, "", nil, &list); err != nil {
			return err
		}
		if !asJSON {
			return writeBridges(cmd.OutOrStdout(), &list)
		}
		out := json.NewEncoder(cmd.OutOrStdout())
		out.SetIndent("", "  ")
		return out.Encode(list)
	})
	cmd.Flags().BoolVar(&asJSON, "json", false, "show them as JSON")
	return cmd
}

func writeBridges(w io.Writer, list *bridge.Overview) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NAME\tKIND\tSTATE\tNODE\tPLACE\tLAG\tAGE\tDISK\tSENT\tRECEIVED\tREFUSED")
	for _, b := range list.Bridges {
		owner, lag := "-", "-\t-"
		if b.Owner != nil {
			owner, lag = strconv.Itoa(*b.Owner), fmt.Sprintf("%d\t%.1fs", b.LagMessages, b.LagSeconds)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d\t%s\t%d/%d MiB\t%d\t%d\t%d\n",
			b.Name, b.Kind, b.State, owner, b.Place, lag, b.Bytes>>20, b.Limit>>20, b.Sent, b.Received, b.Refused)
	}
	for _, b := range list.Bridges {
		if b.Problem != "" {
			fmt.Fprintf(t, "%s: %s\n", b.Name, b.Problem)
		}
		if b.LastRefusal != "" {
			fmt.Fprintf(t, "%s: last set aside: %s\n", b.Name, b.LastRefusal)
		}
		if b.Refusing {
			fmt.Fprintf(t, "%s: the backlog is at its limit, so publishers are refused\n", b.Name)
		}
		for _, u := range b.Unfit {
			fmt.Fprintf(t, "%s: node %d cannot take it: %s\n", b.Name, u.Node, u.Reason)
		}
		for _, l := range b.Skipped {
			fmt.Fprintf(t, "%s: skipped the indexes %d to %d (%s)\n", b.Name, l.First, l.Last, l.Cause)
		}
	}
	for _, s := range list.Silent {
		fmt.Fprintf(t, "node %d did not answer: %s\n", s.Node, printable(s.Reason))
	}
	return t.Flush()
}
