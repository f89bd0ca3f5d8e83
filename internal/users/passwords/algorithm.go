package passwords

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Algorithm describes how a password hash was made, for hashes that a table stores as a bare digest
// and a salt in two columns.
type Algorithm struct {
	// Name is "plain", a hash function (md5, sha1, sha224, sha256, sha384 or sha512), or such a
	// function with the prefix "pbkdf2-" or "hmac-". With "" or "bcrypt", only the hashes that
	// Parse knows are accepted.
	Name       string
	SaltFirst  bool   // the salt comes before the password, not after it; ignored for PBKDF2
	Unsalted   bool   // the salt is not used
	Iterations int    // only for PBKDF2
	Key        string // only for HMAC
}

// Check returns an error if the algorithm is unknown or lacks a parameter.
func (a Algorithm) Check() error {
	kind, digest := a.parts()
	switch {
	case kind == "" && (digest == "" || digest == "bcrypt" || digest == "plain"):
	case digests[digest].new == nil || kind != "" && kind != "pbkdf2" && kind != "hmac":
		return fmt.Errorf("unknown password algorithm %q", a.Name)
	case kind == "pbkdf2" && a.Iterations < 1:
		return errors.New("PBKDF2 needs its number of iterations")
	case kind == "hmac" && a.Key == "":
		return errors.New("HMAC needs its key")
	}
	return nil
}

func (a Algorithm) parts() (kind, digest string) {
	if kind, digest, ok := strings.Cut(a.Name, "-"); ok {
		return kind, digest
	}
	return "", a.Name
}

// Hash returns the hash with the given digest, in hex or base64, and the given salt, which may be
// empty. Errors contain neither value. If the digest names its own algorithm (see Parse), that
// algorithm overrides the receiver, since a table may mix several kinds.
func (a Algorithm) Hash(digest, salt string) (*Hash, error) {
	if err := a.Check(); err != nil {
		return nil, err
	}
	if h, err := Parse(digest); !errors.Is(err, errForm) {
		return h, err
	}
	if a.Unsalted {
		salt = ""
	}
	text := fmt.Sprintf("%+v %q %q", a, digest, salt)
	kind, name := a.parts()
	switch {
	case name == "" || name == "bcrypt" || otherForms.MatchString(digest):
		return nil, errForm
	case name == "plain" && a.SaltFirst: // EMQX stores the salt with the password
		return newPlain(text, strings.TrimPrefix(digest, salt))
	case name == "plain":
		return newPlain(text, strings.TrimSuffix(digest, salt))
	case kind == "pbkdf2":
		key, err := decodeKey(digest, 0)
		if err != nil {
			return nil, err
		}
		return newPBKDF2(text, name, a.Iterations, []byte(salt), key)
	}
	key, err := decodeKey(digest, digests[name].size)
	switch {
	case err != nil:
		return nil, err
	case kind == "hmac":
		return newHMAC(text, name, []byte(a.Key), key), nil
	case a.SaltFirst:
		return newDigest(text, name, []byte(salt), nil, key), nil
	}
	return newDigest(text, name, nil, []byte(salt), key), nil
}

// otherForms matches hashes of kinds that Parse does not know. They must not be taken for
// plain passwords.
var otherForms = regexp.MustCompile(`^\$(1|2x?|5|apr1|argon2[id]|scrypt|y)\$.*\$`)

var errDigest = errors.New("the password hash is not a digest of that algorithm in hex or base64")

// decodeKey decodes s as hex or base64, whichever yields size bytes. A size of 0 accepts any
// length, and prefers hex.
func decodeKey(s string, size int) ([]byte, error) {
	if key, err := hex.DecodeString(s); err == nil && (size == 0 || len(key) == size) {
		return key, nil
	}
	if key, err := decodeAdapted(s); err == nil && (size == 0 || len(key) == size) {
		return key, nil
	}
	return nil, errDigest
}

// newPlain returns the Hash of a password that is stored in plain text. It compares digests, so
// that timing does not reveal the length.
func newPlain(text, stored string) (*Hash, error) {
	if stored == "" {
		return nil, errors.New("the stored password is empty")
	}
	want := sha256.Sum256([]byte(stored))
	h := newDigest(text, "sha256", nil, nil, want[:])
	h.weak = "plain"
	return h, nil
}
