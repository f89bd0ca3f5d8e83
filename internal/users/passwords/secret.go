package passwords

import (
	"crypto/rand"
	"encoding/base64"
	"strings"
)

// A generated secret has 130 random bits, so no speed of guessing finds it, and its hash need not be slow. That hash is Argon2id at
// its lowest cost, which every release accepts wherever it takes a hash. The beginning of its salt marks it.
const secretMark = "foxmq-secret" // a multiple of three bytes, so that its base64 does not depend on what follows

var secretPrefix = "$argon2id$v=19$m=8,t=1,p=1$" + base64.RawStdEncoding.EncodeToString([]byte(secretMark))

// NewSecret returns a random secret of 26 letters and digits, and its hash, whose check takes microseconds. There is no way to get
// such a hash of a password that the caller chooses.
func NewSecret() (string, *Hash) {
	a := argon2id{memory: 8, passes: 1, lanes: 1, salt: append([]byte(secretMark), make([]byte, saltLength)...)}
	_, _ = rand.Read(a.salt[len(secretMark):]) // never fails
	secret := rand.Text()
	return secret, a.hash(a.derive([]byte(secret), keyLength))
}

// OfSecret reports whether the hash is one of NewSecret. A nil Hash is not.
func (h *Hash) OfSecret() bool { return h != nil && strings.HasPrefix(h.text, secretPrefix) }
