package migrate

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// translate returns the text of all differences and files. test/migrate compares their effect with
// a real Mosquitto.
func translate(t *testing.T, text string) (written string, err error) {
	path := filepath.Join(t.TempDir(), "m.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	all, err := Mosquitto(path, "out", func(line string) { written += line + "\n" })
	for _, f := range all {
		written += string(f.Data)
	}
	return written, err
}

const bridge = "connection b\naddress example.org\ntopic a\n"

// The directory is later moved to /etc/foxmq or another machine, or mounted in a container.
func TestImportedDirectoryCanMove(t *testing.T) {
	written, err := translate(t, bridge+"remote_username u\nremote_password p")
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(written, abs("out")) || !strings.Contains(written, "'$CONFIG_DIR/admin-token'") {
		t.Errorf("the files must not name their own directory:\n%s", written)
	}
}

func TestUnenforceableOptionStopsTheImport(t *testing.T) {
	for _, line := range []string{
		"plugin auth.so", "auth_opt_password hunter2", "acl_fiel acl",
		"mount_point a/", "psk_hint h", "bind_interface lo",
		"require_certificate true", "use_username_as_clientid 1", "allow_anonymous False",
		"password_file", "max_connections many", "include_dir missing", "bridge_psk hunter2",
		"bridge_capath own", "bridge_cafile missing",
		"start_type manual", "topic a sideways", "topic {client}",
		"socket_domain ip4", "clientid_prefixes a*", "max_packet_size 1m",
		"listener 70000", "listener mqtt", "# note\racl_file acl",
	} {
		_, err := translate(t, "listener 1883\n"+bridge+line)
		if err == nil || !strings.Contains(err.Error(), "m.conf:5:") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", line, err)
		}
	}
	for _, text := range []string{
		"listener 1\nprotocol mqttsn", "certfile c\nlistener 1883", "connection b\ntopic a",
		"listener 1\nport 2\ncertfile c", bridge + bridge,
	} {
		if _, err := translate(t, text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestDifferencesAreReported(t *testing.T) {
	for _, c := range []struct{ text, want, not string }{
		{"password_file p", "only this machine can connect", "no counterpart"},
		{"listener 1\npassword_file p", "admitted may do everything", "nobody can log in"},
		{"listener 1\npassword_file p\nacl_file a", "default = 'deny'", "may do everything"},
		{"listener 1", "nobody can log in", "may do everything"},
		{"per_listener_settings true\nallow_anonymous true\nlistener 1", "follows no listener", "login = true"},
		{"max_queued_messages 200\nmax_queued_bytes 1000", "session_waiting stays 65536", "[limits]"},
		{"max_queued_messages 0", "session_waiting = 33554432\nsession_waiting_bytes = 10737418240\n", "stays"},
		{"max_queued_messages 70000\nmax_queued_bytes 9", "[limits]\nsession_waiting = 70000\n", "_waiting_bytes ="},
		{"max_queued_bytes 5000000000", "[limits]\nsession_waiting_bytes = 5000000000\n", "session_waiting ="},
		{"listener 1\nmax_qos 1", "max_qos: no counterpart", "left out"},
		{"listener 1\nlistener 2\nprotocol mqttsn", "only the protocols mqtt and websockets", "Unix socket"},
		{"listener 1\nlistener 0 /s\nprotocol websockets", "Unix socket supports neither", "only the protocols"},
		{"listener 1\nlistener 1 127.0.0.1", ":2: listener: left out: another listener has its port", "[[listener]]"},
		{"listener 1\nlistener 2\ncafile a\nrequire_certificate 1", "has no TLS without certfile", "[[listener]]"},
		{"retain_available false", "retain_available: no counterpart", "left out"},
		{"listener 1\ntls_version tlsv1.3", "tls_version: no counterpart", "left out"},
		{"listener 1\ncertfile cert.pem\ncafile chain.pem", "tls-chain-file", "fullchain"},
		{
			bridge + "start_type lazy\nbridge_bind_address ::1\nnotifications false",
			"start_type: no counterpart",
			"notifications:",
		},
		{"connection b\naddresses a c:2 # d\ntopic a", "urls = ['mqtt://a:1883', 'mqtt://c:2']", "url ="},
		{"connection b\naddresses a c\ntopic a", ":2: addresses: the bridge stays with", "no counterpart"},
		{"connection b\naddresses a c\ntopic a\nround_robin false", "does not return", "no counterpart"},
		{"connection b\naddresses a c\ntopic a\nround_robin 1", "urls =", "does not return"},
		{bridge + "round_robin false", "url =", "does not return"},
		{bridge + "cleansession 1", "clean = 'both'", "no counterpart"},
		{bridge + "local_cleansession false\ncleansession true", "clean = 'in'", "no counterpart"},
		{bridge + "local_cleansession true", "clean = 'out'", "no counterpart"},
		{bridge + "cleansession true\ncleansession false", "url =", "clean"},
		{bridge + "cleansession True\nlocal_cleansession \"false\"", "clean = 'in'", "neither"},
		{bridge + "cleansession true# no old commands", "clean = 'both'", "neither"},
		{bridge + "cleansession maybe\nround_robin sure", ":4: cleansession: neither true nor false", "clean ="},
		{"cleansession yes\n" + bridge, "cleansession: no counterpart", "clean ="},
		{"listener 1", "Node-RED", "no counterpart"},
		{"connection b\ntopic a\naddresses" + strings.Repeat(" a", 16) + " z", "only the first 16", "//z"},
		{bridge + "notification_topic up", "will]\npayload = '0'\nqos = 1\nretain = true\ntopic = 'up'", "left out"},
		{bridge + "notification_topic up\nnotifications 0", "notification_topic: no counterpart", "birth"},
		{bridge + "notification_topic up\nnotifications_local_only 1", "notification_topic: no counterpart", "birth"},
		{bridge + "topic $SYS/#", `:4: topic: the direction "out" is left out`, "'$SYS"},
		{bridge + "topic $aws/# both", "filter = '$aws/#'", "from ="},
		{bridge + "topic b in\ntopic b both", "an earlier rule has it", `"out" is left out`},
		{bridge + "try_private false\ntopic # both", "would come back", "from ="},
		{bridge + "try_private false\ntopic # both\nbridge_protocol_version mqttv50", "from = '#'", "left out"},
		{"connection b\naddress example.org\ntopic $SYS/# in", `"in" is left out`, "[[bridge]]"},
		{bridge + "bridge_outgoing_retain false", "retain = false", "no counterpart"},
		{bridge + "bridge_capath /etc/ssl/certs", "name-check = 'common-name'", "ca-file"},
		{bridge + "bridge_insecure true", "mqtt://", "name-check"},
		{bridge + "keepalive_interval 0\npassword p", "keep-alive = '5s'", "password"},
		{bridge + `topic b out "" ""`, "filter = 'b'\nmax-qos = 0\nto = 'b'", "left out"},
		{bridge + "topic # out 1", "filter = '#'\nmax-qos = 1\nto = '{#}'\n\n[[bridge.out]]", "left out"},
		{"sys_interval 0", "sys-interval = 0\n", "mosquitto-statistics"},
		{"max_inflight_messages 2", "max-inflight-out = 2\n", "max-inflight ="},
		{"max_inflight_messages 0", "max-inflight = 65535\nmax-inflight-out = 1024\n", "no counterpart"},
		{"max_queued_messages 70000", "max-queued-messages = 70000\n", "stays"},
		{"message_size_limit 100", "max-payload-size = 100\n", "max-packet-size"},
		{"message_size_limit 0\nmax_packet_size 5000", "max-packet-size = 5000\n", "no counterpart"},
		{"listener 1\nmax_connections 500", "max-connections = 500\n", "[[listener]]"},
		{"listener 1\nlistener 2\nmax_connections 3", "max-connections = 3\nname = 'mqtt-2'", "left out"},
		{"listener 1\nmax_connections 100000\nlistener 2\nmax_connections 3", "connections = 100003\n", "left out"},
		{"listener 1\nmax_connections 150000\nlistener 2", "max-connections = 250000\n", "left out"},
		{"max_connections 3\nlistener 1883", "ignored, since it follows no listener", "max-connections"},
		{"max_connections -1\nlistener 1", "ignored, since it follows no listener", "1883"},
		{"max_connections 3\nlistener 1", "':1883'\nkind = 'mqtt'\nmax-connections = 3\n", "ignored"},
		{"max_qos 1\nmaximum_qos 2\nlistener 1", "ignored, since it follows no listener", "1883"},
		{"max_qos 2\nmax_qos 1\nlistener 1", ":2: max_qos: it follows no listener", "ignored"},
		{"socket_domain ipv4\nlistener 1", "address = '0.0.0.0:1883'", "ignored"},
		{"certfile c\nkeyfile k\nlistener 1", "mqtts-addr = ':1883'", "ignored"},
		{"listener 1 0.0.0.0\nprotocol websockets", "websockets-addr = ':1'", "exact-addresses"},
		{"listener 1 0.0.0.0\nprotocol websockets\nsocket_domain ipv4", "'0.0.0.0:1'", "IPv6"},
		{"listener 1 0.0.0.0\nprotocol websockets\nlistener 1 ::", "'0.0.0.0:1'", "left out"},
		{"listener 1 127.0.0.1\nlistener 1 192.0.2.1", "mqtt-addr = '192.0.2.1:1'", "left out"},
		{"listener 0 s", "mqtt-addr = 'off'", "left out"},
		{"listener 1\nacl_file a", "nobody can log in", "unlisted-users"},
		{bridge + "bridge_tls_use_os_certs true", "mqtts://", "no counterpart"},
	} {
		got, err := translate(t, c.text)
		if err != nil || !strings.Contains(got, c.want) || strings.Contains(got, c.not) {
			t.Errorf("%q: want %q without %q: %v\n%s", c.text, c.want, c.not, err, got)
		}
	}
}

func TestUnlistedNamesAreRefusedWhereThatLocksNobodyOut(t *testing.T) {
	const certified = "listener 2\ncertfile c\ncafile a\nrequire_certificate 1\nuse_identity_as_username 1\n"
	for text, refuses := range map[string]bool{
		"listener 1\npassword_file p":                  true,
		"listener 1\nacl_file a\nallow_anonymous true": true,
		certified + "acl_file a":                       true,
		certified:                                      false,
		certified + "listener 1\npassword_file p":      false,
	} {
		got, err := translate(t, text)
		isSet := strings.Contains(got, "unlisted-names = 'refuse'")
		isSaid := strings.Contains(got, "unlisted-names is set")
		if err != nil || isSet != refuses || isSaid != refuses {
			t.Errorf("%q: %v\n%s", text, err, got)
		}

		// Patterns give rights to names that no file has, so the source must take them.
		if isSet && strings.HasPrefix(text, certified) && !strings.Contains(got, "unlisted-users = 'certified'") {
			t.Errorf("%q locks certificates out:\n%s", text, got)
		}
	}
}

func TestValues(t *testing.T) {
	for text, want := range map[string]string{
		"":                                      "mqtt-addr = 'localhost:1883'",
		"persistence true":                      "allow-anonymous-login = true",
		"\ufeffallow_anonymous\tfalse\r\n":      "allow-anonymous-login = false",
		"listener 1883":                         "allow-anonymous-login = false",
		"listener 1883 0.0.0.0":                 "exact-addresses = true",
		"listener 1883 ::1":                     "'[::1]:1883'",
		"listener 1883\nsocket_domain ipv4":     "'0.0.0.0:1883'",
		"listener 80\nprotocol websockets":      "mqtt-addr = 'off'",
		"persistent_client_expiration 2w":       "max-session-expiry = 1209600\n",
		"message_size_limit 0":                  "max-packet-size = 16777216\n",
		"sys_interval 0":                        "sys-interval = 0\n",
		bridge + "username u\npassword a  #b":   "a  #b",
		bridge + "bridge_capath /etc/ssl/certs": "mqtts://example.org:1883",
		"port 1\ncertfile c\ncafile a\ncrlfile r\n" +
			"require_certificate 1\nuse_identity_as_username 1": "tls-client-crl-file",
	} {
		if got, err := translate(t, text); err != nil || !strings.Contains(got, want) {
			t.Errorf("%q: want %q: %v\n%s", text, want, err, got)
		}
	}
}

// The expectations follow src/conf.c of Mosquitto 2.1.
func TestAddressesAndTopicsAreReadAsByMosquitto(t *testing.T) {
	const to, websockets = "connection b\ntopic a\naddress ", "\nprotocol websockets\n"
	for text, want := range map[string]string{
		to + "2001:db8::1:8883 other":                    "'mqtt://[2001:db8::1]:8883'",
		to + "::1:18830":                                 "'mqtt://[::1]:18830'",
		to + "[::1]:8883":                                "'mqtt://[::1]:8883'",
		to + "fe80::1%eth0:1883":                         "'mqtt://[fe80::1%25eth0]:1883'",
		bridge + "bridge_protocol_version mqttv31":       "version = '3.1.1'",
		bridge + `topic "hall  1/#" in 1 "" r/ # why`:    "from = 'r/hall  1/#'",
		bridge + `topic "b in 0 c"`:                      "filter = 'b in 0 c'",
		bridge + `topic b out 0 ""l/ r/`:                 `filter = '""l/b'`,
		bridge + "topic \"\"\tout  0 l r":                "filter = 'l'",
		bridge + "topic # in 0 # why":                    "from = '#'",
		"listener 1 ::0":                                 "exact-addresses = true",
		"listener 1 0:0:0:0:0:0:0:0":                     "exact-addresses = true",
		"listener 1 localhost\nsocket_domain ipv6":       "'[::1]:1'",
		"listener 1 localhost":                           "'localhost:1'",
		"listener 1 127.0.0.1 192.0.2.1":                 "'127.0.0.1:1'",
		"listener 1 0.0.0.0\nlistener 1 ::":              "address = '[::]:1'",
		"listener 1 0.0.0.0\nlistener 2 ::" + websockets: "websockets-addr = '[::]:2'",
	} {
		if got, err := translate(t, text); err != nil || !strings.Contains(got, want) {
			t.Errorf("%q: want %q: %v\n%s", text, want, err, got)
		}
	}
	for text, want := range map[string]string{
		to + "2001:db8::1":                        ":3: address: want",
		to + "mqtt://example.org":                 ":3: address: want",
		to + "example.org:0":                      ":3: address: want",
		"connection b\ntopic a":                   ":1: connection: want",
		bridge + "bridge_protocol_version mqttv5": ":4: bridge_protocol_version: want",
		bridge + `topic "b"`:                      ":4: topic: want",
		bridge + `topic "b in`:                    ":4: topic: want",
		bridge + `topic "" out 0 l`:               ":4: topic: want",
		bridge + `topic b out 0 +/ r/`:            ":4: topic: want",
		"listener 1 [::]":                         ":1: listener: want",
		"listener 1 127.0.0.1:1":                  ":1: listener: want",
		"listener 1\nlistener 0":                  ":2: listener: want",
	} {
		if _, err := translate(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: want %q: %v", text, want, err)
		}
	}
}

func TestRefusedPluginNamesItsReplacement(t *testing.T) {
	for text, want := range map[string]string{
		"auth_plugin /usr/share/mosquitto/go-auth.so\nauth_opt_backends files,http": "user source",
		"plugin /usr/lib/mosquitto_dynamic_security.so\nplugin_opt_config_file f":   "foxmq user add --cluster",
	} {
		_, err := translate(t, text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q: want one line with %q: %v", text, want, err)
		}
	}
}

func TestCostOfTopicsIsLinear(t *testing.T) {
	cost := func(bridges, topics int) (allocations float64, err error) {
		var text strings.Builder
		for b := range bridges {
			fmt.Fprintf(&text, "connection b%d\naddress host%d\n", b, b)
			for i := range topics {
				fmt.Fprintf(&text, "topic site/%d/# both 1\n", i)
			}
		}
		allocations = testing.AllocsPerRun(1, func() { _, err = translate(t, text.String()) })
		return allocations, err
	}

	few, _ := cost(1, 10)
	if many, err := cost(8, 50); err != nil || many > 2*40*few {
		t.Errorf("10 topics take %v allocations, and 400 take %v: %v", few, many, err)
	}
	_, err := cost(1, 2001)
	if err == nil || !strings.Contains(err.Error(), "4002 topics") || strings.Contains(err.Error(), "\n") {
		t.Errorf("want one line about too many topics: %v", err)
	}
}

func TestManyTopicsAreDividedAmongBridges(t *testing.T) {
	for _, tail := range []string{"#", strings.Repeat("long/", 20) + "#"} {
		var text strings.Builder
		text.WriteString("connection b\naddress host\nremote_clientid edge\ntopic a/+ out\n")
		for i := range 200 {
			fmt.Fprintf(&text, "topic site/%d/%s both\n", i, tail)
		}

		// These overlap the first line: directly, and through another line.
		got, err := translate(t, text.String()+"topic x/y in\ntopic +/y out\n")
		if err != nil || strings.Count(got, "max-qos") != 403 {
			t.Fatalf("got %d of 403 rules: %v", strings.Count(got, "max-qos"), err)
		}
		bridges := strings.Split(got, "[[bridge]]")[1:]
		for _, want := range []string{"'edge'", "'a/+'", "'x/y'", "'+/y'"} {
			if !strings.Contains(bridges[0], want) {
				t.Errorf("the first bridge lacks %s", want)
			}
		}
		if !strings.Contains(bridges[1], "'edge-part2'") {
			t.Error("the second bridge has no client ID of its own")
		}

		for _, line := range []string{"topic # out", `topic # in 0 far/ site/`, `topic # in 0 site/ far/`} {
			if _, err := translate(t, text.String()+line); err == nil || !strings.Contains(err.Error(), "overlap") {
				t.Errorf("%s: want a refusal, since it overlaps all others: %v", line, err)
			}
		}
	}
}
