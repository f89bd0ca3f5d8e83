package nodecmd

import (
	"context"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/test/kit"
)

// stoppedNode is a host that does not answer.
type stoppedNode struct{ setup.Node }

func (stoppedNode) Members(context.Context) (admin.MemberList, error) {
	return admin.MemberList{}, errors.New("stopped")
}

func (stoppedNode) Files(context.Context, []string) (admin.FileList, error) {
	return admin.FileList{}, errors.New("stopped")
}

// checkedSite is a site of two hosts that do not run.
type checkedSite struct {
	t   *testing.T
	dir string
}

func newCheckedSite(t *testing.T) checkedSite {
	s := checkedSite{t, filepath.Join(t.TempDir(), "site")}
	s.run("a", "b")
	return s
}

func (s checkedSite) write(name, text string) {
	kit.Must(s.t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
}

// run returns the error or the warnings of a run, with paths relative to the site.
func (s checkedSite) run(hosts ...string) string {
	cfg := siteConfig(s.dir)
	cfg.Connect = func(string, string, *x509.CertPool) setup.Node { return stoppedNode{} }
	report, err := setup.Run(s.t.Context(), cfg, &setup.Request{Hosts: hosts})

	var said string
	if err != nil {
		said = "error: " + err.Error()
	} else {
		said = strings.Join(report.Warnings, "\n")
	}
	return filepath.ToSlash(strings.ReplaceAll(said, s.dir+string(filepath.Separator), ""))
}

// expect fails unless a run says one line, with this beginning.
func (s checkedSite) expect(want string) {
	s.t.Helper()
	if said := s.run(); !strings.HasPrefix(said, want) || strings.Contains(said, "\n") {
		s.t.Errorf("setup says %q, want %q", said, want)
	}
}

func TestSetupRefusesWhatNoHostStartsWith(t *testing.T) {
	s := newCheckedSite(t)
	for settings, want := range map[string]string{
		"\ntls-client-ca-file = '$CONFIG_DIR/none.crt'":         ":2: tls-client-ca-file names none.crt",
		"tls-client-ca-file = 'ca.crt'":                         ":1: tls-client-ca-file",
		"tls-require-client-cert = true":                        ": tls-require-client-cert needs",
		"[limits]\n\nnone = 1":                                  ":3: ",
		"[[source]]\ntype = 'jwt'\nsecrt = { variable = 'A' }":  ":3: ",
		"data-dir = '/srv/foxmq'\nbackup-dir = '/srv/foxmq/in'": ": backup-dir",
	} {
		s.write("common/foxmq.toml", settings)
		s.expect("error: common/foxmq.toml" + want)
	}

	s.write("common/foxmq.toml", "mqtts = true")
	s.write("hosts/b/users.toml", "[users")
	s.expect("error: hosts/b/users.toml:1")
}

func TestSetupLeavesToHostsWhatOnlyTheyKnow(t *testing.T) {
	t.Setenv("FOXMQ_MAX_INFLIGHT", "many")
	t.Setenv("FOXMQ_UNKNOWN", "x")
	t.Setenv("FOXMQ_SECRET", "short")
	t.Setenv("FOXMQ_MAX_MEMORY", "")
	s := newCheckedSite(t)
	s.write("common/bridges.toml", "[[bridge]]\nname = 'hook'\nout = [{ filter = 'a' }]\n"+
		"[bridge.webhook]\nurl = 'https://hook.invalid'\nsecret-headers.Authorization.variable = 'BRIDGE_NOT_HERE'")

	for _, settings := range []string{
		"tls-cert-file = '/etc/ssl/x.pem'\ntls-key-file = '/etc/ssl/x.key'\ntls-client-ca-file = 'C:\\ca.crt'",
		"admin-addr = 'inner.invalid:9883'\nmax-queued-bytes-total = '100GiB'",
		"[[source]]\ntype = 'jwt'\nsecret = { variable = 'FOXMQ_SECRET' }",
		"[[source]]\ntype = 'jwt'\n[source.secret]\nvariable = 'NOT_HERE'",
		"[[source]]\ntype = 'mosquitto'\npassword-file = '/etc/mosquitto/none'",
	} {
		s.write("common/foxmq.toml", settings)
		if said := s.run(); said != "" {
			t.Errorf("with %q, setup says %q", settings, said)
		}
	}

	// An earlier release has spread this setting, and the operator has put its file on the hosts.
	const earlier = "tls-client-ca-file = '$CONFIG_DIR/devices.crt'\n"
	s.write("common/foxmq.toml", earlier)
	s.write("hosts/a/foxmq.toml", earlier)
	if said := s.run(); strings.HasPrefix(said, "error") || !strings.Contains(said, "devices.crt") {
		t.Errorf("setup says %q", said)
	}
}

func TestSetupOnlyWarnsOfWhatTheFlagsOfAHostMayMend(t *testing.T) {
	s := newCheckedSite(t)
	const setting = "tls-require-client-cert = true\n"
	text, err := os.ReadFile(filepath.Join(s.dir, "hosts/b/foxmq.toml"))
	kit.Must(t, err)
	s.write("hosts/b/foxmq.toml", string(text)+setting)
	s.expect("hosts/b/foxmq.toml: tls-require-client-cert needs")

	// It is new to the other host.
	s.write("common/foxmq.toml", setting)
	s.expect("error: on a: common/foxmq.toml: tls-require-client-cert needs")
}

func TestSetupShowsAWarningOnce(t *testing.T) {
	s := newCheckedSite(t)
	s.write("common/secret", "short")
	s.write("common/foxmq.toml", "[[source]]\ntype = 'jwt'\nsecret = { file = '$CONFIG_DIR/secret' }")
	s.expect("secret for tokens is short")
}

func TestSetupWarnsOfATrustedListenerThatOthersReach(t *testing.T) {
	const table = "[[listener]]\nname = 'open'\nkind = 'mqtts'\naddress = "
	s := newCheckedSite(t)
	s.write("common/users.toml", "[[access]]\naction = 'trust'\nlisteners = ['open']")
	s.write("common/foxmq.toml", table+"':1884'")
	if said := s.run(); !strings.Contains(said, "trusts everybody") {
		t.Errorf("setup says %q", said)
	}

	s.write("common/foxmq.toml", table+"'127.0.0.1:1884'")
	if said := s.run(); strings.Contains(said, "trusts everybody") {
		t.Errorf("setup says %q", said)
	}
}

func TestSetupNamesAMisnamedFileOnce(t *testing.T) {
	s := newCheckedSite(t)
	s.write("common/trust.toml.txt", "off = true")
	s.expect("common/trust.toml.txt: ")
}
