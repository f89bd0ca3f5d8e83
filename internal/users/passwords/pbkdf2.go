package passwords

import (
	"crypto/pbkdf2"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// maxIterations bounds the iterations of PBKDF2 for all blocks of the key together: a few seconds.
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

// pluginForm returns a parser for the hashes of Mosquitto's plugins. They do not say whether the salt is used as written or decoded, so
// both are tried.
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
		return &Hash{text: text, check: func(password []byte) bool { return decoded.check(password) || written.check(password) }}, nil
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
		got, _ := pbkdf2.Key(d.new, string(password), salt, iterations, len(key)) // fails for longer keys only
		return got
	}), nil
}

// decodeAdapted decodes base64 with or without padding, and with . for +, as Passlib writes it.
func decodeAdapted(s string) ([]byte, error) {
	return base64.RawStdEncoding.DecodeString(strings.ReplaceAll(strings.TrimRight(s, "="), ".", "+"))
}

func decodeText(s string) ([]byte, error) { return []byte(s), nil }
