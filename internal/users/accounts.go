package users

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
	"github.com/foxmq/foxmq/internal/util/unicode15"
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
	Access []tomlfile.Located[accessRule] `toml:"access" spelling:"one"`
	Forget []struct {
		User string `toml:"user" spelling:"one"`
	} `toml:"forget" spelling:"one"`
}

// accounts is the content of users.toml. It is immutable.
type accounts struct {
	allowAnonymous bool
	silentErrors   bool
	hashes         map[string]*passwords.Hash // by name; the names in all fields are normalized
	limits         map[string]Limits          // only for users that have limits
	names          []string                   // keys of hashes, sorted

	// The hashes that are slow to check: all but those of random secrets from NewSecret.
	slow []*passwords.Hash

	access  []accessRule   // in the file's order
	forgets map[string]int // how many [[forget]] tables name each user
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
		forgets:        map[string]int{},
	}
	for _, table := range f.Forget {
		a.forgets[Normal(table.User)]++
	}

	wrong := errorList{path: path, data: data}
	for _, spelled := range slices.Sorted(maps.Keys(f.Users)) {
		if key, err := a.add(spelled, f.Users[spelled].PasswordHash, f.Users[spelled].limitKeys); err != nil {
			wrong.add("users."+spelled+key, err)
		}
	}
	if err := wrong.err(); err != nil {
		return nil, err
	}
	for _, rule := range f.Access {
		if err := rule.Value.parse(); err != nil {
			return nil, &tomlfile.Error{File: path, Line: rule.Line, Err: err}
		}
		a.access = append(a.access, rule.Value)
	}
	slices.Sort(a.names)
	return a, nil
}

// add adds a user. With an error it returns the TOML key that is wrong.
func (a *accounts) add(spelled, hash string, limit limitKeys) (key string, err error) {
	name := Normal(spelled)
	if err := CheckName(name); err != nil {
		return "", err
	}
	if a.hashes[name] != nil {
		return "", fmt.Errorf("user %q is there twice, in two spellings of Unicode", name)
	}
	h, err := passwords.ParseArgon2id(hash)
	if strings.HasPrefix(hash, passwords.SCRAMPrefix) {
		h, err = passwords.Parse(hash)
	}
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

// Everyone is the name in permissions.toml whose rules apply to all users without an entry of
// their own.
const Everyone = "*"

// CheckName checks that a name is valid in MQTT, and not Everyone.
func CheckName(name string) error {
	switch {
	case name == "":
		return errors.New("the user name is empty; want at least one character")
	case name == Everyone:
		return errors.New("the user name * stands for all users; choose another name")
	case len(name) > math.MaxUint16:
		return fmt.Errorf("the user name has %d bytes; want at most 65,535", len(name))
	case !utf8.ValidString(name):
		return errors.New("the user name is not valid UTF-8; check its encoding")
	case strings.ContainsFunc(name, unicode.IsControl):
		return errors.New("the user name has a control character, such as a tab or line break; remove it")
	}
	return nil
}

// CheckNewName checks a name that an operator has typed. In addition to CheckName, it refuses
// surrounding spaces, which are usually pasted by accident.
func CheckNewName(name string) error {
	if strings.TrimSpace(name) != name {
		return fmt.Errorf("the user name %q has a space at its beginning or end", name)
	}
	return CheckName(name)
}

// Limits are a user's own limits in users.toml, which apply to each node. Zero means no limit.
type Limits struct {
	Connections  int `json:"max-connections,omitempty"` // open connections
	PublishRate  int `json:"publish-rate,omitempty"`    // messages per second, over all connections
	PublishBytes int `json:"publish-bytes,omitempty"`   // bytes per second, over all connections
}

// Within returns the stricter of each two limits. The other ones may come from a backup or another
// member, so a negative one counts as none.
func (l Limits) Within(other Limits) Limits {
	stricter := func(own, other int) int {
		if other <= 0 {
			return own
		}
		return min(cmp.Or(own, other), other)
	}
	return Limits{
		Connections:  stricter(l.Connections, other.Connections),
		PublishRate:  stricter(l.PublishRate, other.PublishRate),
		PublishBytes: stricter(l.PublishBytes, other.PublishBytes),
	}
}

// limitKeys has the TOML keys that set limits in a user's table in users.toml.
type limitKeys struct {
	MaxConnections int64       `toml:"max-connections"`
	PublishRate    int64       `toml:"publish-rate"`
	PublishBytes   config.Size `toml:"publish-bytes"`
}

// limits validates the limits. With an error it returns the TOML key that is wrong.
func (k limitKeys) limits() (limits Limits, key string, err error) {
	for _, l := range []struct {
		key   string
		value int64
		into  *int
	}{
		{"max-connections", k.MaxConnections, &limits.Connections},
		{"publish-rate", k.PublishRate, &limits.PublishRate},
		{"publish-bytes", int64(k.PublishBytes), &limits.PublishBytes},
	} {
		if l.value < 0 || l.value > math.MaxInt32 {
			return Limits{}, l.key, fmt.Errorf("%s = %d: want 0, which is no limit, to %d",
				l.key, l.value, math.MaxInt32)
		}
		*l.into = int(l.value)
	}
	return limits, "", nil
}

// Normal returns a name in Unicode normal form NFC. A letter such as "ü" can be encoded in two
// ways, which look the same.
func Normal(name string) string { return unicode15.NFC(name) }

// Same reports whether two names are spellings of one name.
func Same(a, b string) bool { return a == b || Normal(a) == Normal(b) }

// HasOneSpelling reports whether it is certain that no other text is the Same name. That holds for
// ASCII, except for three characters that Unicode has twice, such as K and the Kelvin sign.
func HasOneSpelling(name string) bool {
	return !strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }) &&
		!strings.ContainsAny(name, "K;`")
}
