package migrate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// translate returns the text of all files. test/migrate compares their effect with a real Mosquitto.
func translate(t *testing.T, text string) (written string, err error) {
	path := filepath.Join(t.TempDir(), "m.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	all, err := Mosquitto(path, "out", func(string) {})
	for _, f := range all {
		written += string(f.Data)
	}
	return written, err
}

const bridge = "connection b\naddress example.org\ntopic a\n"

func TestWhatCannotBeEnforcedStopsTheImport(t *testing.T) {
	for _, line := range []string{
		"plugin auth.so", "auth_opt_password hunter2", "acl_fiel acl", "mount_point a/", "psk_hint h", "bind_interface lo", "max_qos 1",
		"require_certificate true", "use_username_as_clientid 1", "retain_available false", "tls_version tlsv1.3", "allow_anonymous False",
		"password_file", "max_connections many", "include_dir missing", "bridge_psk hunter2", "bridge_capath own", "bridge_cafile missing",
		"port 1884", "start_type manual", "topic a sideways", "topic {client}",
	} {
		_, err := translate(t, "listener 1883\n"+bridge+line)
		if err == nil || !strings.Contains(err.Error(), "m.conf:5:") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", line, err)
		}
	}
	for _, text := range []string{"listener 0 socket", "certfile c\nlistener 8883", "connection b\ntopic a", bridge + "topic $SYS/#", bridge + bridge} {
		if _, err := translate(t, text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestValues(t *testing.T) {
	for text, want := range map[string]string{
		"":                                      "mqtt-addr = '127.0.0.1:1883'",
		"persistence true":                      "allow-anonymous-login = true",
		"\ufeffallow_anonymous\tfalse\r\n":      "allow-anonymous-login = false",
		"listener 1883":                         "allow-anonymous-login = false",
		"listener 1883 ::1":                     "'[::1]:1883'",
		"listener 1883\nsocket_domain ipv4":     "2000::/3",
		"listener 80\nprotocol websockets":      "mqtt-addr = '127.0.0.1:0'",
		"persistent_client_expiration 2w":       "max-session-expiry = 1209600\n",
		"message_size_limit 0":                  "max-packet-size = 16777216\n",
		"sys_interval 0":                        "sys-interval = 0\n",
		bridge + "username u\npassword a  #b":   "a  #b",
		bridge + "bridge_capath /etc/ssl/certs": "mqtts://example.org:1883",
		"port 1\ncertfile c\ncafile a\ncrlfile r\nrequire_certificate 1\nuse_identity_as_username 1": "tls-client-crl-file",
	} {
		if got, err := translate(t, text); err != nil || !strings.Contains(got, want) {
			t.Errorf("%q: want %q: %v\n%s", text, want, err, got)
		}
	}
}
