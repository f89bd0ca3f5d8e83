package setup

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"testing"
)

// table returns the text of a [[listener]] table.
func table(name, kind, address string, more ...string) string {
	return fmt.Sprintf("[[listener]]\nname = %q\nkind = %q\naddress = %q\n%s\n",
		name, kind, address, strings.Join(more, "\n"))
}

// pairs returns the keys of a table for files that each have a certificate and its key.
func pairs(names ...string) string {
	list := "['$CONFIG_DIR/" + strings.Join(names, "', '$CONFIG_DIR/") + "']"
	return "tls-cert-file = " + list + "\ntls-key-file = " + list
}

// warnings runs setup, and returns its warnings.
func (f *fixture) warnings(r Request) string {
	f.t.Helper()
	report, err := Run(f.t.Context(), f.Config, &r)
	f.must(err)
	return strings.Join(report.Warnings, "\n")
}

func TestTablesAndTheirFilesReachTheHosts(t *testing.T) {
	f := foundedSite(t)
	tables := table("web", "wss", ":443", pairs("tls.pem", "certs/public.pem"))
	f.write(commonSettings, tables)
	f.refuse(Request{}, "foxmq.toml:5: listener[0].tls-cert-file[1] names certs/public.pem")

	f.write("common/certs/public.pem", f.read("hosts/a/tls.pem"))
	f.expectNoWarning(Request{})
	f.expect("hosts/b/foxmq.toml", tables)
	info, err := os.Stat(f.path("hosts/b/certs/public.pem"))
	f.must(err)
	if info.Mode() != fs.FileMode(secretMode) && runtime.GOOS != "windows" {
		t.Errorf("the key has the mode %v", info.Mode())
	}

	// Only the hosts know these files.
	f.write(commonSettings, table("web", "wss", ":443", strings.ReplaceAll(pairs("a", "b"), "$CONFIG_DIR", "/none")))
	f.expectNoWarning(Request{})
}

func TestEnvNamesATableIfNoOtherListenerIsReached(t *testing.T) {
	const off = "mqtts = false\n"
	plain := table("plain", "mqtt", ":1")
	proxied := table("proxied", "mqtts", ":2", "proxy-protocol = true", "trusted-proxies = '192.0.2.9'")
	devices := table("devices", "mqtts", ":3",
		"tls-client-ca-file = '$CONFIG_DIR/ca.crt'", "tls-require-client-cert = true")

	f := emptySite(t)
	f.run(Request{Hosts: []string{"192.0.2.1"}})
	for settings, want := range map[string]string{
		plain:                                   "mqtts://192.0.2.1:8883",
		off + proxied + devices + plain:         "mqtt://192.0.2.1:1",
		off + plain + table("web", "wss", ":4"): "wss://192.0.2.1:4",

		off + table("own", "mqtts", ":5", pairs("tls.pem")) + table("node", "quic", ":6"): "quic://192.0.2.1:6",
		off + table("six", "mqtts", "[::]:7") + plain:                                     "mqtt://192.0.2.1:1",
		"exact-addresses = true\nmqtts-addr = '[::]:8'\n" + plain:                         "mqtt://192.0.2.1:1",
		off + table("local", "mqtt", "localhost:9") + table("socket", "unix", "/run/a:9"): "",
	} {
		f.write(commonSettings, settings)
		isWarned := strings.Contains(f.warnings(Request{}), "reach no MQTT listener")
		env := strings.ReplaceAll(f.read(EnvFile), "'", "")
		if !strings.Contains(env, "FOXMQ_SERVER="+want+"\n") || isWarned != (want == "") {
			t.Errorf("with %q, want %q; warned: %v\n%s", settings, want, isWarned, env)
		}
	}
}

func TestTablesOfHostsOnOneMachineListenApart(t *testing.T) {
	f := emptySite(t)
	f.write(commonSettings, "mqtts = false\n"+table("near", "quic", "127.0.0.2:0")+table("all", "mqtt", ":1")+
		table("four", "ws", "0.0.0.0:2")+table("socket", "unix", "$CONFIG_DIR/socket"))
	if said := f.warnings(Request{Hosts: []string{"127.0.0.2", "127.0.0.3"}}); strings.Contains(said, "share") {
		t.Errorf("setup warns: %s", said)
	}
	f.expect("hosts/127.0.0.3/foxmq.toml", table("all", "mqtt", "127.0.0.3:1")+table("four", "ws", "127.0.0.3:2"))
	f.expect(EnvFile, "mqtt://127.0.0.2:1,mqtt://127.0.0.3:1")

	for _, settings := range []string{
		table("x", "mqtt", "127.0.0.1:1"),
		table("x", "unix", "/run/foxmq/socket"),
		table("four", "mqtt", "0.0.0.0:1") + table("x", "mqtt", "[::]:1"),
		"listener = [{ name = 'x', kind = 'mqtt', address = ':1' }]",
	} {
		f.write(commonSettings, settings)
		f.run(Request{}, `of listener "x", so only one of them starts`)
	}
}

func TestATableMayTakeThePlaceOfSetupsListener(t *testing.T) {
	f := emptySite(t)
	f.write(commonSettings, table("devices", "mqtts", "0.0.0.0:8883"))
	f.expectNoWarning(Request{Hosts: founders})
	f.expect(EnvFile, "mqtts://a:8883")

	f.write(commonSettings, table("mqtts", "mqtts", ":8884"))
	f.expectNoWarning(Request{})
	f.expect(EnvFile, "mqtts://a:8884")

	f.write(commonSettings, "mqtts = true\n"+table("devices", "mqtts", ":8883"))
	f.refuse(Request{}, "cannot both listen")
}

func TestSetupsListenerServesBothVersionsDespiteExactAddresses(t *testing.T) {
	f := emptySite(t)
	f.write(commonSettings, "exact-addresses = true\nmqtt-addr = '0.0.0.0:1883'")
	f.run(Request{Hosts: []string{"a", "2001:db8::1"}})
	f.expect("hosts/a/foxmq.toml", `mqtts-addr = ":8883"`)
	f.expect("hosts/a/foxmq.toml", "mqtt-addr = '0.0.0.0:1883'")
	f.expect(EnvFile, "mqtts://[2001:db8::1]:8883")
}

func TestATableThatOpensTheSiteWarnsOnce(t *testing.T) {
	const source = "[[source]]\ntype = 'mosquitto'\nunlisted-users = 'anonymous'\nallow-anonymous = true\n" +
		"listeners = ['open']\n"

	f := foundedSite(t)
	f.write(commonSettings, source+table("open", "mqtt", "127.0.0.1:1883")+table("guarded", "wss", ":443"))
	f.expectNoWarning(Request{})

	f.write(commonSettings, source+table("open", "ws", "127.0.0.1:1883", "trusted-proxies = '127.0.0.1'"))
	f.run(Request{}, `clients of listener "open" without a password`)

	f.write(commonSettings, source+table("open", "mqtts", ":1883",
		"tls-client-ca-file = '$CONFIG_DIR/ca.crt'", "tls-require-client-cert = true"))
	f.expectNoWarning(Request{})

	f.write(commonSettings, source+table("open", "mqtt", ":1883"))
	f.run(Request{}, `listener "open" has no TLS`, `clients of listener "open" without a password`)
	f.expectNoWarning(Request{})
}

func TestSetupSaysThatImportedUsersLackItsListener(t *testing.T) {
	const source = "[[source]]\ntype = 'mosquitto'\npassword-file = '/etc/mosquitto/none'\n"
	local := table("local", "mqtt", "127.0.0.1:1883")

	f := emptySite(t)
	f.write(commonSettings, local+source+"listeners = ['local', 'mqtts']")
	f.expectNoWarning(Request{Hosts: []string{"a"}})
	f.write(commonSettings, local+source+"listeners = ['local']")
	f.run(Request{}, `add "mqtts" to their source's key listeners`)
}

func TestOneCertificateOfATableMustNameTheHost(t *testing.T) {
	other := emptySite(t)
	other.run(Request{Hosts: []string{"mqtt.example.org"}})

	f := foundedSite(t)
	f.write("common/a.pem", f.read("hosts/a/tls.pem"))
	f.write("common/public.pem", other.read("hosts/mqtt.example.org/tls.pem"))
	f.write(commonSettings, table("web", "wss", ":443", pairs("public.pem", "a.pem")))
	f.refuse(Request{}, `on b, c, d: listener "web": none of`)

	f.write(commonSettings, table("web", "wss", ":443", pairs("public.pem")))
	f.run(Request{}, `listener "web": `, "public.pem does not name the host")

	f.write(commonSettings, table("web", "wss", ":443", pairs("public.pem", "tls.pem"))+
		table("local", "mqtts", "127.0.0.1:1", pairs("public.pem")))
	f.expectNoWarning(Request{})

	// A table without a certificate shows the node's.
	const node = "mqtts = false\ntls-cert-file = '$CONFIG_DIR/public.pem'\ntls-key-file = '$CONFIG_DIR/public.pem'\n"
	f.write(commonSettings, node+table("web", "wss", ":443"))
	f.run(Request{}, "tls-cert-file: ", "public.pem does not name the host")
}
