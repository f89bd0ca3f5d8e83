package status

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// Configuration has the facts about a node's files and settings that /status shows only as problems.
type Configuration struct {
	Refusals       []files.Refusal
	Unapplied      []string // the settings whose new values need a restart
	Lifetimes      []tlsutil.Lifetime
	FirstExpiry    time.Time           // of the Lifetimes; zero if there are none
	Differences    []access.Difference // on a member
	HiddenUsers    []string            // the users of the cluster whose names users.toml has too
	AccessDeadline time.Time           // on a follower; see access.State
	RemovedUsers   removed.Report      // of users.toml
}

// AddLifetimes adds certificates or revocation lists that the node depends on.
func (c *Configuration) AddLifetimes(all ...tlsutil.Lifetime) {
	c.Lifetimes = append(c.Lifetimes, all...)
	for _, life := range all {
		if c.FirstExpiry.IsZero() || life.Until.Before(c.FirstExpiry) {
			c.FirstExpiry = life.Until
		}
	}
}

var configKinds = []kind{{
	name: "file_refused", alert: "FoxMQFileRefused", severity: inspect.Warning,
	title:  "a changed file was refused, and its old content stays in force",
	remedy: "correct or restore it before the node restarts; foxmq check tests the files",
	after:  2 * files.PollInterval, // a certificate and its key are not replaced at the same moment
	find: func(l *check) {
		for _, r := range l.Configuration.Refusals {
			l.report(!l.reported(r.File), r.File,
				"%s was not reloaded, and its old content stays in force: %s", r.File, causeOf(r))
		}
	},
}, {
	name: "restart_needed", alert: "FoxMQRestartNeeded", severity: inspect.Info,
	title:  "changed settings are not in force yet",
	remedy: "test them with foxmq check, and restart the node",
	find: func(l *check) {
		if names := l.Configuration.Unapplied; len(names) > 0 {
			l.report(true, "", "changes in foxmq.toml take effect only at a restart: %s", strings.Join(names, ", "))
		}
	},
}, {
	name: "removed_user_differs", alert: "FoxMQRemovedUserDiffers", severity: inspect.Warning, cluster: true,
	title:  "nodes last had different entries for a removed user",
	remedy: "put the right entry into permissions.toml on all nodes",
	find: func(l *check) {
		names := l.Configuration.RemovedUsers.Differing
		l.report(len(names) > 0, "", "all last entries apply to %q (%d in all)", names[:min(len(names), 5)], len(names))
	},
}, {
	name: "removed_users_unsaved", alert: "FoxMQRemovedUsersUnsaved", severity: inspect.Warning,
	title:  "the cluster has no room for the rules of removed users",
	remedy: "run foxmq user forget for users that cannot log in any more, or give the members more memory",
	find: func(l *check) {
		l.report(l.Configuration.RemovedUsers.Full, "", "some removed users may gain rights on a new or wiped node")
	},
}, {
	name: "certificate_expires", alert: "FoxMQCertificateExpires", severity: inspect.Warning,
	title:  "a certificate expires soon, or has expired",
	remedy: "renew it (foxmq setup renews its own) and copy it to the node, or remove it if it is unused",
	find: func(l *check) {
		// The expired ones come first, since only maxSubjects are named.
		all := slices.Clone(l.Configuration.Lifetimes)
		slices.SortStableFunc(all, func(a, b tlsutil.Lifetime) int { return a.Until.Compare(b.Until) })
		for _, life := range all {
			l.reportLifetime(life)
		}
	},
}, {
	name: "member_access_differs", alert: "FoxMQMemberAccessDiffers", severity: inspect.Warning, cluster: true,
	title:  "a member may allow what other members refuse",
	remedy: "give all members the same files and flags; foxmq setup spreads those in its directory common",
	after:  20 * time.Second,
	find: func(l *check) {
		for _, d := range l.Configuration.Differences {
			l.report(true, d.Part.String(), "%s", describeDifference(d))
		}
	},
}, {
	name: "user_hidden", alert: "FoxMQUserHidden", severity: inspect.Warning, cluster: true,
	title:  "users.toml hides a user of the cluster",
	remedy: "remove one of the two users",
	find: func(l *check) {
		for _, name := range l.Configuration.HiddenUsers {
			if l.mayName() {
				subject := fmt.Sprintf("user %q", name)
				l.report(true, subject, "%s is in users.toml, so its password and rules in the cluster do not apply",
					subject)
			}
		}
	},
}}

func describeDifference(d access.Difference) string {
	text := fmt.Sprintf("%s and %s differ in their %s",
		inspect.Numbered("member", d.Others), inspect.Numbered("member", d.Most), d.Part)
	if len(d.Open) > 0 {
		text += ": this protection is missing on " + inspect.Numbered("member", d.Open)
	}
	return text
}

// reported reports whether the current kind has a problem with this subject. Several parts of a
// node may read the same file.
func (l *check) reported(subject string) bool {
	subject = printable(subject)
	return slices.ContainsFunc(l.found[l.first:], func(p inspect.Problem) bool { return p.Subject == subject })
}

// causeOf returns why a file was refused. An error may quote the file, so for one that can hold
// secrets, viewers get only the line.
func causeOf(r files.Refusal) string {
	secret := []string{config.SettingsFile, config.UsersFile, config.TokensFile}
	mistake, ok := errors.AsType[*tomlfile.Error](r.Cause)
	switch {
	case !ok || !slices.Contains(secret, filepath.Base(r.File)):
		return r.Cause.Error()
	case mistake.Line == 0:
		return "it has a mistake, which the node's log names"
	}
	return fmt.Sprintf("line %d has a mistake, which the node's log names", mistake.Line)
}

func (l *check) reportLifetime(life tlsutil.Lifetime) {
	if !life.Ageing(l.now) || l.reported(life.Name) || !l.mayName() {
		return
	}

	verb, severity := "expires", inspect.Warning
	if l.now.After(life.Until) {
		verb, severity = "expired", inspect.Critical
	}

	text := fmt.Sprintf("the %s %s at %s", life.Name, verb, life.Until.UTC().Format(time.RFC3339))
	p := l.kind.problem(l.Member, life.Name, text)
	p.Severity = severity
	l.found = append(l.found, p)
}
