package passwords

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"hash"
	"strings"
)

// digests are the digests that hashes are made with.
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

// newDigest returns the hash that is the digest of one salt, the password and another salt.
func newDigest(text, digest string, before, behind, key []byte) *Hash {
	d := digests[digest]
	h := derived(text, key, func(password []byte) []byte {
		sum := d.new()
		sum.Write(before)
		sum.Write(password)
		sum.Write(behind)
		return sum.Sum(nil)
	})
	if h.weak = d.weak; h.weak == "" && len(before)+len(behind) == 0 {
		h.weak = "unsalted"
	}
	return h
}

// newHMAC returns the hash that is the password's HMAC. It counts as unsalted, since anybody who also has the key can guess as fast.
func newHMAC(text, digest string, secret, key []byte) *Hash {
	h := derived(text, key, func(password []byte) []byte {
		sum := hmac.New(digests[digest].new, secret)
		sum.Write(password)
		return sum.Sum(nil)
	})
	h.weak = "unsalted"
	return h
}

// parseMosquitto6 parses the hashes of Mosquitto before 2.0. Those of crypt(3) also begin with $6$, but are made differently.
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
