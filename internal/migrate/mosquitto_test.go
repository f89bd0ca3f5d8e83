package migrate

import (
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
		"listener 0 socket", "certfile c\nlistener 8883", "connection b\ntopic a",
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
		{"per_listener_settings true\nallow_anonymous true\nlistener 1", "follows no listener", "login = true"},
		{"max_queued_messages 200\nmax_queued_bytes 1000", "session_waiting stays 65536", "[limits]"},
		{"max_queued_messages 0", "session_waiting = 33554432\nsession_waiting_bytes = 10737418240\n", "stays"},
		{"max_queued_messages 70000\nmax_queued_bytes 9", "[limits]\nsession_waiting = 70000\n", "_waiting_bytes ="},
		{"max_queued_bytes 5000000000", "[limits]\nsession_waiting_bytes = 5000000000\n", "session_waiting ="},
		{"listener 1\nmax_qos 1", "max_qos: no counterpart", "left out"},
		{"listener 1\nlistener 2\nprotocol mqttsn", "only the protocols mqtt and websockets", "Unix socket"},
		{"listener 1\nlistener 0 /s\nprotocol websockets", "Unix socket supports neither", "only the protocols"},
		{"listener 1\nlistener 2", "one listener of each kind", "another certificate"},
		{"listener 1\ncertfile a\nlistener 2\nprotocol websockets\ncertfile b", "another certificate", "of each kind"},
		{"retain_available false", "retain_available: no counterpart", "left out"},
		{"listener 1\ntls_version tlsv1.3", "tls_version: no counterpart", "left out"},
		{"listener 1\ncertfile cert.pem\ncafile chain.pem", "append them to certfile", "fullchain"},
		{
			bridge + "start_type lazy\nbridge_bind_address ::1\nnotifications false",
			"start_type: no counterpart",
			"notifications:",
		},
		{bridge + "topic $SYS/#", `:4: topic: the direction "out" is left out`, "'$SYS"},
		{bridge + "topic $aws/# both", "filter = '$aws/#'", "from ="},
		{bridge + "topic b in\ntopic b both", "an earlier rule has it", `"out" is left out`},
		{bridge + "try_private false\ntopic # both", "would come back", "from ="},
		{bridge + "try_private false\ntopic # both\nbridge_protocol_version mqttv50", "from = '#'", "left out"},
		{"connection b\naddress example.org\ntopic $SYS/# in", `"in" is left out`, "[[bridge]]"},
		{bridge + "bridge_outgoing_retain false", "bridge_outgoing_retain: no counterpart", "left out"},
		{bridge + "bridge_tls_use_os_certs true", "mqtts://", "no counterpart"},
	} {
		got, err := translate(t, c.text)
		if err != nil || !strings.Contains(got, c.want) || strings.Contains(got, c.not) {
			t.Errorf("%q: want %q without %q: %v\n%s", c.text, c.want, c.not, err, got)
		}
	}
}

func TestValues(t *testing.T) {
	for text, want := range map[string]string{
		"":                                      "mqtt-addr = '127.0.0.1:1883'",
		"persistence true":                      "allow-anonymous-login = true",
		"\ufeffallow_anonymous\tfalse\r\n":      "allow-anonymous-login = false",
		"listener 1883":                         "allow-anonymous-login = false",
		"listener 1883 0.0.0.0":                 "2000::/3",
		"listener 1883 ::1":                     "'[::1]:1883'",
		"listener 1883\nsocket_domain ipv4":     "2000::/3",
		"listener 80\nprotocol websockets":      "mqtt-addr = '127.0.0.1:0'",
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
		to + "2001:db8::1:8883 other":                         "'mqtt://[2001:db8::1]:8883'",
		to + "::1:18830":                                      "'mqtt://[::1]:18830'",
		to + "[::1]:8883":                                     "'mqtt://[::1]:8883'",
		to + "fe80::1%eth0:1883":                              "'mqtt://[fe80::1%25eth0]:1883'",
		bridge + "bridge_protocol_version mqttv31":            "version = '3.1.1'",
		bridge + `topic "hall  1/#" in 1 "" r/ # why`:         "from = 'r/hall  1/#'",
		bridge + `topic "b in 0 c"`:                           "filter = 'b in 0 c'",
		bridge + `topic b out 0 ""l/ r/`:                      `filter = '""l/b'`,
		bridge + "topic \"\"\tout  0 l r":                     "filter = 'l'",
		bridge + "topic # in 0 # why":                         "from = '#'",
		"listener 1 ::0":                                      "0.0.0.0/0",
		"listener 1 0:0:0:0:0:0:0:0":                          "0.0.0.0/0",
		"listener 1 localhost":                                "'localhost:1'",
		"listener 1 127.0.0.1 192.0.2.1":                      "'127.0.0.1:1'",
		"listener 1 0.0.0.0\nlistener 1 ::":                   ":2: listener: left out",
		"listener 1 ::1\nlistener 2 0.0.0.0" + websockets:     "2000::/3",
		"listener 1 0.0.0.0\nlistener 2 0.0.0.0" + websockets: "2000::/3",
	} {
		if got, err := translate(t, text); err != nil || !strings.Contains(got, want) {
			t.Errorf("%q: want %q: %v\n%s", text, want, err, got)
		}
	}
	for text, want := range map[string]string{
		to + "2001:db8::1":                                 ":3: address: want",
		to + "mqtt://example.org":                          ":3: address: want",
		to + "example.org:0":                               ":3: address: want",
		"connection b\ntopic a":                            ":1: connection: want",
		bridge + "bridge_protocol_version mqttv5":          ":4: bridge_protocol_version: want",
		bridge + `topic "b"`:                               ":4: topic: want",
		bridge + `topic "b in`:                             ":4: topic: want",
		bridge + `topic "" out 0 l`:                        ":4: topic: want",
		bridge + `topic b out 0 +/ r/`:                     ":4: topic: want",
		"listener 1 [::]":                                  ":1: listener: want",
		"listener 1 127.0.0.1:1":                           ":1: listener: want",
		"listener 1\nlistener 0":                           ":2: listener: want",
		"listener 1 0.0.0.0\nlistener 2 ::" + websockets:   ":2: listener: FoxMQ cannot",
		"listener 1 127.0.0.1\nlistener 2 ::" + websockets: ":2: listener: FoxMQ cannot",
		"listener 1\nsocket_domain ipv4\nlistener 2 2001:db8::1" + websockets: ":3: listener: FoxMQ cannot",
	} {
		if _, err := translate(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: want %q: %v", text, want, err)
		}
	}
}
