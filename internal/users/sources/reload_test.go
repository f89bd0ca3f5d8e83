package sources

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/files"
)

// testbed is a directory with foxmq.toml and files of Mosquitto, which are watched.
type testbed struct {
	*Sources
	t       *testing.T
	dir     string
	users   *users.Store
	logs    *observer.ObservedLogs
	changes int // that were told
}

// watch runs test while the sources of a file are watched, in a bubble with its own time.
func watch(t *testing.T, settings string, test func(s *testbed)) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zapcore.WarnLevel)
		s := &testbed{t: t, dir: t.TempDir(), logs: logs}
		s.write("passwords", secretOfAlice)
		s.write("acl", "user alice\ntopic a\n")
		s.write("foxmq.toml", settings)
		var err error
		if s.users, err = users.Open(users.Config{}); err != nil {
			t.Fatal(err)
		}
		if s.Sources, err = Load(filepath.Join(s.dir, "foxmq.toml"), zap.New(core)); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- s.Run(ctx, func() { s.changes++ }) }()
		time.Sleep(files.PollInterval / 2)
		test(s)
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
		s.Close()
	})
}

// write writes a file, with the directory for DIR. Its time is the bubble's, since real time
// hardly passes.
func (s *testbed) write(name, text string) {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	err := os.WriteFile(path, []byte(strings.ReplaceAll(text, "DIR", s.dir)), 0o600)
	if err == nil {
		err = os.Chtimes(path, time.Now(), time.Now())
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// look lets the files be looked at, and returns what was logged, and how many changes were told.
func (s *testbed) look() (log string, changes int) {
	synctest.Sleep(2 * files.PollInterval)
	for _, e := range s.logs.TakeAll() {
		log += e.Message
		for _, key := range []string{"error", "settings"} {
			if v, ok := e.ContextMap()[key]; ok {
				log += fmt.Sprint(": ", v)
			}
		}
	}
	changes, s.changes = s.changes, 0
	return strings.ReplaceAll(log, s.dir, "DIR"), changes
}

func (s *testbed) login() *Account {
	s.t.Helper()
	l := alice("secret")
	l.Verify = s.users.Verify
	g, err := s.Authenticate(s.t.Context(), l, nobody)
	if err != nil {
		s.t.Fatal(err)
	}
	return g.Account
}

const (
	fromMosquitto = "[[source]]\ntype = 'mosquitto'\npassword-file = 'DIR/passwords'\nacl-file = 'DIR/acl'\n"
	fromTokens    = "[[source]]\ntype = 'jwt'\nsecret = { file = 'DIR/secret' }\n"
)

func TestSourcesAreReadAgain(t *testing.T) {
	watch(t, "max-inflight = 9\n"+fromMosquitto, func(s *testbed) {
		s.write("secret", strings.Repeat("x", 32))
		s.login()
		for _, step := range []struct {
			what, settings, log string
			changes             int
			sources             string // with the logins that they have granted
		}{
			{"nothing", "max-inflight = 9\n" + fromMosquitto, "", 1, "mosquitto 1"},
			{
				"a mistake",
				fromMosquitto + "colour = 'red'\n",
				"configuration file not reloaded; the old contents stay in force: DIR/foxmq.toml:5: unknown key \"source.colour\"",
				0,
				"mosquitto 1",
			},
			{
				"a name that is there twice", fromMosquitto + fromMosquitto,
				"configuration file not reloaded; the old contents stay in force: DIR/foxmq.toml:5: source: name: another source is called \"mosquitto\"; give each a name of its own",
				0, "mosquitto 1",
			},
			{
				"another source before it", "max-inflight = 9\n\n" + fromTokens + "# old\n" + fromMosquitto,
				"", 1, "jwt 0, mosquitto 1",
			},
			{"its settings", "max-inflight = 9\n" + fromMosquitto + "max-requests = 9\n", "", 1, "mosquitto 0"},
			{
				"other settings",
				"max-inflight = 10\nlog = 'json'\n" + fromMosquitto,
				"settings have changed; restart the node to put them in force: [log max-inflight]",
				1,
				"mosquitto 0",
			},
			{"them once more", "max-inflight = 11\nlog = 'json'\n" + fromMosquitto, "", 1, "mosquitto 0"},
			{"them back", "max-inflight = 9\n", "", 1, ""},
		} {
			s.write("foxmq.toml", step.settings)
			if log, changes := s.look(); log != step.log || changes != step.changes {
				t.Errorf("after a change of %s %d changes are told, and the log says %q", step.what, changes, log)
			}
			var all []string
			for _, one := range s.Status() {
				all = append(all, fmt.Sprint(one.Name, " ", one.Granted))
			}
			if got := strings.Join(all, ", "); got != step.sources {
				t.Errorf("after a change of %s there are the sources %q, want %q", step.what, got, step.sources)
			}
		}
	})
}

// A file that a source has read, such as its secret, is looked at when foxmq.toml changes, and
// on Reload.
func TestReloadReadsSecretsAgain(t *testing.T) {
	watch(t, "", func(s *testbed) {
		s.write("secret", strings.Repeat("x", 32))
		s.write("foxmq.toml", fromTokens)
		s.look()
		before := s.all()[0]
		s.Reload(context.Background())
		if s.look(); s.all()[0] != before {
			t.Error("a source is another one though nothing has changed")
		}
		s.write("secret", strings.Repeat("y", 32))
		s.Reload(context.Background())
		if s.look(); s.all()[0] == before {
			t.Error("a source has its old secret")
		}
	})
}

func TestAccountsHaveTheRightsOfToday(t *testing.T) {
	watch(t, fromMosquitto, func(s *testbed) {
		alice := s.login()
		for _, step := range []struct {
			file, text   string
			stands, a, b bool
		}{
			{"acl", "user alice\ntopic b\n", true, false, true},
			{"acl", "user alice\ntopics a\n", true, false, true},
			{"acl", "user alice\ntopic read a\ntopic b\n", true, false, true},
			{"foxmq.toml", fromMosquitto + "default = 'allow'\n", true, true, true},
			{"passwords", strings.Replace(secretOfAlice, "2Voip", "3Voip", 1), false, true, true},
			{"passwords", secretOfAlice, true, true, true},
			{"passwords", strings.Replace(secretOfAlice, "alice", "bob", 1), false, true, true},
			{"passwords", secretOfAlice, true, true, true},
			{"foxmq.toml", "# no source\n", true, true, true},
			{"acl", "user alice\ntopic a\n", true, true, true},
		} {
			s.write(step.file, step.text)
			s.look()
			a, b := alice.MayPublish("alice", "c1", "a", 0, false), alice.MayPublish("alice", "c1", "b", 0, false)
			if stands := alice.Stands(); stands != step.stands || a != step.a || b != step.b {
				t.Errorf("with %s in %s alice stands %v, and may publish to a %v, to b %v",
					step.text, step.file, stands, a, b)
			}
		}
	})
}
