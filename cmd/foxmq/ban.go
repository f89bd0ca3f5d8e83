package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/replica"
)

const banLong = `Ban clients from the whole cluster. One node takes the command; then all nodes close the banned connections and refuse
new ones, also after a restart.

KIND is client (VALUE is a client id), user (a user name) or address (an address such as 192.0.2.7, or a prefix such as
192.0.2.0/24). --admin-addr also reads FOXMQ_ADMIN_ADDR, and the token may be in FOXMQ_ADMIN_TOKEN.`

func newBan() *cobra.Command {
	group := newGroup("ban", "Ban clients from the cluster", newBanAdd(), newBanList(), newBanRemove())
	group.Long = banLong
	return group
}

// banTimeout is longer than a node takes to say that it could not have a ban ordered.
const banTimeout = 10 * time.Second

// asking is the body of a command that sends a request to a node's admin listener.
type asking func(cmd *cobra.Command, node *adminClient, args []string) error

// newAdminCommand completes a command that does such work.
func newAdminCommand(cmd *cobra.Command, run asking) *cobra.Command {
	flags := newTokenFlags(cmd)
	addr := cmd.Flags().String("admin-addr", admin.DefaultAddr, "`host:port` of a node's admin listener")
	timeout := cmd.Flags().Duration("timeout", banTimeout, "how long to wait for the answer")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		access, err := flags.access(cmd)
		if err != nil {
			return err
		}
		node := access.client(*addr)
		if !cmd.Flags().Changed("admin-addr") {
			node = access.localClient(config.DefaultDir)
		}
		node.timeout = *timeout
		return run(cmd, node, args)
	}
	return cmd
}

func newBanAdd() *cobra.Command {
	var o struct {
		For time.Duration `flag:"for" from:"0" to:"4294967295s" help:"how long the ban lasts, such as 90s, 1h30m or 7d; 0: until removed"`
	}
	var reason string
	cmd := newAdminCommand(&cobra.Command{
		Use:   "add KIND VALUE",
		Short: "Ban a client, a user or an address",
		Long:  banLong + "\n\nAn existing ban of the same VALUE is replaced.",
		Args:  arguments(2, 2),
	}, func(cmd *cobra.Command, node *adminClient, args []string) error {
		if replica.ParseBanKind(args[0]) == 0 {
			return usagef("KIND %q: want client, user or address", args[0])
		}
		if o.For%time.Second != 0 {
			return usagef("--for %v: want whole seconds", o.For)
		}
		request := admin.BanRequest{Kind: args[0], Value: args[1], Seconds: uint32(o.For / time.Second), Reason: reason}
		answer, err := node.ask(cmd.Context(), http.MethodPost, "/v1/bans", request)
		if err != nil {
			return err
		}
		var ban admin.Ban
		if err := json.Unmarshal(answer, &ban); err != nil {
			return fmt.Errorf("read the answer: %w", err)
		}
		fmt.Fprintf(cmd.OutOrStdout(), "banned %s %s, until %s\n", ban.Kind, printable(ban.Value), end(&ban, "lifted"))
		return nil
	})
	config.Bind(cmd.Flags(), &o)
	cmd.Flags().SortFlags = true
	cmd.Flags().StringVar(&reason, "reason", "", "`text` to show in the list of bans")
	return cmd
}

func newBanRemove() *cobra.Command {
	return newAdminCommand(&cobra.Command{
		Use:   "remove KIND VALUE",
		Short: "Remove a ban",
		Long:  banLong,
		Args:  arguments(2, 2),
	}, func(cmd *cobra.Command, node *adminClient, args []string) error {
		if replica.ParseBanKind(args[0]) == 0 {
			return usagef("KIND %q: want client, user or address", args[0])
		}
		_, err := node.ask(cmd.Context(), http.MethodDelete, "/v1/bans/"+args[0]+"/"+pathSegment(args[1]), nil)
		return err
	})
}

// pathSegment escapes what is to be one segment of a path. A dot is escaped too, since . and .. mean something there.
func pathSegment(s string) string { return strings.ReplaceAll(url.PathEscape(s), ".", "%2E") }

func newBanList() *cobra.Command {
	var asJSON bool
	cmd := newAdminCommand(&cobra.Command{
		Use:   "list",
		Short: "List the active bans",
		Args:  arguments(0, 0),
	}, func(cmd *cobra.Command, node *adminClient, _ []string) error {
		answer, err := node.ask(cmd.Context(), http.MethodGet, "/v1/bans", nil)
		if err != nil {
			return err
		}
		if asJSON {
			_, err := cmd.OutOrStdout().Write(answer)
			return err
		}
		var list admin.BanList
		if err := json.Unmarshal(answer, &list); err != nil {
			return fmt.Errorf("read the answer: %w", err)
		}
		return writeBans(cmd.OutOrStdout(), list.Bans)
	})
	cmd.Flags().BoolVar(&asJSON, "json", false, "show them as JSON")
	return cmd
}

func writeBans(w io.Writer, all []admin.Ban) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "KIND\tVALUE\tUNTIL\tNODE\tREASON")
	for i := range all {
		b := &all[i]
		fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%s\n", b.Kind, printable(b.Value), end(b, "forever"), b.Node, printable(b.Reason))
	}
	return t.Flush()
}

// end tells when a ban is over, or says never.
func end(b *admin.Ban, never string) string {
	if b.Until.IsZero() {
		return never
	}
	return b.Until.Format(time.RFC3339)
}

// printable returns a text as it is, or quoted if it would upset a terminal.
func printable(s string) string {
	if quoted := strconv.Quote(s); quoted[1:len(quoted)-1] != s {
		return quoted
	}
	return s
}
