package passwords

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/crypto/argon2"

	"github.com/foxmq/foxmq/internal/util/unicode15"
)

// Limits on the parameters of a stored hash, so that a typing error cannot exhaust the machine. The
// lengths of salts and keys are in bytes.
const (
	maxMemory = 256 << 10 // KiB
	maxPasses = 64
	maxLanes  = 16
	maxWork   = 4 << 20 // memory in KiB times passes; such a check takes a few seconds
	minSalt   = 8
	minKey    = 16
	maxSalt   = 256
	maxKey    = 64
)

// The parameters that New uses. They are those that OWASP recommends for Argon2id.
const (
	memory     = 19456 // KiB
	passes     = 2
	lanes      = 1
	saltLength = 16
	keyLength  = 32
)

// argon2id has the parameters of an Argon2id hash [RFC 9106].
type argon2id struct {
	memory uint32 // KiB
	passes uint32
	lanes  uint8
	salt   []byte
}

// New returns the Argon2id hash of a password with a new salt. Its String has PHC form:
// $argon2id$v=19$m=19456,t=2,p=1$salt$key.
func New(password []byte) *Hash {
	a := argon2id{memory: memory, passes: passes, lanes: lanes, salt: make([]byte, saltLength)}
	_, _ = rand.Read(a.salt) // never fails
	return a.hash(a.derive([]byte(unicode15.NFC(string(password))), keyLength))
}

func (a *argon2id) derive(password []byte, length uint32) []byte {
	return argon2.IDKey(password, a.salt, a.passes, a.memory, a.lanes, length)
}

func (a *argon2id) hash(key []byte) *Hash {
	b64 := base64.RawStdEncoding
	text := fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$%s$%s",
		argon2.Version, a.memory, a.passes, a.lanes, b64.EncodeToString(a.salt), b64.EncodeToString(key))
	return derived(text, key, func(password []byte) []byte { return a.derive(password, uint32(len(key))) })
}

var errHashForm = errors.New("not a hash of the form $argon2id$v=19$m=…,t=…,p=…$salt$key")

// ParseArgon2id parses an Argon2id hash in PHC form. Errors do not contain the hash.
func ParseArgon2id(s string) (*Hash, error) {
	parts := strings.Split(s, "$")
	if len(parts) != 6 || parts[0] != "" || parts[1] != "argon2id" || parts[2] != "v="+strconv.Itoa(argon2.Version) {
		return nil, errHashForm
	}
	var a argon2id
	if err := a.parseParameters(parts[3]); err != nil {
		return nil, err
	}
	salt, err1 := base64.RawStdEncoding.DecodeString(parts[4])
	key, err2 := base64.RawStdEncoding.DecodeString(parts[5])
	if err1 != nil || err2 != nil {
		return nil, errHashForm
	}
	if err := checkSizes(salt, key, minSalt); err != nil {
		return nil, err
	}
	a.salt = salt
	return a.hash(key), nil
}

func (a *argon2id) parseParameters(s string) error {
	parts := strings.Split(s, ",")
	if len(parts) != 3 {
		return errHashForm
	}
	m, err1 := parameter(parts[0], "m=", maxMemory)
	t, err2 := parameter(parts[1], "t=", maxPasses)
	p, err3 := parameter(parts[2], "p=", maxLanes)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return err
	}
	if m < 8*p {
		return fmt.Errorf("the hash's m=%d is less than eight times its p=%d", m, p)
	}
	if m*t > maxWork {
		return fmt.Errorf("the hash's m=%d times t=%d is over the limit of %d", m, t, maxWork)
	}
	a.memory = uint32(m)
	a.passes = uint32(t)
	a.lanes = uint8(p)
	return nil
}

func parameter(s, name string, most uint64) (uint64, error) {
	digits, ok := strings.CutPrefix(s, name)
	n, err := strconv.ParseUint(digits, 10, 32)
	if !ok || err != nil || n == 0 {
		return 0, errHashForm
	}
	if n > most {
		return 0, fmt.Errorf("the hash's %s is over the limit of %d", s, most)
	}
	return n, nil
}

// Argon2id reports whether h is an Argon2id hash, the kind that New makes.
func (h *Hash) Argon2id() bool { return strings.HasPrefix(h.text, "$argon2id$") }

// A generated secret has 130 random bits and cannot be guessed, so its hash need not be slow. It is
// Argon2id at the lowest cost, which every release accepts. Its salt begins with secretMark.
const secretMark = "foxmq-secret" // a multiple of three bytes, so that its base64 does not depend on what follows

var secretPrefix = "$argon2id$v=19$m=8,t=1,p=1$" + base64.RawStdEncoding.EncodeToString([]byte(secretMark))

// NewSecret returns a random secret of 26 letters and digits, and its hash, whose check takes
// microseconds. The package offers such a fast hash only for random secrets, never for a password
// that the caller chooses.
func NewSecret() (string, *Hash) {
	a := argon2id{memory: 8, passes: 1, lanes: 1, salt: append([]byte(secretMark), make([]byte, saltLength)...)}
	_, _ = rand.Read(a.salt[len(secretMark):]) // never fails
	secret := rand.Text()
	return secret, a.hash(a.derive([]byte(secret), keyLength))
}

// OfSecret reports whether h was made by NewSecret. It is false for a nil h.
func (h *Hash) OfSecret() bool { return h != nil && strings.HasPrefix(h.text, secretPrefix) }
