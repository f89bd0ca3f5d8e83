package migrate

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/config"
)

// FuzzMosquitto checks that an accepted configuration gives well-formed files inside the directory,
// and that other machines need a login unless it mentions anonymous clients.
func FuzzMosquitto(f *testing.F) {
	f.Add("listener 1 0.0.0.0\npassword_file p\nlistener 2 ::1\nprotocol websockets\nlistener 0 s\nmax_packet_size 9")
	f.Add(
		"per_listener_settings true\nport 1\nallow_anonymous true\nlistener 2\nsocket_domain ipv6\ncertfile c\nacl_file a\nclientid_prefixes a",
	)
	f.Add(
		"connection ../b\naddress ::1:2\nusername u\npassword p\ntopic \"a b/+/#\" both 2 l/ \"\"\nbridge_protocol_version mqttv50",
	)
	f.Add("per_listener_settings true\nlistener 1\nallow_anonymous true\nlistener 2\npassword_file p\nlistener 2")
	f.Add("listener 1 0.0.0.0\nlistener 2 ::\ncertfile c")
	path := filepath.Join(f.TempDir(), "m.conf")
	readsFiles := regexp.MustCompile(`include_dir|bridge_\w+(file|path)|cafile`)
	looksUp := regexp.MustCompile(`(?m)(listener\s+\S+|bind_address)[^\S\n]+\S`)
	f.Fuzz(func(t *testing.T, text string) {
		if readsFiles.MatchString(text) {
			return // it could name any file of this machine
		}
		if strings.Contains(text, "socket_domain") && looksUp.MatchString(text) {
			return // it could ask a name server
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		all, err := Mosquitto(path, "out", func(string) {})
		if err != nil {
			return
		}
		written := map[string][]byte{}
		for _, file := range all {
			name, _ := filepath.Rel("out", file.Path)
			if !filepath.IsLocal(name) || written[name] != nil {
				t.Errorf("%s is outside the directory, or written twice", file.Path)
			}
			written[name] = file.Data
		}
		if _, err := spec.Parse(spec.File, written[spec.File]); err != nil && written[spec.File] != nil {
			t.Error(err)
		}
		checkListeners(t, written[config.SettingsFile], strings.Contains(text, "allow_anonymous"))
	})
}

func isLocal(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

func checkListeners(t *testing.T, file []byte, mayBeOpen bool) {
	var settings table
	if err := toml.Unmarshal(file, &settings); err != nil {
		t.Fatal(err)
	}
	open, _ := settings["allow-anonymous-login"].(bool)
	for key, value := range settings {
		if addr, _ := value.(string); strings.HasSuffix(key, "-addr") && addr != "off" {
			if host, _, err := net.SplitHostPort(addr); err != nil || open && !mayBeOpen && !isLocal(host) {
				t.Errorf("%s = %q, anonymous: %v, %v", key, addr, open, err)
			}
		}
	}
}
