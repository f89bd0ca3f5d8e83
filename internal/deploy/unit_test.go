package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestTheCheckGetsTheUnitsArgumentsAndVariables(t *testing.T) {
	file := filepath.Join(t.TempDir(), "variables")
	os.WriteFile(file, []byte("# A=0\r\nMORE = '--mqtts --quic'\r\nDATA=/srv/data\n"), 0o600)
	shown := `ExecStart={ path=foxmq ; argv[]=foxmq run /etc/foxmq --data-dir ${DATA} $MORE ; ignore_errors=no }
Environment=DATA=/var/lib/foxmq "FOXMQ_TLS_CERT_FILE=/etc/foxmq/a \"b\"" OTHER=/etc/foxmq2
EnvironmentFiles=` + file + ` (ignore_errors=no)
User=foxmq
LoadState=loaded`

	u, err := parseUnit(shown)
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(relocate(u.args, "/copy"), " "); got != "/copy --data-dir /srv/data --mqtts --quic" {
		t.Errorf("arguments: %s", got)
	}
	want := []string{`FOXMQ_TLS_CERT_FILE=/copy/a "b"`, "OTHER=/etc/foxmq2", "MORE=--mqtts --quic", "DATA=/srv/data"}
	if got := relocate(u.env, "/copy")[1:]; !slices.Equal(got, want) || u.dataDir != "/srv/data" {
		t.Errorf("variables: %q, data: %s", got, u.dataDir)
	}

	for old, other := range map[string]string{"run /etc/foxmq": "run /opt/foxmq", "=loaded": "=not-found"} {
		if _, err := parseUnit(strings.Replace(shown, old, other, 1)); err == nil {
			t.Errorf("no error for %s", other)
		}
	}
}

func TestAnEnvironmentFileMayHaveWildcards(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"2.env", "1.env", ".3.env", "4.env.old", "[5"} {
		os.WriteFile(filepath.Join(dir, name), []byte("FROM="+name), 0o600)
	}

	for pattern, want := range map[string]string{
		"*.env": "1.env 2.env", "[!1].e?v": "2.env", ".*.env": ".3.env", "[5": "[5", "none*": "",
	} {
		u, err := parseUnit(`ExecStart={ path=foxmq ; argv[]=foxmq run /etc/foxmq --data-dir /d ; ignore_errors=no }
LoadState=loaded
EnvironmentFiles=` + filepath.Join(dir, pattern) + " (ignore_errors=yes)")
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.ReplaceAll(strings.Join(u.env, " "), "FROM=", ""); got != want {
			t.Errorf("%s reads %q, want %q", pattern, got, want)
		}
	}
}

func TestArgumentsKeepTheirSpaces(t *testing.T) {
	packaged, dropIn := filepath.Join(t.TempDir(), "unit"), filepath.Join(t.TempDir(), "override.conf")
	os.WriteFile(packaged, []byte("[Service]\nExecStart=foxmq run /etc/foxmq --data-dir '/no longer'\n"), 0o600)

	for _, c := range []struct{ written, shown, want string }{
		{`--data-dir "/a b" --quic`, "--data-dir /a b --quic", "--data-dir|/a b|--quic"},
		{"--data-dir='/a  b' \\\r\n# no\r\n  --x ''", "--data-dir=/a  b --x ", "--data-dir=/a  b|--x|"},
		{`--data-dir /a\x20b\sc "\"\\s"`, `--data-dir /a b c "\s`, `--data-dir|/a b c|"\s`},
		{"--data-dir %S/a", "--data-dir /var/lib/a", "--data-dir|/var/lib/a"},
		{"$MORE $$a b$c", "$MORE $$a b$c", "--data-dir|/a b|$a|b$c"},
		{`--data-dir "%S/a b"`, "--data-dir /var/lib/a b", "cannot tell apart"},
		{`--data-dir "/not loaded"`, "--data-dir /a", "cannot tell apart"},
	} {
		os.WriteFile(dropIn, []byte("[Service]\nExecStart=\nExecStart = -foxmq run /etc/foxmq "+c.written), 0o600)
		u, err := parseUnit(`ExecStart={ path=foxmq ; argv[]=foxmq run /etc/foxmq ` + c.shown + ` ; ignore_errors=yes }
Environment="MORE=--data-dir '/a b'"
LoadState=loaded
FragmentPath=` + packaged + "\nDropInPaths=" + dropIn)
		if got := fmt.Sprint(err); err != nil && !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %s", c.written, got)
		} else if err == nil && strings.Join(u.args[1:], "|") != c.want {
			t.Errorf("%s: %q", c.written, u.args)
		}
	}
}

func TestWhatIsUsualInASiteIsNoWarning(t *testing.T) {
	got := warningsIn(`foxmq: warning: only users of the whole cluster can log in
foxmq: warning: /etc/foxmq/address-book.toml: a node has moved since the cluster was founded; every node needs this
foxmq: warning: no node reads user.toml
ok`)
	if !slices.Equal(got, []string{"no node reads user.toml"}) {
		t.Errorf("warnings: %q", got)
	}
}

func TestAQuotedLogIsIndented(t *testing.T) {
	if got := quoteLog("INFO started\nfoxmq: error: listen"); got != "\n  INFO started\n  error: listen" {
		t.Errorf("the log is %q", got)
	}
}
