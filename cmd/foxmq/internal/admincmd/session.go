package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/config"
)

type sessionList = inspect.List[inspect.Session]

// sessionOrders has the API's parameters for each value of --sort.
var sessionOrders = map[string]listOrder{
	"backlog":   {"messages", "desc"},
	"bytes":     {"bytes", "desc"},
	"last-seen": {"last_seen", "asc"},
	"client":    {"clientid", "asc"},
}

// NewSession returns the command foxmq session.
func NewSession() *cobra.Command {
	cmd := cmdline.NewGroup("session", "List persistent sessions, and remove many at once",
		newSessionList(), newSessionRemove())
	cmd.Aliases = []string{"sessions"}
	return cmd
}

func newSessionList() *cobra.Command {
	cmd := cmdline.NewCommand("list", "List persistent sessions, the largest backlog first")
	readFilter := bindSessionFilter(cmd)
	sort := cmd.Flags().String("sort", "backlog", "the `order`: backlog, bytes, last-seen (the oldest first) or client")
	readPaging := bindPaging(cmd, "sessions")

	fetch := func(node *apiclient.Client, ctx context.Context) (apiclient.Raw[sessionList], error) {
		filter, err := readFilter()
		if err != nil {
			return nil, err
		}
		by, known := sessionOrders[*sort]
		if !known {
			return nil, exit.Usagef("--sort: want backlog, bytes, last-seen or client")
		}

		return node.Sessions(ctx, &inspect.SessionQuery{SessionFilter: filter, Sort: by.sort, Paging: readPaging(by)})
	}
	return remote.ListCommand(cmd, "show them as JSON", fetch, writeSessions)
}

func writeSessions(cmd *cobra.Command, list *sessionList) error {
	t := output.NewTable(cmd.OutOrStdout(), "CLIENT\tUSER\tBACKLOG\tSIZE\tSUBSCRIPTIONS\tLAST SEEN\tEXPIRES\tLOST")
	for _, s := range list.Data {
		seen, expires := "connected", "-"
		if !s.Connected {
			seen = formatTimeOr(s.LastSeen, "unknown")
			expires = formatTimeOr(s.ExpiresAt, "never")
		}
		backlog := strconv.Itoa(s.Messages)
		if s.HistoryFrom > 0 {
			backlog += "+history"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d\t%s\t%s\t%d\n",
			output.Printable(s.ClientID), output.Printable(cmp.Or(s.Username, "-")),
			backlog, output.Size(s.Bytes), s.Subscriptions, seen, expires, s.Lost)
	}

	defer warnOfNextPage(cmd, list)
	return t.Flush()
}

func formatTimeOr(t time.Time, zero string) string {
	if t.IsZero() {
		return zero
	}
	return t.Format(time.RFC3339)
}

func newSessionRemove() *cobra.Command {
	cmd := cmdline.NewCommand("remove", "Remove disconnected sessions, with their subscriptions and backlog")
	cmd.Long = `Remove the disconnected sessions that meet all given filters, with their subscriptions and backlog.
A session stays if its client connects before its turn. foxmq session list takes the same filters.

A session expires by itself after --max-session-expiry, 7 days by default, so a longer --offline-for
finds nothing.`

	var removal admin.SessionRemoval
	readFilter := bindSessionFilter(cmd)
	cmd.Flags().BoolVar(&removal.All, "all", false, "remove all disconnected sessions, without a filter")
	cmd.Flags().BoolVar(&removal.DryRun, "dry-run", false, "only count what would be removed")

	return remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, _ []string) (err error) {
		removal.SessionFilter, err = readFilter()
		if err != nil {
			return err
		}
		if removal.Check() != nil {
			return exit.Usagef("give a filter such as --offline-for 3d, or --all to remove all disconnected sessions")
		}

		done, err := node.RemoveSessions(cmd.Context(), removal)
		label := "sessions removed"
		if removal.DryRun {
			label = "sessions that would be removed"
		}
		if err == nil || done.Sessions > 0 {
			fmt.Fprintf(cmd.OutOrStdout(), "%s: %d\nmessages in them: %d\n", label, done.Sessions, done.Messages)
		}
		return err
	})
}

// bindSessionFilter adds the flags that select sessions, and returns a function that reads them.
func bindSessionFilter(cmd *cobra.Command) func() (inspect.SessionFilter, error) {
	var f inspect.SessionFilter
	flags := cmd.Flags()
	flags.StringVar(&f.Username, "user", "", "only sessions of the user with this `name`")
	flags.BoolVar(&f.Anonymous, "anonymous", false, "only sessions of anonymous clients")
	flags.StringVar(&f.Prefix, "prefix", "", "only client ids that begin with this `text`")
	flags.BoolVar(&f.LastSeenUnknown, "last-seen-unknown", false,
		"only sessions whose time of disconnection is unknown")
	flags.Int64Var(&f.MinMessages, "min-backlog", 0, "only sessions with at least this `number` of messages")
	offline := flags.String("offline-for", "", "only sessions disconnected for at least this `time`, such as 3d")
	size := flags.String("min-bytes", "", "only sessions with a backlog of at least this `size`, such as 1MiB")

	return func() (inspect.SessionFilter, error) {
		if err := refuseEmpty(flags, "user", "prefix", "offline-for", "min-bytes"); err != nil {
			return f, err
		}

		if *offline != "" {
			d, err := config.ParseTime(*offline, time.Second, 36500*24*time.Hour)
			if err != nil {
				return f, exit.Usagef("--offline-for: %v", err)
			}
			f.OfflineFor = int64(math.Ceil(d.Seconds()))
		}

		var err error
		f.MinBytes, err = config.ParseSize(cmp.Or(*size, "0"))
		switch {
		case err != nil || f.MinBytes < 0:
			return f, exit.Usagef("--min-bytes: want a size such as 65536 or 1MiB")
		case f.MinMessages < 0:
			return f, exit.Usagef("--min-backlog: want a number from 0")
		}
		return f, nil
	}
}
