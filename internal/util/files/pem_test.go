package files

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadPEMNamesWhatItCannotUse(t *testing.T) {
	for what, test := range map[string]struct{ data, err string }{
		"a key":                {"-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n", ""},
		"a comment in Latin-1": {"friendlyName: M\xFCller\n-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n", ""},
		"an encrypted key":     {"-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n", "is encrypted"},
		"the older encryption": {"-----BEGIN EC PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nAAAA\n-----END EC PRIVATE KEY-----\n", "is encrypted"},
		"DER":                  {"\x30\x82\x01\x00\x02\x01\x00", "must be in PEM form"},
	} {
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, []byte(test.data), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := ReadPEM(path)
		if (err == nil) != (test.err == "") || err != nil && !strings.Contains(err.Error(), test.err) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
