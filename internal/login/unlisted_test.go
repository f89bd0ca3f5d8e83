package login_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/login"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/users"
)

// entriesFor returns a permissions.toml that lets each of the names publish on the topic "file".
func entriesFor(names ...string) string {
	text := "default = 'deny'\n"
	for _, name := range names {
		text += fmt.Sprintf("[[permissions.%q.topic]]\nfilter = 'file'\nallowed = ['publish']\n", name)
	}
	return text
}

func TestOnlyUnlistedNamesAreRefused(t *testing.T) {
	logins := openAll(t, login.Config{RefusesUnlisted: true})
	for _, name := range []string{"fay", "cleo", "mia"} {
		if got := logIn(t, logins, certified(name)); !strings.HasPrefix(got, name+": ") {
			t.Errorf("%s gets %q", name, got)
		}
	}
	for _, name := range []string{"eve", users.Everyone} {
		if got := logIn(t, logins, fromInside(as(name, ""))); !strings.Contains(got, "unlisted-names") {
			t.Errorf("%s gets %q", name, got)
		}
	}
	if got := logIn(t, logins, fromInside(as("", ""))); got != "anonymous, trusted: file" {
		t.Errorf("a client without a name gets %q", got)
	}
}

func TestANodeWarnsOfDeletionsThatGiveRights(t *testing.T) {
	_, hash := users.NewSecret()
	certifies := login.Config{CertifiesUsers: true}
	refuses := login.Config{CertifiesUsers: true, RefusesUnlisted: true}

	for what, test := range map[string]struct {
		config      login.Config
		users, then string // users.toml before and after
		permissions string // after; "" deletes the file
		want        string
	}{
		"a device":         {config: certifies, permissions: entriesFor("*"), want: "[door]"},
		"a user":           {then: users.Record("door", hash), permissions: entriesFor("*"), want: "[door]"},
		"the entry of all": {permissions: "default = 'allow'", want: "[*]"},
		"the file":         {want: "now everything is allowed"},

		"a removed user":   {config: certifies, users: users.Record("door", hash), permissions: entriesFor("*")},
		"a refused name":   {config: refuses, permissions: entriesFor("*")},
		"no way to log in": {permissions: entriesFor("*")},
		"nothing to gain":  {config: certifies, permissions: entriesFor()},
	} {
		c := test.config
		c.Dir = t.TempDir()
		write(t, c.Dir, removed.File, "{}")
		start := func() (warned string) {
			core, logs := observer.New(zap.WarnLevel)
			c.Log = zap.New(core)
			logins := reopen(t, c)
			logs.TakeAll()
			logins.CompareEntries(c.Dir)
			for _, line := range logs.All() {
				warned += fmt.Sprint(line.Message, line.ContextMap()["users"])
			}
			return warned
		}

		write(t, c.Dir, config.UsersFile, test.users)
		write(t, c.Dir, config.PermissionsFile, entriesFor("*", "door"))
		if warned := start(); warned != "" {
			t.Errorf("%s: the first start warns: %s", what, warned)
		}

		write(t, c.Dir, config.UsersFile, test.then)
		write(t, c.Dir, config.PermissionsFile, test.permissions)
		if test.permissions == "" {
			_ = os.Remove(filepath.Join(c.Dir, config.PermissionsFile)) // a failure shows below
		}
		if warned := start(); !strings.Contains(warned, test.want) || (warned == "") != (test.want == "") {
			t.Errorf("%s: the warning is %q, want %q", what, warned, test.want)
		}
		if warned := start(); (warned != "") != (test.permissions == "") {
			t.Errorf("%s: the next start warns %q", what, warned)
		}
	}
}
