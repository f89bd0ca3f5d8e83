package passwords

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"strconv"
	"strings"
)

// digests are the supported hash functions, by name.
var digests = map[string]struct {
	new  func() hash.Hash
	size int
	weak string
}{
	"md5":    {md5.New, md5.Size, "MD5"},
	"sha1":   {sha1.New, sha1.Size, "SHA-1"},
	"sha224": {sha256.New224, sha256.Size224, ""},
	"sha256": {sha256.New, sha256.Size, ""},
	"sha384": {sha512.New384, sha512.Size384, ""},
	"sha512": {sha512.New, sha512.Size, ""},
}

// newDigest returns a Hash that matches a password if the digest of before+password+behind equals
// key. Before and behind are salts.
func newDigest(text, digest string, before, behind, key []byte) *Hash {
	d := digests[digest]
	h := derived(text, key, func(password []byte) []byte {
		sum := d.new()
		sum.Write(before)
		sum.Write(password)
		sum.Write(behind)
		return sum.Sum(nil)
	})
	h.weak = d.weak
	if h.weak == "" && len(before)+len(behind) == 0 {
		h.weak = "unsalted"
	}
	return h
}

// newHMAC returns a Hash that matches a password whose HMAC equals key. It counts as unsalted,
// since all users have the same secret.
func newHMAC(text, digest string, secret, key []byte) *Hash {
	h := derived(text, key, func(password []byte) []byte {
		sum := hmac.New(digests[digest].new, secret)
		sum.Write(password)
		return sum.Sum(nil)
	})
	h.weak = "unsalted"
	return h
}

// parseMosquitto6 parses the hashes of Mosquitto before 2.0. Those of crypt(3) also begin with $6$,
// but are made differently.
func parseMosquitto6(text, rest string) (*Hash, error) {
	first, second, _ := strings.Cut(rest, "$")
	salt, err1 := base64.StdEncoding.DecodeString(first)
	key, err2 := base64.StdEncoding.DecodeString(second)
	if err1 != nil || err2 != nil || len(key) != digests["sha512"].size {
		return nil, errors.New("not a hash of Mosquitto's form $6$salt$key")
	}
	if err := checkSizes(salt, key, 1); err != nil {
		return nil, err
	}
	return newDigest(text, "sha512", nil, salt, key), nil
}

// ldapForm returns a parser for the base64 of a digest followed by its salt.
func ldapForm(digest string, salted bool) func(text, rest string) (*Hash, error) {
	return func(text, rest string) (*Hash, error) {
		data, err := base64.StdEncoding.DecodeString(rest)
		size := digests[digest].size
		if err != nil || len(data) < size || len(data) > size+maxSalt || salted != (len(data) > size) {
			return nil, errors.New("not a hash of LDAP's form {SSHA256}base64")
		}
		return newDigest(text, digest, nil, data[size:], data[:size]), nil
	}
}

// maxIterations bounds the iterations of PBKDF2, summed over all blocks of the key, so that a check
// takes at most a few seconds.
const maxIterations = 4 << 20

var errPBKDF2Form = errors.New("not a PBKDF2 hash of the form iterations$salt$key")

// pbkdf2Form returns a parser for iterations$salt$key. Programs differ in how they encode the salt.
func pbkdf2Form(digest string, decodeSalt func(string) ([]byte, error)) func(text, rest string) (*Hash, error) {
	return func(text, rest string) (*Hash, error) {
		parts := strings.Split(rest, "$")
		if len(parts) != 3 {
			return nil, errPBKDF2Form
		}
		iterations, err1 := strconv.Atoi(parts[0])
		salt, err2 := decodeSalt(parts[1])
		key, err3 := decodeAdapted(parts[2])
		if errors.Is(err1, strconv.ErrRange) {
			return nil, fmt.Errorf("the hash's iterations are over the limit of %d", maxIterations)
		}
		if err1 != nil || err2 != nil || err3 != nil {
			return nil, errPBKDF2Form
		}
		return newPBKDF2(text, digest, iterations, salt, key)
	}
}

// pluginForm returns a parser for the hashes of Mosquitto's plugins. They do not say whether the
// salt is used as written or decoded, so both are tried.
func pluginForm(digest string) func(text, rest string) (*Hash, error) {
	parseDecoded, parseWritten := pbkdf2Form(digest, base64.StdEncoding.DecodeString), pbkdf2Form(digest, decodeText)
	return func(text, rest string) (*Hash, error) {
		written, errWritten := parseWritten(text, rest)
		decoded, err := parseDecoded(text, rest)
		switch {
		case err != nil:
			return written, errWritten
		case errWritten != nil:
			return decoded, err
		}
		return &Hash{
			text:  text,
			check: func(password []byte) bool { return decoded.check(password) || written.check(password) },
		}, nil
	}
}

func newPBKDF2(text, digest string, iterations int, salt, key []byte) (*Hash, error) {
	if err := checkSizes(salt, key, 1); err != nil {
		return nil, err
	}
	d := digests[digest]
	blocks := (len(key) + d.size - 1) / d.size
	if iterations < 1 || iterations > maxIterations/blocks {
		return nil, fmt.Errorf("the hash has %d iterations, want 1 to %d", iterations, maxIterations/blocks)
	}
	return derived(text, key, func(password []byte) []byte {
		// Fails only for keys longer than those accepted here.
		got, _ := pbkdf2.Key(d.new, string(password), salt, iterations, len(key))
		return got
	}), nil
}

// decodeAdapted decodes base64 with or without padding, and with . for +, as Passlib writes it.
func decodeAdapted(s string) ([]byte, error) {
	return base64.RawStdEncoding.DecodeString(strings.ReplaceAll(strings.TrimRight(s, "="), ".", "+"))
}

func decodeText(s string) ([]byte, error) { return []byte(s), nil }
