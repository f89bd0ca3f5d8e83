package usercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// connectionsPatience is how long --cancel-timers waits for a user's connections to end. Those of a
// dead node end after --node-timeout.
const connectionsPatience = 30 * time.Second

// rulesStay is what follows from every removal, unless the cluster could not keep the rules.
const rulesStay = "if a certificate, trusted network or user source admits the name, its rules still limit that login"

// removeFromCluster reports all that a removal leaves behind, but only the most urgent remedy.
func removeFromCluster(cancelTimers *bool) remote.Func {
	return func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		ctx, out, user := cmd.Context(), cmd.ErrOrStderr(), args[0]

		var left []remote.Advice
		err := node.RemoveUser(ctx, user)
		removed := err == nil
		switch {
		case removed:
			fmt.Fprintf(out, "removed user %q from the cluster\n", user)
			left = append(left, reportKeptRules(cmd, node, user))
		case !apiclient.IsNotFound(err):
			return err
		case *cancelTimers:
			output.Warn(out, fmt.Sprintf("the cluster has no user %q; looking for its timers anyway", user))
		}

		if *cancelTimers {
			err = cancelUserTimers(cmd, node, user)
		} else {
			left = append(left, remainingTimers(ctx, node, user))
		}
		if removed || err == nil {
			left = append(left, remainingSessions(ctx, node, user))
		}

		printAdvice(out, left...)
		return err
	}
}

// printAdvice prints all warnings, and the first remedy.
func printAdvice(out io.Writer, all ...remote.Advice) {
	remedy := ""
	for _, advice := range all {
		remote.Advice{Warning: advice.Warning}.Print(out)
		remedy = cmp.Or(remedy, advice.Remedy)
	}
	remote.Advice{Remedy: remedy}.Print(out)
}

// reportKeptRules says that the cluster has kept the rules of a removed user, or returns a warning.
func reportKeptRules(cmd *cobra.Command, node *apiclient.Client, user string) remote.Advice {
	if user == users.Everyone {
		return remote.Advice{}
	}

	kept, err := node.RemovedUser(cmd.Context(), user)
	switch {
	case err == nil && kept.StillInFile() != "":
		return remote.Advice{
			Warning: kept.StillInFile(),
			Remedy:  fmt.Sprintf("to end that, run foxmq user remove %s on that file", output.ShellWord(user)),
		}
	case err == nil:
		fmt.Fprintln(cmd.ErrOrStderr(), rulesStay)
		return remote.Advice{}
	case apiclient.IsNotFound(err): // also from an older node, which keeps no rules
		return remote.Advice{
			Warning: fmt.Sprintf("a login by certificate, trusted network or user source may now do more than "+
				"before: keeping the user's rules needs machine level %d", level.Ceilings),
			Remedy: banRemedy(user),
		}
	}
	return remote.Advice{Warning: "cannot tell whether the user's rules are kept: " + err.Error()}
}

func banRemedy(user string) string {
	return fmt.Sprintf("foxmq ban add user %s locks the name out", output.ShellWord(user))
}

func sessionsRemedy(user string) string {
	return fmt.Sprintf("foxmq session remove --user %s deletes the sessions", output.ShellWord(user))
}

func remainingSessions(ctx context.Context, node *apiclient.Client, user string) remote.Advice {
	count, err := countSessions(ctx, node, user)
	switch {
	case apiclient.IsNotFound(err): // an older node
	case err != nil:
		return remote.Advice{Warning: "cannot tell whether the user has sessions: " + err.Error()}
	case count > 0:
		return remote.Advice{
			Warning: "persistent sessions stay; the next user of this name can get their waiting messages",
			Remedy:  sessionsRemedy(user),
		}
	}
	return remote.Advice{}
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

func removeFromFile(cmd *cobra.Command, path, user string) error {
	out := cmd.ErrOrStderr()
	file := judgeFile(cmd, "file")
	if err := users.Remove(path, user); err != nil {
		printIfUnread(out, file)
		return hintOnSpelling(err, path)
	}

	fmt.Fprintf(out, "removed user %q from %s; any persistent sessions stay\n", user, path)
	fmt.Fprintln(out, rulesStay)

	left := findLeftovers(path, user)
	var advice remote.Advice
	switch {
	case left.idleEntry != "":
		file = withEntryDeleted(file, left.idleEntry)
		if left.entryAdmits {
			advice.Warning = `unlisted-names = "refuse" ends logins by certificate or trusted network ` +
				"only once the user's entry is deleted"
		}
	case left.canLogIn:
		advice.Warning = "the name needs no password here, so only a ban or revocation locks it out"
		advice.Remedy = banRemedy(user)
	default:
		advice.Remedy = sessionsRemedy(user) // only a node knows whether there are any
	}

	var last remote.Advice
	if left.noUsers {
		last.Warning = "that was the file's last user; a node without users that admits anonymous clients ignores names"
	}
	printAdvice(out, file, uncoveredUser(cmd.Context(), path, user), advice, last)
	return nil
}

// uncoveredUser warns if a user that was removed from a users.toml has hidden a user of the cluster.
func uncoveredUser(ctx context.Context, path, user string) (advice remote.Advice) {
	remote.AskReaderOf(ctx, filepath.Dir(path), func(ctx context.Context, node *apiclient.Client) {
		if _, err := node.User(ctx, user); err == nil {
			advice.Warning = "the cluster has a user of this name too, whose password and rules apply from now on; " +
				"a login without a password also has the old rules, until the user is forgotten"
			advice.Remedy = fmt.Sprintf("if it must go too, run foxmq user remove --cluster %s", output.ShellWord(user))
		}
	})
	return advice
}

// printIfUnread prints the advice about a file that a command has not changed, if it may be the wrong one.
func printIfUnread(out io.Writer, file remote.Advice) {
	if file.Warning != "" {
		file.Print(out)
	}
}

// leftovers is what the files beside a users.toml still say about a name that it no longer has.
type leftovers struct {
	canLogIn    bool // the name needs no password, with or without an entry
	entryAdmits bool // unlisted names are refused, but an entry lists this one
	noUsers     bool // users.toml has no users left

	// The path of permissions.toml if the name's entry should go: either no login can use it, of which
	// foxmq check warns, or it is all that admits the name.
	idleEntry string
}

// findLeftovers does not know the flags of a running node. It leaves mistakes in the files to foxmq check.
func findLeftovers(path, user string) (left leftovers) {
	store, err := openFiles(path)
	if err != nil {
		return left
	}
	settings, _ := foxmq.Load(filepath.Dir(path))

	others, _ := sources.Load(settings.SourcesFile, zap.NewNop())
	defer others.Close()

	// The setting unlisted-names concerns only the names that no source takes.
	refusesUnlisted := settings.UnlistedNames == "refuse"
	sourceTakes := others.TakeAnyCertified() || slices.Contains(others.MosquittoUsers(), user)
	isCertified := settings.CertifiesUsers() || store.TrustsName(user)
	left.canLogIn = isCertified && (sourceTakes || !refusesUnlisted) || others.TakeUnproven(user)

	left.noUsers = store.Users() == 0
	if entries, _ := store.Permissions(); entries[users.Normal(user)] != nil && !left.canLogIn {
		left.idleEntry = permissionsBeside(path)
		left.entryAdmits = refusesUnlisted
	}
	return left
}

// withEntryDeleted adds the deletion of a user's entry to the advice about users.toml, unless no node
// reads that file.
func withEntryDeleted(file remote.Advice, permissionsFile string) remote.Advice {
	if file.Warning == "" {
		file.Remedy = strings.TrimSuffix("delete the user's entry in "+permissionsFile+"; "+file.Remedy, "; ")
	}
	return file
}

func forgetInFile(cmd *cobra.Command, path, user string) error {
	out := cmd.ErrOrStderr()
	file := judgeFile(cmd, "file")
	if err := users.Forget(path, user); err != nil {
		printIfUnread(out, file)
		return hint.With(err, "for a user of the cluster, add --cluster")
	}

	fmt.Fprintf(out, "nodes that read %s forget its user %q; a cluster user needs --cluster\n", path, user)
	file.Print(out)
	return nil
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
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return forgetInFile(cmd, path, args[0]) }
	cmd.Annotations = map[string]string{advisesItself: "yes"}

	return orCluster(usersFile(cmd, &path), func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		if err := node.ForgetUser(cmd.Context(), args[0]); err != nil {
			return err
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "forgot user %q; its rules no longer limit logins under that name\n", args[0])
		return nil
	}, "file")
}

func remainingTimers(ctx context.Context, node *apiclient.Client, user string) remote.Advice {
	count, err := node.CountTimers(ctx, user)
	switch {
	case apiclient.IsNotFound(err): // an older node
	case err != nil:
		return remote.Advice{Warning: "cannot tell whether the user has timers: " + err.Error()}
	case count.Timers > 0:
		return remote.Advice{
			Warning: fmt.Sprintf("%s of user %q will still be published", timersText(count.Timers), user),
			Remedy:  "foxmq user remove --cluster " + output.ShellWord(user) + " --cancel-timers prevents that",
		}
	}
	return remote.Advice{}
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
