package bridges_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

// Reading the system's authorities takes long on a weak machine. A damaged one shows whether it happens.
func TestOnlyEncryptedBridgesReadTheAuthorities(t *testing.T) {
	t.Parallel()
	s := start(t, 1)
	damaged := s.write("system/damaged.pem", "-----BEGIN CERTIFICATE-----\n?\n-----END CERTIFICATE-----\n")

	for table, want := range map[string]bool{
		`webhook.url = "http://127.0.0.1:1"`:                false,
		`webhook.url = "HTTPS://127.0.0.1:1"`:               true,
		`mqtt = { url = "mqtt://127.0.0.1:1", alpn = "a" }`: false,
		`mqtt.url = "mqtts://127.0.0.1:1"`:                  true,
	} {
		s.write("bridges.toml", "[[bridge]]\nname = 'b'\nout = [{ filter = 'a' }]\n"+table)
		check := exec.Command(cluster.Binary(t), "check", s.Dir())
		check.Env = append(os.Environ(), "SSL_CERT_DIR="+filepath.Dir(damaged))

		out, err := check.CombinedOutput()
		if err != nil || strings.Contains(string(out), "damaged.pem") != want {
			t.Errorf("%s: %v\n%s\nwant a warning: %t", table, err, out, want)
		}
	}
}
