package spec

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// withList returns a bridge with that connector, and a secrets directory with that list of servers.
func withList(t *testing.T, list, table string) (p *Plan, dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range map[string]string{serversFile: list, "pw": "secret\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	plans, err := parse("out = [{ filter = 'a', to = 'a' }]\n" + table)
	if err != nil {
		t.Fatal(err)
	}
	return plans[0], dir
}

// expectListed checks whether a list allows bridges. It opens no connection.
func expectListed(t *testing.T, list string, want bool, tables ...string) {
	t.Helper()
	for _, table := range tables {
		p, dir := withList(t, list, table)
		if _, err := p.checkServers(filepath.Join(dir, serversFile)); (err == nil) != want {
			t.Errorf("%q with %s: got %v, want allowed = %v", list, table, err, want)
		}
	}
}

func redisWith(more string) string {
	return "redis = { server = 'r.invalid:6380', password.file = 'pw'" + more + " }"
}

func TestOneMemberCannotTurnOffTLS(t *testing.T) {
	for more, allowed := range map[string]bool{
		"": true, ", tls = true": true, ", tls = false": false, ", server-name = 'other.invalid'": false,
	} {
		p, dir := withList(t, "r.invalid:6380 tls=true password.file=pw\n", redisWith(more))
		if _, err := p.Load(loadNothing, "", dir, nil); (err == nil) != allowed {
			t.Errorf("with %q: %v", more, err)
		}
	}
}

func TestOneMemberCannotTurnOffTheCheckOfTheName(t *testing.T) {
	const strict = "[bridge.mqtt]\nurl = 'mqtts://s.invalid'\n"
	const relaxed = strict + "name-check = 'none'"
	expectListed(t, "mqtts://s.invalid tls=true", true, strict)
	expectListed(t, "mqtts://s.invalid tls=true", false, relaxed)
	expectListed(t, "mqtts://s.invalid name-check=common-name", false, relaxed)
	expectListed(t, "mqtts://s.invalid name-check=none", true, relaxed)
}

func TestEveryKindOfBridgeIsPinned(t *testing.T) {
	for _, kind := range []struct{ server, table, secret string }{
		{"s.invalid", "[bridge.redis]\nserver = 's.invalid'", "password"},
		{"s.invalid", "[bridge.kafka]\nbrokers = ['s.invalid']\nusername = 'u'", "password"},
		{"mqtts://s.invalid", "[bridge.mqtt]\nurl = 'mqtts://s.invalid'\nusername = 'u'", "password"},
		{"wss://s.invalid", "[bridge.mqtt]\nurl = 'wss://s.invalid'\nusername = 'u'", "password"},
		{"quic://s.invalid", "[bridge.mqtt]\nurl = 'quic://s.invalid'\nusername = 'u'", "password"},
		{"https://s.invalid/?a=b", "[bridge.webhook]\nurl = 'https://s.invalid/?a=b'", "secret"},
		{"https://s.invalid", "[bridge.webhook]\nurl = 'https://s.invalid'", "secret-headers.Authorization"},
	} {
		secret := kind.secret + ".file='pw'"
		choices := []string{
			secret, kind.secret + ".file='other'", kind.secret + ".variable='BRIDGE_A'",
			secret + " server-name='a'", secret + " server-name='b'", secret + " ca-file='a'", secret + " ca-file='b'",
			secret + " cert-file='a' key-file='a'", secret + " cert-file='a' key-file='b'",
		}
		for _, pinned := range choices {
			for _, used := range choices {
				table := kind.table + "\n" + strings.ReplaceAll(used, " ", "\n")
				expectListed(t, kind.server+" "+pinned, pinned == used, table)
			}
		}
	}
}

func TestPinnedSecretHasNoOtherWayOut(t *testing.T) {
	const list = `r.invalid:6380 password.file=pw
k.invalid tls=false sasl=scram-sha-256 password.file=pw
http://w.invalid tls=false secret.file=pw
https://bare.invalid`
	const login = "username = 'u', password.file = 'pw' }"

	expectListed(t, list, true,
		"kafka = { brokers = ['k.invalid'], tls = false, sasl = 'scram-sha-256', "+login,
		"webhook = { url = 'http://w.invalid', secret.file = 'pw' }",
		"webhook.url = 'https://bare.invalid'",
	)
	expectListed(t, list, false,
		"mqtt = { url = 'r.invalid:6380', "+login, // without a scheme there is no TLS
		"kafka = { brokers = ['r.invalid:6380'], tls = false, "+login,
		"kafka = { brokers = ['k.invalid'], tls = false, sasl = 'plain', "+login,
		"webhook = { url = 'http://w.invalid', secret-headers.A.file = 'pw' }",
		"webhook = { url = 'https://bare.invalid', secret-headers.A.file = 'pw' }",
		"webhook.url = 'http://bare.invalid'",
	)
}

func TestListWithoutSettingsAllowsAnySettings(t *testing.T) {
	const list = "Our servers\n; owner = ops\nr.invalid:6380 # tls=true\nhttp://w.invalid/my hook?tls=1\n"
	expectListed(t, list, true,
		redisWith(""), redisWith(", tls = false"), redisWith(", server-name = 'a', ca-file = 'b'"),
		"webhook = { url = 'http://w.invalid/my hook?tls=1', secret.file = 'pw' }",
	)
	expectListed(t, list, false, "webhook.url = 'http://w.invalid/my'")
}

func TestListAsPeopleSaveIt(t *testing.T) {
	for _, list := range []string{
		"\ufeffr.invalid:6380 password.file=pw\r\n\r\n",
		"# servers\rr.invalid:6380 password.file=pw\r",
		"\tr.invalid:6380\t\ttls=true\tpassword.file=pw  # the cache",
		"r.invalid:6380\u00a0tls=true\u00a0password.file=pw\u00a0",
		`r.invalid:6380  password.file = "pw", tls = true`,
	} {
		expectListed(t, list, true, redisWith(""))
		expectListed(t, list, false, redisWith(", tls = false"))
	}
}

func TestLineThatIsNotUnderstoodAllowsNothing(t *testing.T) {
	const server = "https://w.invalid/hook"
	for settings, want := range map[string]string{
		"tsl=true":            `unknown setting "tsl"`,
		"TLS=true":            `unknown setting "TLS"`,
		"secret=pw":           `unknown setting "secret"`,
		"tls=yes":             "tls: want true or false",
		"tls=false tls=true":  "tls is set twice",
		"tls":                 "want settings such as",
		"tls: true":           "want settings such as",
		"tls=true and more":   "want settings such as",
		"ca-file= tls=true":   "want settings such as",
		`ca-file="a tls=true`: "want settings such as",
		"{ tls = true }":      "want settings such as",
	} {
		line := server + " " + settings
		for _, url := range []string{server, line} {
			p, dir := withList(t, "# hooks\r\n"+line, "webhook.url = '"+url+"'")
			_, err := p.Load(loadNothing, "", dir, nil)
			if err == nil || !strings.Contains(err.Error(), "line 2 allows nothing: "+want) {
				t.Errorf("%s: got %v, want %s", line, err, want)
			}
		}
	}

	// A mistake in the only line with settings does not open the other lines.
	for _, line := range []string{"a.invalid tls=yes", "a.invalid,tls=true", "  tls=true"} {
		expectListed(t, "r.invalid:6380\n"+line, false, redisWith(", tls = false"))
	}
}

// loadNothing is a connector.Loader that accepts all settings.
func loadNothing(connector.Settings, connector.Bridge) (connector.Dial, error) { return nil, nil }
