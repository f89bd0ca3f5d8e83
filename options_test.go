package foxmq

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/users"
)

// source holds the flags, variables and settings file of a node.
type source struct {
	args []string
	env  map[string]string
	file string
}

// load returns the settings that the sources make.
func load(t testing.TB, s source) (Options, error) {
	t.Helper()
	var c Options
	fs := pflag.NewFlagSet("run", pflag.ContinueOnError)
	config.Bind(fs, &c)
	if err := fs.Parse(s.args); err != nil {
		return c, err
	}
	path := filepath.Join(t.TempDir(), config.SettingsFile)
	if s.file != "" {
		if err := os.WriteFile(path, []byte(s.file), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := config.Merge(fs, func(name string) string { return s.env[name] }, path); err != nil {
		return c, err
	}
	resolved := c
	return c, resolved.resolve()
}

func TestFlagThenEnvironmentThenFile(t *testing.T) {
	got, err := load(t, source{
		args: []string{"-L", "flag:1"},
		env:  map[string]string{"FOXMQ_MQTT_ADDR": "env:1", "FOXMQ_CLUSTER_ADDR": "env:2", "FOXMQ_ADMIN_ADDR": ""},
		file: "mqtt-addr = 'file:1'\ncluster-addr = 'file:2'\nadmin-addr = 'file:3'\n",
	})
	if err != nil {
		t.Fatal(err)
	}
	want, _ := load(t, source{})
	want.MQTTAddr, want.ClusterAddr, want.AdminAddr = "flag:1", "env:2", "file:3"
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

// another returns a value for a setting that is not its default.
func another(tag reflect.StructTag, of reflect.Type) string {
	switch kind := tag.Get("is"); {
	case tag.Get("of") != "":
		choices := strings.Split(tag.Get("of"), ",")
		return choices[len(choices)-1]
	case kind == "host:port":
		return "[::1]:7"
	case kind == "token":
		return "0123456789abcdef"
	case kind == "networks":
		return "10.0.0.0/8,::1/128"
	case kind == "origins":
		return "https://a.example,http://b.example:8000"
	case kind == "time,size":
		return "24h,10GiB"
	case kind == "bytes":
		return "3MiB"
	case strings.HasSuffix(tag.Get("to"), "s"): // a time that is limited to seconds
		return "11ms"
	case of.Kind() == reflect.Bool:
		return "true"
	}
	return "11" // a number, a time, or a text
}

// TestEverySettingFromEverySource: a flag, a variable and a line of foxmq.toml do the same.
func TestEverySettingFromEverySource(t *testing.T) {
	flags, env, file := source{}, source{env: map[string]string{}}, source{}
	for f := range reflect.TypeFor[Options]().Fields() {
		if name := f.Tag.Get("flag"); name != "" {
			value := another(f.Tag, f.Type)
			flags.args = append(flags.args, "--"+name+"="+value)
			env.env[variable(name)] = value
			file.file += name + " = '" + value + "'\n"
		}
	}
	want, _ := load(t, flags) // some of them do not go together
	usual, _ := load(t, source{})
	for f := range reflect.TypeFor[Options]().Fields() {
		got, def := reflect.ValueOf(want).FieldByIndex(f.Index), reflect.ValueOf(usual).FieldByIndex(f.Index)
		if f.Tag.Get("flag") != "" && reflect.DeepEqual(got.Interface(), def.Interface()) {
			t.Errorf("the flag does not change %s", f.Name)
		}
	}
	for what, s := range map[string]source{"the environment": env, "the file": file} {
		got, _ := load(t, s)
		if s.file != "" {
			got.MessageExpiry = want.MessageExpiry // the node reads that line itself, to follow its changes
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got\n%+v\nand from the flags\n%+v", what, got, want)
		}
	}
}

// variable returns the environment variable of a flag.
func variable(flag string) string {
	if flag == "log" {
		return "FOXMQ_LOG_FORMAT" // FOXMQ_LOG is the level
	}
	return "FOXMQ_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

func TestFlagsTakeTheirDefaults(t *testing.T) {
	var c Options
	fs := pflag.NewFlagSet("run", pflag.ContinueOnError)
	config.Bind(fs, &c)
	want := c
	fs.VisitAll(func(f *pflag.Flag) {
		if f.DefValue == "" {
			return
		}
		if err := f.Value.Set(f.DefValue); err != nil {
			t.Errorf("--%s does not take its own default: %v", f.Name, err)
		}
	})
	if !reflect.DeepEqual(c, want) {
		t.Errorf("the defaults become %+v", c)
	}
}

// TestZeroIsTheDefault: a zero field gets the default of foxmq run, except for the addresses.
func TestZeroIsTheDefault(t *testing.T) {
	var got Options
	if err := got.resolve(); err != nil {
		t.Fatal(err)
	}
	want, _ := load(t, source{})
	if err := want.resolve(); err != nil {
		t.Fatal(err)
	}
	want.MQTTAddr, want.AdminAddr, want.ClusterAddr = "127.0.0.1:0", "", ""
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestOffIsZero(t *testing.T) {
	fromFlags, err := load(t, source{args: []string{
		"--sys-interval=0", "--node-timeout=0", "--max-keep-alive=0", "--ban-after=0",
	}})
	if err != nil {
		t.Fatal(err)
	}
	program := Options{SysInterval: Off, NodeTimeout: Off, MaxKeepAlive: Off}
	for _, o := range []*Options{&fromFlags, &program} {
		err := o.resolve()
		if err != nil || o.SysInterval != 0 || o.NodeTimeout != 0 || o.MaxKeepAlive != 0 || o.BanAfter != 0 {
			t.Errorf("%+v, %v", o, err)
		}
	}
	bad := Options{MaxInflight: 70_000}
	if _, err := New(bad); err == nil || !strings.Contains(err.Error(), "MaxInflight: want a number from 1 to 65535") {
		t.Errorf("out of bounds: %v", err)
	}
}

func TestNumbersAndBooleansInTheFile(t *testing.T) {
	c, err := load(t, source{file: "max-inflight = 9\nallow-anonymous-login = true\nconnect-timeout = 90\n"})
	if err != nil || c.MaxInflight != 9 || !c.AllowAnonymousLogin || c.ConnectTimeout != 90*time.Second {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestOtherNamesInTheEnvironment(t *testing.T) {
	c, err := load(t, source{env: map[string]string{
		"SECRET_KEY": "aa", "FOXMQ_LOG": "debug", "FOXMQ_LOG_FORMAT": "json",
	}})
	if err != nil || c.SecretKey != "aa" || c.LogFormat != "json" {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestErrorsNameTheirSource(t *testing.T) {
	for _, test := range []struct {
		source source
		want   string
	}{
		{source{args: []string{"--max-inflight=0"}}, "want a number from 1 to 65535"},
		{source{args: []string{"--max-publish-rate=0.33"}}, "want a whole number from 0 to"},
		{source{args: []string{"--log=xml"}}, "want one of full, compact, pretty, json"},
		{source{args: []string{"--mqtt-addr=1883"}}, "want host:port"},
		{source{args: []string{"--max-packet-size=1TiB"}}, "want a size from 1KiB to 16MiB"},
		{source{args: []string{"--max-pending-bytes=99999999999GiB"}}, "want a size"},
		{source{args: []string{"--connect-timeout=-1s"}}, "want a time from 1s to 3600s"},
		{source{env: map[string]string{"FOXMQ_MAX_INFLIGHT": "x"}}, "FOXMQ_MAX_INFLIGHT: want a number"},
		{
			source{env: map[string]string{"FOXMQ_SILENT_CONNECT_ERRORS": "x"}},
			"_SILENT_CONNECT_ERRORS: want true or false",
		},
		{source{file: "\nmax-inflight = 0\n"}, "foxmq.toml:2: max-inflight: want a number"},
		{source{file: "log = 'json'\nlogs = 1\n"}, `foxmq.toml:2: unknown key "logs"`},
		{source{file: "[log]\nformat = 'json'\n"}, "foxmq.toml:1: log: want a string, a number or a boolean"},
		{source{file: "log = [\n"}, "foxmq.toml:1: "},
		{source{args: []string{"-k", "aa", "-f", "f"}}, "both secret-key and secret-key-file are set"},
		{source{args: []string{"--node-timeout=20ms"}}, "node-timeout is less than 1s"},
		{
			source{args: []string{"--max-packet-size=1MiB", "--max-pending-bytes=1MiB"}},
			"max-pending-bytes is less than max-packet-size plus 320 bytes",
		},
		{
			source{args: []string{"--max-packet-size=1MiB", "--max-queued-bytes=1MiB"}},
			"max-queued-bytes is less than max-packet-size plus 320 bytes",
		},
		{
			source{args: []string{"--max-queued-bytes-total=1KiB"}},
			"max-queued-bytes-total is less than max-packet-size plus 320 bytes",
		},
		{source{args: []string{"--tls-key-file=f"}}, "tls-key-file needs tls-cert-file"},
		{source{args: []string{"--tls-client-crl-file=f"}}, "tls-client-crl-file needs tls-client-ca-file"},
		{source{args: []string{"--tls-username-from-cert"}}, "tls-username-from-cert needs tls-client-ca-file"},
		{source{args: []string{"--trusted-proxies=::1,10.0.0.0/33"}}, `"10.0.0.0/33" is not a network`},
		{source{args: []string{"--trusted-proxies=localhost"}}, `"localhost" is not a network`},
		{source{args: []string{"--websockets-origins=example.org"}}, `"example.org" is not an origin`},
		{source{args: []string{"--websockets-origins=https://example.org/"}}, "is not an origin"},
		{source{args: []string{"--server-name="}}, "want a host name or an IP address"},
	} {
		if _, err := load(t, test.source); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%v: %v, want %s", test.source, err, test.want)
		}
	}
}

func TestMistakesInListeners(t *testing.T) {
	const table = "[[listener]]\nname = 'a'\naddress = ':1'\n"
	const plain, secure = table + "kind = 'mqtt'\n", table + "kind = 'mqtts'\n"
	for text, want := range map[string]string{
		table:                                        ":1: [[listener]]: kind: want one of",
		table + "kind = 'tcp'":                       ":4: [[listener]]: kind: want one of",
		"[[listener]]\nname = 'a b'":                 "name: want up to 64",
		"[[listener]]\nname = 'a'\nkind = 'ws'":      "address: want host:port",
		plain + "port = 1":                           `:5: [[listener]]: unknown key "port"`,
		plain + "max-connections = [1]":              ":5: [[listener]]: max-connections: want a string",
		plain + "tls-client-ca-file = 'a'":           "the kind mqtt has no TLS",
		plain + "proxy-protocol = true":              "needs trusted-proxies",
		plain + "username-from-proxy = true":         "needs proxy-protocol",
		plain + "trusted-proxies = ['::1', 'x']":     `"x" is not a network`,
		secure + "tls-require-client-cert = true":    "needs tls-client-ca-file",
		secure + "tls-cert-file = ['a', 'b']":        "one key file for each",
		plain + strings.Replace(secure, "a", "A", 1): `unknown key "nAme"`,
		plain + secure:                               "two [[listener]] tables have that name",
		strings.Replace(plain, "'a'", "'mqtt'", 1):   "the listener of mqtt-addr has that name",
	} {
		if _, err := load(t, source{file: text}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}

	program := Options{Listeners: []Listener{{Name: "a", Kind: "tcp", Address: ":1"}}}
	if err := program.Validate(); err == nil || !strings.Contains(err.Error(), `listener "a": Kind: want one of`) {
		t.Error(err)
	}
}

func TestNoErrorRepeatsTheKey(t *testing.T) {
	_, err := load(t, source{file: "secret-key = [\"5ec2e7\"]\n"})
	if err == nil || strings.Contains(err.Error(), "5ec2e7") {
		t.Errorf("the error is %v", err)
	}
}

func TestNetworks(t *testing.T) {
	c, err := load(t, source{
		args: []string{"--trusted-proxies= 10.1.2.3/8, ::1,192.0.2.1,,2001:db8::/32,::ffff:192.0.2.2"},
	})
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"10.0.0.0/8", "::1/128", "192.0.2.1/32", "2001:db8::/32", "192.0.2.2/32"}
	var got []string
	for _, p := range c.TrustedProxies {
		got = append(got, p.String())
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestExamplesLoad(t *testing.T) {
	const exampleDir = "foxmq.d.example"
	o, err := Load(exampleDir)
	want, _ := load(t, source{})
	want.Dir, want.SourcesFile = exampleDir, filepath.Join(exampleDir, config.SettingsFile)
	if err != nil || !reflect.DeepEqual(o, want) {
		t.Errorf("the settings are not the defaults: %+v, %v", o, err)
	}
	book, err := addressbook.Load(filepath.Join(exampleDir, config.AddressBookFile))
	if err != nil || len(book.Members) != 4 {
		t.Errorf("the address book: %v", err)
	}
	store, err := users.Open(users.Config{
		UsersFile:       filepath.Join(exampleDir, config.UsersFile),
		PermissionsFile: filepath.Join(exampleDir, config.PermissionsFile),
	})
	if err != nil || store.Users() != 0 || store.AllowAnonymous() {
		t.Errorf("users and permissions: %v", err)
	}
}

// parseSources returns the files that match the patterns, without tests.
func parseSources(t *testing.T, patterns ...string) (files []*ast.File) {
	t.Helper()
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(pattern)
		if len(paths) == 0 {
			t.Fatalf("no file matches %s", pattern)
		}

		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
		}
	}
	return files
}

// selectorsRead returns each x.y whose value the files use, other than to validate it.
func selectorsRead(files []*ast.File) (read []*ast.SelectorExpr) {
	assigned := map[ast.Expr]bool{}
	for _, file := range files {
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				return !strings.EqualFold(n.Name.Name, "validate")
			case *ast.AssignStmt:
				for _, left := range n.Lhs {
					assigned[left] = true
				}
			case *ast.SelectorExpr:
				if !assigned[n] {
					read = append(read, n)
				}
			}
			return true
		})
	}
	return read
}

// TestEveryOptionIsUsed fails for a field of Options that is declared, and perhaps validated, but
// passed on to nothing, or only to a field that nothing reads.
func TestEveryOptionIsUsed(t *testing.T) {
	// New takes the hooks, and the daemon the format of the log.
	files := parseSources(t,
		"options_parts.go", "options_listeners.go", "server.go", "cmd/foxmq/internal/nodecmd/run.go")
	used := map[string]bool{}
	for _, s := range selectorsRead(files) {
		if types.ExprString(s.X) == "o" {
			used[s.Sel.Name] = true
		}
	}
	for f := range reflect.TypeFor[Options]().Fields() {
		if !used[f.Name] {
			t.Errorf("nothing uses Options.%s", f.Name)
		}
	}

	copies := copiedFields(files[0])
	if len(copies) < 10 {
		t.Fatalf("the settings go to only %d packages: has the translation moved?", len(copies))
	}
	for folder, fields := range copies {
		readers := []string{folder + "/*.go"}
		if folder == "internal/mqtt/topic" { // its Settings are for the rules of users, too
			readers = append(readers, "internal/users/*.go")
		}

		read := selectorsRead(parseSources(t, readers...))
		for _, field := range fields {
			if !slices.ContainsFunc(read, func(s *ast.SelectorExpr) bool { return s.Sel.Name == field }) {
				t.Errorf("%s gets %s, but never reads it", folder, field)
			}
		}
	}
}

// copiedFields returns the fields that a file sets in other packages' structs, by the package's folder.
func copiedFields(file *ast.File) map[string][]string {
	folders := map[string]string{}
	for _, spec := range file.Imports {
		folder := strings.TrimPrefix(strings.Trim(spec.Path.Value, `"`), "github.com/foxmq/foxmq/")
		folders[filepath.Base(folder)] = folder
	}

	fields := map[string][]string{}
	for n := range ast.Preorder(file) {
		literal, ok := n.(*ast.CompositeLit)
		if !ok {
			continue
		}

		name, _, _ := strings.Cut(types.ExprString(literal.Type), ".")
		for _, element := range literal.Elts {
			key := types.ExprString(element.(*ast.KeyValueExpr).Key)
			fields[folders[name]] = append(fields[folders[name]], key)
		}
	}
	return fields
}

// TestSettingsReachTheirFields sets one setting at a time, and expects it in the field of the
// same name.
func TestSettingsReachTheirFields(t *testing.T) {
	found := 0
	for f := range reflect.TypeFor[Options]().Fields() {
		if f.Tag.Get("flag") == "" {
			continue
		}

		// It may conflict with a default.
		o, _ := load(t, source{args: []string{"--" + f.Tag.Get("flag") + "=" + another(f.Tag, f.Type)}})
		parts := o.parts()
		want := reflect.ValueOf(o).FieldByIndex(f.Index)
		for _, config := range []any{
			parts, parts.Identity, parts.Liveness, parts.Listeners, parts.Logins, parts.Broker,
			o.brokerLimits(), o.statusLimits(),
		} {
			if got := reflect.ValueOf(config).FieldByName(f.Name); got.IsValid() {
				if found++; !reflect.DeepEqual(got.Interface(), want.Interface()) {
					t.Errorf("%T.%s is %v, want %v", config, f.Name, got, want)
				}
			}
		}
	}
	if found < 67 {
		t.Errorf("only %d fields have the name of a setting: check the renamed ones here", found)
	}
}

func TestSettingsReachFieldsOfOtherNames(t *testing.T) {
	o, err := load(t, source{args: strings.Fields(`--durability sync --max-disk 1GiB --linger 200ms --sync-interval 3s
		--max-pending-bytes 50MiB --level-delay 4s --require-trust --backup-dir b --backup-every 5s --backup-keep 6
		--keep-stream 1h --keep-stream-except a --max-connections-per-address 7 --unlisted-names refuse
		--allow-anonymous-login --silent-connect-errors --connect-timeout 8s --denied-publish drop
		--denied-subscribe ignore --stall-dispatch local --max-inflight-out 9 --emqx-topics --sys-interval 0
		--node-timeout 2s`)})
	if err := errors.Join(err, o.resolve()); err != nil {
		t.Fatal(err)
	}

	p := o.parts()
	got := fmt.Sprintln(p.Store.Durability == store.Sync, p.Store.MaxBytes>>20, p.Store.FlushInterval) +
		fmt.Sprintln(p.Node.Syncs, p.Node.PoolBytes>>20, p.Node.RiseAfter, p.Node.Linger, p.Node.NodeTimeout) +
		fmt.Sprintln(p.Backups.Dir, p.Backups.Every, p.Backups.Keep, p.History.Keep, p.History.Except) +
		fmt.Sprintln(p.Guard.MaxConnections, p.Logins.SourcesTimeout, o.brokerLimits().SendMaximum) +
		fmt.Sprintln(p.Logins.RefusesUnlisted, p.Logins.AllowAnonymous, p.Logins.Silent, p.Trust.Required) +
		fmt.Sprintln(p.Broker.DropDenied, p.Broker.IgnoreDenied, p.Broker.StallDispatchLocal) +
		fmt.Sprintln(p.Topics.EMQX, p.Topics.Sparkplug, p.Topics.NoStatistics)
	const want = "true 1024 3s\n" +
		"true 50 4s 200ms 2s\n" +
		"b 5s 6 1h [a]\n" +
		"7 8s 9\n" +
		"true true true true\n" +
		"true true true\n" +
		"true false true\n"
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
