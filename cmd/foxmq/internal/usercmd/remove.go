package usercmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// connectionsPatience is how long --cancel-timers waits for a user's connections to end. Those of a
// dead node end after --node-timeout.
const connectionsPatience = 30 * time.Second

func removeFromCluster(cancelTimers *bool) remote.Func {
	return func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		user := args[0]
		err := node.RemoveUser(cmd.Context(), user)
		switch {
		case err == nil:
			fmt.Fprintf(cmd.ErrOrStderr(), "removed user %q from the cluster\n", user)
			warnOfClusterRemoval(cmd, node, user)
			warnOfSessions(cmd, node, user)
		case !apiclient.IsNotFound(err):
			return err
		case *cancelTimers:
			output.Warn(cmd.ErrOrStderr(),
				fmt.Sprintf("the cluster has no user %q; looking for its timers anyway", user))
		}

		if *cancelTimers {
			return cancelUserTimers(cmd, node, user)
		}
		warnOfTimers(cmd, node, user)
		return err
	}
}

func warnOfClusterRemoval(cmd *cobra.Command, node *apiclient.Client, user string) {
	// An older node does not know the route, and keeps no rules either.
	_, err := node.RemovedUser(cmd.Context(), user)
	warnings := admin.RemovalWarnings(user, err == nil)
	if err != nil && !apiclient.IsNotFound(err) {
		warnings = []string{admin.NotLockedOut, "cannot tell whether the user's rules are kept: " + err.Error()}
	}

	for _, warning := range warnings {
		output.Warn(cmd.ErrOrStderr(), warning)
	}
}

// warnOfSessions warns if a removed user has left persistent sessions.
func warnOfSessions(cmd *cobra.Command, node *apiclient.Client, user string) {
	out := cmd.ErrOrStderr()
	count, err := countSessions(cmd.Context(), node, user)
	switch {
	case apiclient.IsNotFound(err): // an older node
	case err != nil:
		output.Warn(out, "cannot tell whether the user has sessions: "+err.Error())
	case count > 0:
		warnThatSessionsStay(out, user)
	}
}

func countSessions(ctx context.Context, node *apiclient.Client, user string) (int, error) {
	answer, err := node.Sessions(ctx, &inspect.SessionQuery{
		SessionFilter: inspect.SessionFilter{Username: user},
		Sort:          "clientid",
		Paging:        inspect.Paging{Page: 1, Limit: 1, Order: "asc"},
	})
	if err != nil {
		return 0, err
	}

	list, err := answer.Decode()
	return list.Meta.Count, err
}

func warnThatSessionsStay(out io.Writer, user string) {
	output.Warn(out, "persistent sessions stay; the next user of this name can get their waiting messages")
	fmt.Fprintf(out, "foxmq: hint: foxmq session remove --user %s deletes them\n", output.ShellWord(user))
}

// warnOfFileRemoval says what follows from removing one of the users that users.toml had before.
func warnOfFileRemoval(cmd *cobra.Command, before []users.Entry) {
	out := cmd.ErrOrStderr()
	output.Warn(out, admin.NotLockedOut)
	output.Warn(out, "the user's rules and limits still apply to such logins, until it is added again or forgotten")
	output.Warn(out, "keep its entry in permissions.toml for new nodes, which have never read it")

	if len(before) == 1 {
		output.Warn(out,
			"that was the file's last user; a node without users that admits anonymous clients ignores names")
	}
}

func newUserForget() *cobra.Command {
	var path string
	cmd := cmdline.NewCommand("forget USERNAME", "Drop the rules that are kept of a removed user")
	cmd.Long = `Drop the rules and limits that are kept of a removed user. A client that logs in under that
name by certificate, trusted network or user source then has all rights that permissions.toml or the
source gives it. So revoke its certificate first.

For a user of users.toml, the command adds a table [[forget]] to that file. Keep the table while any
node or backup may have the user's rules. With --cluster, forget a user that the cluster stored;
"foxmq user list --cluster --removed" lists these.`
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := users.Forget(path, args[0]); err != nil {
			return hint.With(err, "for a user of the cluster, add --cluster")
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "nodes that read %s forget its user %q; a cluster user needs --cluster\n",
			path, args[0])
		return nil
	}

	return orCluster(usersFile(cmd, &path), func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		if err := node.ForgetUser(cmd.Context(), args[0]); err != nil {
			return err
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "forgot user %q; its rules no longer limit logins under that name\n", args[0])
		return nil
	}, "file")
}

func warnOfTimers(cmd *cobra.Command, node *apiclient.Client, user string) {
	out := cmd.ErrOrStderr()
	count, err := node.CountTimers(cmd.Context(), user)
	switch {
	case apiclient.IsNotFound(err): // an older node
	case err != nil:
		output.Warn(out, "cannot tell whether the user has timers: "+err.Error())
	case count.Timers > 0:
		output.Warn(out, fmt.Sprintf("%s of user %q will still be published", timersText(count.Timers), user))
		fmt.Fprintf(out, "foxmq: hint: foxmq user remove --cluster %s --cancel-timers prevents that\n",
			output.ShellWord(user))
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
