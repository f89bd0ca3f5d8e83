package foxmq

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/node/capacity"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// warningLog is a slog.Handler that keeps the warnings which have a hint, as "message; hint".
type warningLog struct {
	mu    sync.Mutex
	lines []string
}

func (*warningLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (w *warningLog) WithAttrs([]slog.Attr) slog.Handler             { return w }
func (w *warningLog) WithGroup(string) slog.Handler                  { return w }

func (w *warningLog) Handle(_ context.Context, r slog.Record) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for a := range r.Attrs {
		if a.Key == "hint" && a.Value.String() != "" {
			w.lines = append(w.lines, r.Message+"; "+a.Value.String())
		}
	}
	return nil
}

func (w *warningLog) take() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	lines := w.lines
	w.lines = nil
	return lines
}

// idleCase is a node's configuration. Files are written as "NAME" or "NAME=CONTENT".
type idleCase struct {
	args     string
	files    []string
	follower bool
}

func writeFiles(t *testing.T, dir string, files ...string) {
	t.Helper()
	for _, file := range files {
		name, content, _ := strings.Cut(file, "=")
		path := filepath.Join(dir, name)
		os.MkdirAll(filepath.Dir(path), 0o700)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// expect fails unless there is exactly one warning, which contains want; or none, if want is empty.
func (c idleCase) expect(t *testing.T, want string) {
	t.Helper()
	o := Options{Dir: t.TempDir()}
	o.SourcesFile = filepath.Join(o.Dir, config.SettingsFile)
	writeFiles(t, o.Dir, c.files...)

	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	config.Bind(flags, &o)
	if err := flags.Parse(strings.Fields(c.args)); err != nil {
		t.Fatal(err)
	}
	config.Merge(flags, func(string) string { return "" }, o.SourcesFile) // some cases have a broken file
	config.Resolve(&o)

	var w warningLog
	log := logging.Zap(slog.New(&w))
	asked, _ := capacity.LoadLimits(o.Limits, o.SourcesFile, log)
	o.warnOfIdle(&identity.Identity{Follower: c.follower}, asked.Wanted(), log)

	got := w.take()
	if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.Contains(got[0], want)) {
		t.Errorf("%+v: got %q, want %q", c, got, want)
	}
}

// unreachable has, for each limit that another one bounds, flags with which it cannot be reached.
var unreachable = map[string]string{
	"max-connections":             "--max-connections 2000000",
	"max-connections-per-address": "--max-connections-per-address 11 --max-connections 10",
	"max-connections-per-user":    "--max-connections-per-user 200000",
	"max-payload-size":            "--max-payload-size 1MiB --max-packet-size 1MiB",
	"max-topic-length":            "--max-topic-length 2000 --max-packet-size 1KiB",
	"max-topic-levels":            "--max-topic-levels 50 --max-topic-length 20",
	"max-subscriptions":           "--max-subscriptions 5000000",
	"max-publish-rate":            "--max-publish-rate 1000 --max-publish-bytes 100",
	"max-queued-bytes":            "--max-queued-bytes 30MiB --max-queued-bytes-total 20MiB",
	"keep-stream":                 "--keep-stream 7d,2GiB --max-disk 1GiB",
	"sync-interval":               "--sync-interval 200ms --linger 500ms",

	"max-queued-messages": "--max-queued-messages 600000 --limits session_waiting=600000,session_waiting_bytes=256MiB",
}

// independent has the numbers, sizes and times that no other setting makes unreachable, or only in
// a way that checkConsistency or warnOfBuffers reports.
var independent = strings.Fields(`linger max-memory max-disk backup-every backup-keep node-timeout quorum-timeout
	level-delay sys-interval ban-after ban-time connect-timeout max-keep-alive max-session-expiry max-packet-size
	max-subscription-bytes max-publish-bytes max-inflight max-inflight-out max-topic-aliases
	max-queued-bytes-total max-pending-bytes`)

// notPaths has the kinds of text, by the tag "is", that name no file.
var notPaths = strings.Fields(`hex host:port token origins networks name what format when join-token name=value
	time,size filters filter=time server`)

func TestEverySettingIsClassified(t *testing.T) {
	var names, named []string
	for f := range reflect.TypeFor[Options]().Fields() {
		name := f.Tag.Get("flag")
		names = append(names, name)
		named = append(named, strings.Split(f.Tag.Get("needs")+","+f.Tag.Get("unless"), ",")...)

		_, isNumber := f.Tag.Lookup("to")
		switch {
		case name == "" || f.Type.Kind() == reflect.Bool:
		case isNumber && unreachable[name] == "" && !slices.Contains(independent, name):
			t.Errorf("can another limit make %s unreachable? Add it to unreachable or to independent", name)
		case f.Tag.Get("from") == "0" && !strings.Contains(f.Tag.Get("help"), "; 0: "):
			t.Errorf("the help of %s does not say what 0 means", name)
		case !isNumber && !slices.Contains(notPaths, f.Tag.Get("is")):
			var o Options
			reflect.ValueOf(&o).Elem().FieldByIndex(f.Index).SetString("~/x")
			if len(o.configuration(nil).LiteralPaths()) != 1 {
				t.Errorf(`is %s a path? Tag it is:"file", "directory" or "path", or add its kind to notPaths`, name)
			}
		}
	}

	for _, name := range slices.Concat(named, independent) {
		if name != "" && !slices.Contains(names, name) {
			t.Errorf("there is no setting %s", name)
		}
	}
	for name, args := range unreachable {
		idleCase{args: args}.expect(t, name)
	}
}

func TestIdleSettingsAreNamed(t *testing.T) {
	for args, want := range map[string]string{
		"":                                   "",
		"--quic-addr :1":                     "ignores --quic-addr without --quic",
		"--quic-addr :1 --quic":              "",
		"--ban-time 1h":                      "without --ban-after",
		"--backup-keep 3 --backup-every 1h":  "--backup-every and --backup-keep without --backup-dir",
		"--level-delay 1h --hold-level":      "since --hold-level is set",
		"--proxy-protocol":                   "believed from anybody",
		"--trusted-proxies ::1":              "without --proxy-protocol, --websockets or --secure-websockets",
		"--tls-cert-file a --tls-key-file a": "--tls-cert-file and --tls-key-file without --mqtts",

		"--mqtt-addr off --proxy-protocol --trusted-proxies ::1":     "without --mqtt-addr or --mqtts",
		"--secure-websockets --tls-client-ca-file a":                 "without --mqtts or --quic",
		"--mqtts --tls-cert-file a --tls-key-file a --server-name b": "--server-name, since --tls-cert-file",
		"--admin-tls --tls-cert-file a":                              "",
		"--admin-tls --tls-cert-file a --admin-tls-cert-file b":      "ignores --tls-cert-file",
		"--admin-addr=:1 --durability sync --sync-interval 1s":       "durability is sync",
		"--keep-stream off --keep-stream-except a":                   "keep-stream is off",

		"--max-session-expiry 0": "0 does not mean no limit",
		"--keep-stream 0":        "deletes its history",
		"--keep-stream off":      "",
		"--max-keep-alive 0":     "",

		"--max-payload-size 15MiB":                               "max-packet-size",
		"--max-payload-size 8MiB":                                "",
		"--max-payload-size 16MiB --max-packet-size 16MiB":       "",
		"--max-packet-size 1KiB --max-queued-bytes-total 1MiB":   "",
		"--max-connections 2000000 --limits connections=2000000": "",

		"--limits session_waiting=1000000":                            "session_waiting_bytes is 32MiB",
		"--limits session_waiting=1000000,session_waiting_bytes=1GiB": "",
		"--limits session_waiting_bytes=2GiB":                         "waiting_bytes is 1GiB",
		"--limits session_waiting_bytes=10GiB,retained=default":       "",
		"--limits retained=30000000":                                  "retained_bytes",

		"--backup-dir ~/b":            "backup-dir: ~ is not expanded",
		"--backup-dir ~fox/b":         "~ is not expanded",
		"--data-dir $HOME/d":          "$HOME is not expanded",
		"--data-dir /d/${HOSTNAME}":   "${HOSTNAME} is not expanded",
		`--data-dir %APPDATA%\d`:      "%APPDATA% is not expanded",
		"--data-dir $CONFIG_DIR/d":    "only at the start of a value in foxmq.toml",
		"--data-dir ./~":              "",
		`--data-dir C:\PROGRA~1\c$\d`: "",
	} {
		idleCase{args: args}.expect(t, want)
	}
}

func TestTheExampleHasNothingIdle(t *testing.T) {
	o := Options{Dir: "foxmq.d.example", SourcesFile: "foxmq.d.example/foxmq.toml"}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	config.Bind(flags, &o)
	if err := config.Merge(flags, func(string) string { return "" }, o.SourcesFile); err != nil {
		t.Fatal(err)
	}

	found := o.configuration(nil).IdleDefaults(flags)
	if found = append(found, o.idleFiles(nil)...); len(found) > 0 {
		t.Error(found)
	}
	text, _ := os.ReadFile(o.SourcesFile)
	idleCase{files: []string{"foxmq.toml=" + string(text)}}.expect(t, "")
}

func TestFilesThatNoNodeReadsAreNamed(t *testing.T) {
	for name, want := range map[string]string{
		"trust.toml.txt":    "rename it to trust.toml",
		"permission.toml":   "rename it to permissions.toml",
		"permisions.toml":   "did you mean permissions.toml?",
		"address_book.toml": "rename it to address-book.toml",
		"foxmq.yaml":        "rename it to foxmq.toml, and write it in TOML",
		"tokens":            "rename it to tokens.toml",
		"config.toml":       "the files are foxmq.toml, ",
		"mosquitto.conf":    "foxmq import",
		"devices.crl":       "name it in a setting",
		"admin-token":       "admin-token-file",
		"conf.d/tls.toml":   "includes no directory",
		"secret/a":          "secrets",
		"host-1/foxmq.toml": "move it up",
		"users.toml.new":    "rename it to users.toml",
		"line\nbreak.toml":  `line\nbreak.toml"`,
	} {
		if strings.Contains(name, "\n") && filepath.Separator != '/' {
			continue
		}
		idleCase{files: []string{name}}.expect(t, want)
	}

	idleCase{files: []string{"users.toml", "users.toml.txt"}}.expect(t, "it reads only users.toml")
	idleCase{files: []string{"foxmq.toml=broken", "tls.pem", "admin-token"}}.expect(t, "")
	idleCase{files: strings.Fields(`users.toml users.toml~ #users.toml# .users.toml.swp users.toml.bak users.toml.1
		users.old.toml users.toml.2026-01-31 foxmq.toml.dpkg-dist trust.toml.disabled
		.deployed/foxmq.toml old/foxmq.toml
		README.md notes.txt users.csv foxmq foxmq.log ca.crt key_0.pem key_0.crt authority_0.pem history_ab.toml
		revoked_ab.txt MEMBER bridges.toml data/0/identity.toml secrets/a.pem authorities/a.crt`)}.expect(t, "")

	const named = "foxmq.toml=mqtts = true\ntls-cert-file = '$CONFIG_DIR/a.pem'\ntls-key-file = 'foxmq.d/a.key'\n" +
		"[[source]]\nkind = 'mosquitto'\npassword-file = '$CONFIG_DIR/passwd'"
	idleCase{files: []string{named, "a.pem", "a.key", "passwd"}}.expect(t, "")

	const namedBelow = "foxmq.toml=[[source]]\nkind = 'mosquitto'\nacl-file = '$CONFIG_DIR/conf.d/acl.conf'"
	idleCase{files: []string{namedBelow, "conf.d/acl.conf"}}.expect(t, "")
}

func TestAFileThatIsReadUnderAnotherNameIsNotStray(t *testing.T) {
	o := Options{Dir: t.TempDir()}
	writeFiles(t, o.Dir, "Users.toml")
	_, err := os.Stat(filepath.Join(o.Dir, "users.toml"))
	if ignoresCase := err == nil; ignoresCase != (len(o.idleFiles(nil)) == 0) {
		t.Errorf("the file system ignores case: %v, but the findings are %v", ignoresCase, o.idleFiles(nil))
	}

	writeFiles(t, o.Dir, "production.toml")
	os.Remove(filepath.Join(o.Dir, "Users.toml"))
	if err := os.Link(filepath.Join(o.Dir, "production.toml"), filepath.Join(o.Dir, "users.toml")); err != nil {
		t.Fatal(err)
	}
	if found := o.idleFiles(nil); len(found) > 0 {
		t.Error(found)
	}
}

func TestFollowersNameWhatOnlyMembersUse(t *testing.T) {
	const settings = "backup-dir = '/b'\n[limits]\nsessions = 100"
	expect := func(want, args string, files ...string) {
		t.Helper()
		idleCase{args: args, files: files, follower: true}.expect(t, want)
	}

	expect("a follower ignores --cluster-addr", "-C 127.0.0.1:1")
	expect("a follower ignores --backup-dir and --hold-level", "--hold-level --backup-dir /b")
	expect("a follower ignores this file", "", "trust.toml")
	expect("a follower ignores the table [limits]", "", "foxmq.toml=[limits]\nsessions = 100")
	expect("", "", "address-book.toml", "trust.toml", "foxmq.toml="+settings)
	expect("", "", "foxmq.toml="+config.SetupNote+"\nmqtts-addr = '[::]:8883'\n"+settings)
}

func TestCheckAndAnEmbeddedNodeWarnAlike(t *testing.T) {
	var w warningLog
	o := Options{
		Dir: t.TempDir(), Logger: slog.New(&w), MaxSessionExpiry: Off, AdminTLS: true, KeepStreamExcept: []string{"a"},
		MaxConnections: 10,
	}
	writeFiles(t, o.Dir, "foxmq.toml", "tokens.toml", "trust.toml.txt")
	if err := o.Check(t.Context()); err != nil {
		t.Fatal(err)
	}
	checked := w.take()

	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	defer running.Wait()
	defer stop()
	if err := s.Listening(ctx); err != nil {
		t.Fatal(err)
	}

	started := w.take()
	if len(checked) != 6 {
		t.Errorf("Check gives %q, want six warnings", checked)
	}
	for _, line := range checked {
		if !slices.Contains(started, line) {
			t.Errorf("the start lacks %q", line)
		}
	}

	writeFiles(t, o.Dir, "permission.toml")
	s.Reload()
	if later := strings.Join(w.take(), "\n"); !strings.Contains(later, "permission.toml") {
		t.Errorf("a reload gives %q", later)
	}
}

func TestCheckNoticesDataThatStopsAStart(t *testing.T) {
	for _, file := range []string{"user-rules.json={", "EPOCH=x", "BACKUP-INDEX=x", "revoked.txt/a"} {
		o := Options{Dir: t.TempDir(), DataDir: t.TempDir()}
		writeFiles(t, o.DataDir, file)

		name := file[:strings.IndexAny(file, "=/")]
		if err := o.Check(t.Context()); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", file, err)
		}
	}
}

func TestARaisedQueueLimitNamesThatOfOfflineClients(t *testing.T) {
	for args, want := range map[string]string{
		"--max-queued-messages 200000": "an offline client still keeps 65536; raise session_waiting in [limits]",
		"--max-queued-bytes 128MiB":    "an offline client still keeps 32MiB; raise session_waiting_bytes in [limits]",
		"--max-queued-bytes 60MiB":     "keeps 32MiB; raise session_waiting_bytes in [limits] of foxmq.toml to 60MiB",

		"--max-queued-messages 200000 --limits session_waiting_bytes=64MiB": "raise session_waiting in",
		"--max-queued-messages 200000 --limits session_waiting=1000":        "still keeps 1000;",
		"--max-queued-messages 200000 --limits session_waiting=70000":       "still keeps 70000;",
		"--limits session_waiting=1000":                                     "",
		"--max-queued-messages 70000 --limits session_waiting=70000":        "",
		"--max-queued-bytes 128MiB --limits session_waiting_bytes=128MiB":   "",
		"--max-queued-messages 1000 --max-queued-bytes 16MiB":               "",
	} {
		idleCase{args: args}.expect(t, want)
	}

	inFile := []string{"foxmq.toml=max-queued-messages = 70000\n[limits]\nsession_waiting = 70000"}
	idleCase{files: inFile}.expect(t, "")
	idleCase{args: "--max-queued-messages 200000", follower: true}.expect(t, "") // it does not know the limits yet
}
