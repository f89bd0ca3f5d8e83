package users

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// accountsFile is the form of users.toml.
type accountsFile struct {
	Auth struct {
		AllowAnonymousLogin bool `toml:"allow-anonymous-login"`
		SilentConnectErrors bool `toml:"silent-connect-errors"`
	} `toml:"auth"`
	Users map[string]struct {
		PasswordHash string `toml:"password-hash"`
		limitKeys
	} `toml:"users"`
}

// accounts is the content of users.toml. It is immutable.
type accounts struct {
	allowAnonymous bool
	silentErrors   bool
	hashes         map[string]*passwords.Hash // by normalized name, as in all fields
	limits         map[string]Limits          // of users with limits
	names          []string                   // keys of hashes, sorted
	slow           []*passwords.Hash          // those that are not of generated secrets
}

func parseAccounts(path string, data []byte) (*accounts, error) {
	var f accountsFile
	if err := tomlfile.Decode(path, data, &f); err != nil {
		return nil, err
	}
	a := &accounts{
		allowAnonymous: f.Auth.AllowAnonymousLogin,
		silentErrors:   f.Auth.SilentConnectErrors,
		hashes:         make(map[string]*passwords.Hash, len(f.Users)),
		limits:         map[string]Limits{},
	}
	wrong := mistakes{path: path, data: data}
	for _, spelled := range slices.Sorted(maps.Keys(f.Users)) {
		if key, err := a.add(spelled, f.Users[spelled].PasswordHash, f.Users[spelled].limitKeys); err != nil {
			wrong.add("users."+spelled+key, err)
		}
	}
	if err := wrong.err(); err != nil {
		return nil, err
	}
	slices.Sort(a.names)
	return a, nil
}

// add adds a user. For an error it returns the key within the user's record.
func (a *accounts) add(spelled, hash string, limit limitKeys) (key string, err error) {
	name := normal(spelled)
	if err := CheckName(name); err != nil {
		return "", err
	}
	if a.hashes[name] != nil {
		return "", fmt.Errorf("user %q is there twice, in two spellings of Unicode", name)
	}
	h, err := passwords.ParseArgon2id(hash)
	if err != nil {
		return ".password-hash", fmt.Errorf("user %q: %w", name, err)
	}
	limits, key, err := limit.limits()
	if err != nil {
		return "." + key, fmt.Errorf("user %q: %w", name, err)
	}
	a.hashes[name] = h
	a.names = append(a.names, name)
	if !h.OfSecret() {
		a.slow = append(a.slow, h)
	}
	if limits != (Limits{}) {
		a.limits[name] = limits
	}
	return "", nil
}

// Everyone is the entry in permissions.toml for all users without their own.
const Everyone = "*"

var errName = errors.New("a user name has 1 to 65535 bytes of UTF-8 without control characters, and is not *")

// CheckName checks that a name is valid in MQTT, and not Everyone.
func CheckName(name string) error {
	if name == "" || name == Everyone || len(name) > 65535 || !utf8.ValidString(name) ||
		strings.ContainsFunc(name, unicode.IsControl) {
		return errName
	}
	return nil
}

// CheckNewName is CheckName for a typed name. It also refuses surrounding spaces, which are usually pasted by accident.
func CheckNewName(name string) error {
	if strings.TrimSpace(name) != name {
		return fmt.Errorf("the user name %q has a space at its beginning or end", name)
	}
	return CheckName(name)
}
