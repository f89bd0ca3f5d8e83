package connector

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Duration is a time such as "5s". Zero stands for the default. It is a struct so that a bare
// number does not count as nanoseconds.
type Duration struct{ duration time.Duration }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) (err error) {
	d.duration, err = config.ParseTime(string(text), 0, 24*time.Hour)
	return err
}

// Or returns the duration, or the default if it is zero.
func (d Duration) Or(fallback time.Duration) time.Duration { return cmp.Or(d.duration, fallback) }

// Secret says where each node finds a secret.
//
// A user who changes the replicated settings also chooses the server that gets the secret. To keep
// that user from making a node send out its own key or tokens, files must be below Bridge.Dir, and
// environment variables must begin with BRIDGE_.
type Secret struct {
	File     string `toml:"file"`
	Variable string `toml:"variable"`
}

// Check validates the secret, and begins its errors with the setting's key. A nil secret is valid.
func (s *Secret) Check(key string) error {
	if s == nil {
		return nil
	}
	return cmp.Or(
		Want((s.File == "") != (s.Variable == ""), `%s: want { file = "NAME" } or { variable = "BRIDGE_NAME" }`, key),
		Want(s.Variable == "" || strings.HasPrefix(s.Variable, "BRIDGE_"),
			"%s: the variable's name must begin with BRIDGE_", key),
		checkFile(key, s.File),
	)
}

func checkFile(key, name string) error {
	return Want(name == "" || filepath.IsLocal(name), `%s: want the name of a file in the node's directory "secrets"`,
		key)
}

// Read returns the secret without its line end, or "" if s is nil. Errors begin with the
// setting's key.
func (s *Secret) Read(dir, key string) (string, error) {
	if s == nil {
		return "", nil
	}
	text, origin := strings.TrimRight(os.Getenv(s.Variable), "\r\n"), "variable "+s.Variable
	var err error
	if s.File != "" {
		text, err = files.ReadSecret(filepath.Join(dir, s.File))
		origin = "file " + s.File
	}
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %w", key, err)
	case text == "":
		return "", fmt.Errorf("%s: %s has no value on this node", key, origin)
	case strings.ContainsFunc(text, unicode.IsControl):
		return "", fmt.Errorf("%s: %s is not a single line of text", key, origin)
	}
	return text, nil
}

// Fingerprint returns a hash of the secrets and certificates that settings name.
func Fingerprint(dir string, s Settings) [sha256.Size]byte {
	var all []byte
	settings := Security(s)
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if strings.HasSuffix(key, "file") {
			data, _ := files.ReadPEM(filepath.Join(dir, settings[key])) // the Loader reports any error
			all = fmt.Appendf(all, "%q", data)
		}
	}
	return sha256.Sum256(all)
}

// SecurityKeys are the settings that decide which server a connector trusts and how it logs in,
// apart from secrets and the choice of TLS.
var SecurityKeys = []string{"server-name", "name-check", "ca-file", "cert-file", "key-file", "alpn", "sasl"}

// Security returns the values of those SecurityKeys that are set, and the names of all secrets
// under keys such as password.file. It uses reflection so that no connector can forget one.
func Security(s Settings) map[string]string {
	found := map[string]string{}
	findSecurity(found, "", reflect.ValueOf(s))
	maps.DeleteFunc(found, func(_, value string) bool { return value == "" })
	return found
}

func findSecurity(found map[string]string, key string, v reflect.Value) {
	v = reflect.Indirect(v)
	if !v.IsValid() || !v.CanInterface() {
		return
	}

	switch secret, isSecret := v.Interface().(Secret); {
	case isSecret:
		found[key+".file"] = secret.File
		found[key+".variable"] = secret.Variable
	case slices.Contains(SecurityKeys, key):
		found[key] = v.String()
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			findSecurity(found, field.Tag.Get("toml"), value)
		}
	case v.Kind() == reflect.Map:
		for name, value := range v.Seq2() {
			findSecurity(found, key+"."+name.String(), value)
		}
	}
}

// Login has the settings of connectors that log in with a user name and a password.
type Login struct {
	Username string  `toml:"username"`
	Password *Secret `toml:"password"`
}

// Want returns the formatted error unless ok is true. Settings.Check passes such results to cmp.Or
// to get the first error.
func Want(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}
