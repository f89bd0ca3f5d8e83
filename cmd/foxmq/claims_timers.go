package main

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

func newClaims() *cobra.Command {
	return newListCommand(newCommand("claims [PREFIX]", "List the claims with their holders"),
		"/v1/claims?limit=10000&prefix=", "show them as JSON",
		func(cmd *cobra.Command, list *inspect.ClaimList) error {
			t := newTable(cmd.OutOrStdout(), "NAME\tHOLDER\tUSER\tNODE\tTOKEN\tWAITING\tSTATE")
			for _, c := range list.Claims {
				if c.Token == 0 {
					fmt.Fprintf(t, "%s\t-\t-\t-\t-\t%d\tvacant until %s\n",
						printable(c.Name), c.Waiting, c.VacantUntil.Format(time.RFC3339))
					continue
				}
				fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%d\t%d\theld since %s\n",
					printable(c.Name), printable(c.Holder), printable(cmp.Or(c.User, "-")), c.Node,
					c.Token, c.Waiting, c.Since.Format(time.RFC3339))
			}
			if list.Cursor != "" {
				defer warn(cmd.ErrOrStderr(),
					fmt.Sprintf("only the first %d are listed; give a longer prefix", len(list.Claims)))
			}
			return t.Flush()
		})
}

func newTimers() *cobra.Command {
	return newListCommand(newCommand("timers", "List the delayed messages, the earliest first"),
		"/v1/timers?limit=10000", "show them as JSON",
		func(cmd *cobra.Command, list *inspect.TimerList) error {
			t := newTable(cmd.OutOrStdout(), "ID\tDUE\tTOPIC\tNAME\tUSER\tCLIENT\tBYTES")
			for _, m := range list.Timers {
				fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%s\t%s\t%d\n", m.ID, m.DueAt.Format(time.RFC3339),
					printable(m.Topic), printable(cmp.Or(m.Name, "-")), printable(cmp.Or(m.User, "-")),
					printable(m.ClientID), m.Size)
			}
			if list.Cursor != "" {
				defer warn(cmd.ErrOrStderr(), fmt.Sprintf(
					"only the first %d of %d are listed; GET /v1/timers?cursor=%s continues",
					len(list.Timers), list.Total, list.Cursor,
				))
			}
			return t.Flush()
		})
}
