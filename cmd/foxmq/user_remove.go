package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// connectionsPatience is how long --cancel-timers waits for a user's connections to end. Those of a
// dead node end after --node-timeout.
const connectionsPatience = 30 * time.Second

func removeFromCluster(cancelTimers *bool) adminFunc {
	return func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		user := args[0]
		err := node.RemoveUser(cmd.Context(), user)
		switch {
		case err == nil:
			fmt.Fprintf(cmd.ErrOrStderr(), "removed user %q from the cluster\n", user)
		case !apiclient.IsNotFound(err):
			return err
		case *cancelTimers:
			warn(cmd.ErrOrStderr(), fmt.Sprintf("the cluster has no user %q; looking for its timers anyway", user))
		}

		if *cancelTimers {
			return cancelUserTimers(cmd, node, user)
		}
		warnOfTimers(cmd, node, user)
		return err
	}
}

func warnOfTimers(cmd *cobra.Command, node *apiclient.Client, user string) {
	out := cmd.ErrOrStderr()
	count, err := node.CountTimers(cmd.Context(), user)
	switch {
	case apiclient.IsNotFound(err): // an older node
	case err != nil:
		warn(out, "cannot tell whether the user has timers: "+err.Error())
	case count.Timers > 0:
		warn(out, fmt.Sprintf("%s of user %q will still be published", timersText(count.Timers), user))
		fmt.Fprintf(out, "foxmq: hint: foxmq user remove --cluster %s --cancel-timers prevents that\n", shellWord(user))
	}
}

// cancelUserTimers repeats the request until the user has neither timers nor connections.
func cancelUserTimers(cmd *cobra.Command, node *apiclient.Client, user string) error {
	began := time.Now()
	cancelled := 0
	for {
		done, err := node.CancelTimers(cmd.Context(), user)
		cancelled += done.Cancelled

		switch {
		case apiclient.IsNotFound(err):
			return hint.With(err, "this node is too old to cancel a user's timers; foxmq ban add user stops them")
		case err != nil:
			return fmt.Errorf("cancel the user's timers: %w", err)
		case done.Left == admin.TimerCount{}:
			fmt.Fprintf(cmd.ErrOrStderr(), "cancelled %s of user %q\n", timersText(cancelled), user)
			return nil
		case done.Left.Connections > 0 && time.Since(began) > connectionsPatience:
			err = fmt.Errorf("cancelled %s, but the user is still connected and can set more", timersText(cancelled))
			return hint.With(err, "remove it from users.toml and other sources, or ban it; then repeat this command")
		}

		fmt.Fprintf(cmd.ErrOrStderr(), "timers left: %d, connections left: %d\n",
			done.Left.Timers, done.Left.Connections)
	}
}

func timersText(n int) string {
	if n == 1 {
		return "1 timer"
	}
	return fmt.Sprint(n, " timers")
}
