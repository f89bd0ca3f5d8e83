// Package passwords checks passwords against hashes that other programs have made.
//
// Parse reads hashes that name their algorithm, as in password files. Algorithm builds a hash from
// a bare digest and its salt, as in database tables. A hash that would be too expensive to check is
// an error. The caller bounds how many checks run at a time.
//
// # Concurrency
//
// A Hash is immutable and may be used by any goroutine.
package passwords

import (
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/xdg-go/scram"
	"golang.org/x/crypto/bcrypt"

	"github.com/foxmq/foxmq/internal/util/unicode15"
)

// Hash is a password's hash, with the salt and parameters that are needed to check a password
// against it.
type Hash struct {
	SCRAM *scram.StoredCredentials // nil unless this is a SCRAM hash

	text  string // identifies the hash
	weak  string // why the password is easy to recover from the hash, such as "MD5"; "" if it is not
	check func(password []byte) bool
}

// Matches reports whether h is the password's hash. Its running time does not depend on how much
// of the hash matches. If the password is not in Unicode normal form NFC, it is tried both as
// sent and normalized.
func (h *Hash) Matches(password []byte) bool {
	right := h.check(password)
	if normal := unicode15.NFC(string(password)); normal != string(password) {
		right = h.check([]byte(normal)) || right
	}
	return right
}

// Weakness returns why the password is easy to recover from the hash, such as "MD5", or "" if it
// is not.
func (h *Hash) Weakness() string { return h.weak }

// String returns a text that identifies the hash, salt included. That text must be kept as secret
// as the hash.
func (h *Hash) String() string { return h.text }

// Equal reports whether both hashes are identical, salt included.
func (h *Hash) Equal(other *Hash) bool { return h == other || h.text == other.text }

// derived returns a Hash that matches a password if derive turns it into key.
func derived(text string, key []byte, derive func(password []byte) []byte) *Hash {
	return &Hash{text: text, check: func(password []byte) bool {
		return subtle.ConstantTimeCompare(derive(password), key) == 1
	}}
}

var errForm = errors.New("not a password hash of a known form")

// forms lists the hash formats that name their algorithm in a prefix. A parser gets the whole text,
// and the part after the prefix.
var forms = []struct {
	prefix string
	parse  func(text, rest string) (*Hash, error)
}{
	{"$argon2id$", func(text, _ string) (*Hash, error) { return ParseArgon2id(text) }},
	{SCRAMPrefix, parseSCRAM},
	{"$2a$", parseBcrypt},
	{"$2b$", parseBcrypt},
	{"$2y$", parseBcrypt},
	{"$6$", parseMosquitto6},
	{"$7$", pbkdf2Form("sha512", base64.StdEncoding.DecodeString)}, // Mosquitto
	{"$pbkdf2$", pbkdf2Form("sha1", decodeAdapted)},                // Passlib
	{"$pbkdf2-sha256$", pbkdf2Form("sha256", decodeAdapted)},
	{"$pbkdf2-sha512$", pbkdf2Form("sha512", decodeAdapted)},
	{"pbkdf2_sha1$", pbkdf2Form("sha1", decodeText)}, // Django
	{"pbkdf2_sha256$", pbkdf2Form("sha256", decodeText)},
	{"PBKDF2$sha1$", pluginForm("sha1")}, // mosquitto-go-auth and mosquitto-auth-plug
	{"PBKDF2$sha256$", pluginForm("sha256")},
	{"PBKDF2$sha512$", pluginForm("sha512")},
	{"{MD5}", ldapForm("md5", false)}, // LDAP
	{"{SMD5}", ldapForm("md5", true)},
	{"{SHA}", ldapForm("sha1", false)},
	{"{SSHA}", ldapForm("sha1", true)},
	{"{SHA256}", ldapForm("sha256", false)},
	{"{SSHA256}", ldapForm("sha256", true)},
	{"{SHA512}", ldapForm("sha512", false)},
	{"{SSHA512}", ldapForm("sha512", true)},
}

// Parse parses a hash that names its algorithm. Errors do not contain the hash.
func Parse(text string) (*Hash, error) {
	for _, f := range forms {
		if rest, ok := strings.CutPrefix(text, f.prefix); ok {
			return f.parse(text, rest)
		}
	}
	return nil, errForm
}

// checkSizes bounds a salt and a key of a hash, in bytes. An empty key would match every password.
func checkSizes(salt, key []byte, minSalt int) error {
	switch {
	case len(salt) < minSalt || len(salt) > maxSalt:
		return fmt.Errorf("the hash's salt has %d bytes, want %d to %d", len(salt), minSalt, maxSalt)
	case len(key) < minKey || len(key) > maxKey:
		return fmt.Errorf("the hash's key has %d bytes, want %d to %d", len(key), minKey, maxKey)
	}
	return nil
}

// maxBcryptCost limits the cost parameter of bcrypt, so that a check takes at most a few seconds.
const maxBcryptCost = 15

func parseBcrypt(text, rest string) (*Hash, error) {
	cost, err := bcrypt.Cost([]byte(text))
	switch {
	case err != nil || len(text) != 60 || rest[2] != '$':
		return nil, errors.New("not a bcrypt hash of the form $2b$cost$…")
	case cost > maxBcryptCost:
		return nil, fmt.Errorf("the bcrypt hash's cost %d is over the limit of %d", cost, maxBcryptCost)
	}
	return &Hash{text: text, check: func(password []byte) bool {
		return bcrypt.CompareHashAndPassword([]byte(text), password) == nil
	}}, nil
}
