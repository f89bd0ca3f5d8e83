package usercmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/nodeconfig"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/container"
)

const permitLong = `Set the permissions of a user of the cluster. The rules replace the user's earlier ones. The
first matching rule decides.

A rule is publish, subscribe or all, followed by a topic filter, in which %u and %c stand for the
client's user name and id. A rule that starts with deny forbids the action. An action that matches
no rule is forbidden, unless foxmq.toml says otherwise.

A rule can also begin with the word first. It allows bids, as with foxmq pub --first, and forbids
other publishes on its filter. A bidder needs subscribe too.

The rules of the special user * apply to all users that have no rules of their own. Without a RULE,
the command removes the user's own rules. Changes apply to connected clients at once.`

func newUserPermit() *cobra.Command {
	cmd := cmdline.NewCommand("permit USERNAME [RULE...]", "Set the permissions of a user of the cluster")
	cmd.Long = permitLong
	cmd.Args = cmdline.Arguments(1, 1<<16)
	cmd.RunE = func(*cobra.Command, []string) error {
		return exit.Usagef(
			"permit is for users of the cluster: add --cluster; permissions.toml has the permissions of other users",
		)
	}
	superuser := cmd.Flags().Bool("superuser", false, "the user may do everything, whatever the rules say")
	return orCluster(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		rights := make([]apiclient.Rule, len(args)-1)
		for i, rule := range args[1:] {
			var err error
			rights[i], err = parseRule(rule)
			if err != nil {
				return err
			}
		}

		u, err := node.SetPermissions(cmd.Context(), args[0], rights, *superuser)
		if err != nil {
			return err
		}
		if err := reportUser(cmd, &u, "changed"); err != nil {
			return err
		}

		warnOfOddDenials(cmd, rights)
		warnOfRemainingRights(cmd, &u, rights)
		return nil
	})
}

// warnOfRemainingRights warns an operator who seems to take all of a user's rights away, but does not.
func warnOfRemainingRights(cmd *cobra.Command, u *admin.User, rules []apiclient.Rule) {
	if u.Superuser || u.MayNothing || len(rules) > 0 {
		return
	}

	// No rule is a remedy, since no filter matches all topics.
	text := fmt.Sprintf("user %q has no rules of its own now; those of '*' or the default apply, and may allow more",
		u.Name)
	remedy := fmt.Sprintf("foxmq ban add user %s locks the user out", output.ShellWord(u.Name))
	if u.Name == users.Everyone {
		text = "users without rules of their own now have the default of the source cluster, which may allow more"
		remedy = `to take all rights away, set default = "deny" for that source in foxmq.toml`
	}
	output.Warn(cmd.ErrOrStderr(), text)
	fmt.Fprintln(cmd.ErrOrStderr(), "foxmq: hint:", remedy)
}

// notATopic matches what people, the dashboard and foxmq user list write around a topic: quotes,
// conditions, and further rules.
var notATopic = regexp.MustCompile(`^(eq\s+)?["'\x60\p{Pi}„].*["'\x60\p{Pi}\p{Pf}]$` +
	`|(?i:\s\(?(qos[\s=:]*[][012, ]+|retain(ed)?([\s=:]+(true|false))?)\)?$)` +
	`|,($|\s+(allow|deny|publish|subscribe|first|all)\s)`)

// warnOfOddDenials warns of rules that forbid a legal topic which may have been meant as several words.
func warnOfOddDenials(cmd *cobra.Command, rules []apiclient.Rule) {
	for _, r := range rules {
		filter := strings.TrimPrefix(r.Topic, "eq ")
		if forbids(r) && strings.ContainsAny(filter, " \t,") {
			output.Warn(cmd.ErrOrStderr(), fmt.Sprintf(
				"%q counts as one topic filter, with its spaces and commas; give each filter its own rule", filter))
		}
	}
}

func forbids(r apiclient.Rule) bool { return r.Permission == "deny" || r.Action == "first" }

// parseRule reads [allow|deny] publish|subscribe|first|all FILTER.
func parseRule(rule string) (apiclient.Rule, error) {
	r := apiclient.Rule{Permission: "allow"}
	r.Action, r.Topic, _ = strings.Cut(rule, " ")
	if r.Action == "allow" || r.Action == "deny" {
		r.Permission = r.Action
		r.Action, r.Topic, _ = strings.Cut(r.Topic, " ")
	}
	if r.Action != "publish" && r.Action != "subscribe" && r.Action != "first" && r.Action != "all" {
		return r, exit.Usagef("rule %q: want publish, subscribe, first or all, and a topic, such as 'publish bids/#'",
			rule)
	}
	if r.Topic == "" {
		return r, exit.Usagef("rule %q: want a topic after %s, such as bids/#", rule, r.Action)
	}
	if r.Permission == "deny" && r.Topic != strings.TrimSpace(r.Topic) {
		return r, exit.Usagef("rule %q would deny only %q: remove the space around the topic", rule, r.Topic)
	}

	if forbids(r) && notATopic.MatchString(r.Topic) {
		return r, exit.Usagef("rule %q would apply only to the topic %q: give one rule in each argument, "+
			"without quotes around its topic; for conditions, use the dashboard or the API", rule, r.Topic)
	}
	return r, nil
}

func describeRule(r apiclient.Rule) string {
	s := r.Action + " " + output.Printable(r.Topic)
	if r.Permission != "allow" {
		s = r.Permission + " " + s
	}
	if len(r.QoS) > 0 {
		s += fmt.Sprintf(" qos %d", r.QoS)
	}
	if r.Retain != nil {
		s += fmt.Sprintf(" retain %v", r.Retain)
	}
	return s
}

func describePermissions(u *admin.User) (string, error) {
	var rights []apiclient.Rule
	if len(u.ACL) > 0 {
		if err := json.Unmarshal(u.ACL, &rights); err != nil {
			return "", fmt.Errorf("read the rights of %q: %w", u.Name, err)
		}
	}
	switch {
	case u.Superuser:
		return "everything", nil
	case u.MayNothing:
		return "nothing", nil
	case len(rights) == 0:
		return "the same as others", nil
	}
	return strings.Join(container.Map(rights, describeRule), ", "), nil
}

func warnOfRules(cmd *cobra.Command, u *admin.User) {
	for _, warning := range u.Warnings {
		output.Warn(cmd.ErrOrStderr(), fmt.Sprintf("user %q: %s", u.Name, warning))
	}
}

// topicSettings returns what topics mean to the node with this configuration directory. Only the
// running node knows its flags; without it, the files and variables must do.
func topicSettings(ctx context.Context, node *apiclient.Client, dir string) topic.Settings {
	var o foxmq.Options
	path := filepath.Join(dir, config.SettingsFile)
	_ = config.Merge(nodeconfig.Bind(&o), os.Getenv, path) // foxmq check reports these
	running, _ := node.Permissions(ctx)
	return topic.Settings{EMQX: o.EMQXTopics || running.EMQXTopics, Sparkplug: o.Sparkplug || running.Sparkplug}
}

// errNo makes the command "foxmq user may" exit with 1. It has no text, because the answer has been
// printed already.
var errNo = errors.New("")

func newUserMay() *cobra.Command {
	var q users.Question
	var path string
	cmd := cmdline.NewCommand("may USERNAME publish|subscribe|first TOPIC",
		"Show whether a user may publish or subscribe, and which rule decides")
	cmd.Long = `Show whether a user may publish or subscribe, and which rule decides. The exit code is 0 for yes, 1
for no, and 3 if the command cannot find out. USERNAME '' stands for an anonymous client. The word
first asks whether the user may bid, as with foxmq pub --first.

For a user in users.toml, the command reads permissions.toml in the same directory. For other users
it asks the running node. It also asks the node about a topic $queue/<name> if the answer depends on
that queue's topic filter. Topics are translated as with --emqx-topics and --sparkplug if foxmq.toml,
the environment or the running node has these settings.

The answer includes trust.toml: the rules in force on a node that is asked or named, or else the
file beside users.toml.`
	remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		if err := q.SetAction(args[1], args[2]); err != nil {
			return exit.AsUsage(err)
		}
		q.User = args[0]

		local := q // a node translates for itself
		if q.DependsOnSettings() {
			local.Translate(topicSettings(cmd.Context(), node, filepath.Dir(path)))
		}
		if err := local.Check(); err != nil {
			return exit.AsUsage(err)
		}

		store, err := openFiles(path)
		if err != nil {
			return exit.WithCode(err, exit.Unchecked)
		}

		var a admin.Answer
		switch {
		case !store.Knows(q.User):
			a, err = node.May(cmd.Context(), &q)
			if err != nil {
				return exit.WithCode(fmt.Errorf("%q is not in %s: %w", q.User, path, err), exit.Unchecked)
			}
		case !store.CanExplain(&local):
			a, err = node.May(cmd.Context(), &q)
			if err != nil {
				return exit.WithCode(fmt.Errorf(
					"the queue's filter matters; ask about $queue/<name>/<filter>, or a running node: %w",
					err,
				), exit.Unchecked)
			}
		default:
			a.May, a.Why = store.Explain(&local)
			ruling, err := trustRuling(cmd, node, filepath.Dir(path), q, local)
			if err != nil && a.May {
				return exit.WithCode(err, exit.Unchecked)
			}
			a = a.Within(ruling)
		}
		warnOfTwoUsers(cmd, node, path, q.User, store.Knows(q.User))

		if !a.May {
			fmt.Fprintln(cmd.OutOrStdout(), "no:", a.Why)
			return errNo
		}
		fmt.Fprintln(cmd.OutOrStdout(), "yes:", a.Why)
		return nil
	})

	cmd.Flags().Uint8Var(&q.QoS, "qos", 0, "QoS of the publish or subscription")
	cmd.Flags().BoolVar(&q.Retain, "retain", false, "ask about a retained publish")
	cmd.Flags().StringVar(&q.Client, "client-id", "", "client `id`, for rules with %c")
	return usersFile(cmd, &path)
}
