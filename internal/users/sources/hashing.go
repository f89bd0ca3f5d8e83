package sources

import (
	"errors"

	"github.com/foxmq/foxmq/internal/users/passwords"
)

// HashAlgorithm are the keys that say how password hashes were made which do not say so themselves, in the words of EMQX.
type HashAlgorithm struct {
	Name         string  `toml:"name"`          // plain, md5, sha, sha256, sha512, pbkdf2, bcrypt; Comqtt also has hmac-sha1, hmac-sha256, hmac-sha512
	SaltPosition string  `toml:"salt-position"` // prefix, the default, suffix or disable
	MacFun       string  `toml:"mac-fun"`       // of pbkdf2: md5, sha, sha224, sha256, sha384 or sha512
	Iterations   int     `toml:"iterations"`    // of pbkdf2
	Key          *Secret `toml:"key"`           // of hmac-sha1 and so on
}

func (h *HashAlgorithm) read(t *table) (a passwords.Algorithm, err error) {
	a = passwords.Algorithm{Name: h.Name, SaltFirst: h.SaltPosition != "suffix", Unsalted: h.SaltPosition == "disable", Iterations: h.Iterations}
	switch h.SaltPosition {
	case "", "prefix", "suffix", "disable":
	default:
		return a, errors.New("salt-position is neither prefix, suffix nor disable")
	}
	if h.Name == "pbkdf2" {
		a.Name += "-" + h.MacFun
	}
	switch a.Name {
	case "sha", "pbkdf2-sha":
		a.Name += "1"
	}
	if h.Key != nil {
		if a.Key, err = t.secret(*h.Key); err != nil {
			return a, err
		}
	}
	return a, a.Check()
}
