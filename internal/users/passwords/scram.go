package passwords

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"regexp"
	"strconv"

	"github.com/xdg-go/scram"

	"github.com/foxmq/foxmq/internal/util/unicode15"
)

// SCRAMPrefix begins a hash that can check the proofs of SCRAM-SHA-256, and passwords too. The form
// is PostgreSQL's.
const SCRAMPrefix = "SCRAM-SHA-256$"

// scramIterations is the least that RFC 7677 advises. It is low because the client, often a small
// device, does this work at each login.
const scramIterations = 4096

var scramForm = regexp.MustCompile(`^(\d+):([^$]+)\$(.{43}=):(.{43}=)$`)

var errSCRAMForm = fmt.Errorf("not a hash of the form %siterations:salt$key:key", SCRAMPrefix)

// NewSCRAM returns the text of a password's SCRAM hash, with a new salt.
func NewSCRAM(password []byte) string {
	salt, b64 := make([]byte, saltLength), base64.StdEncoding.EncodeToString
	_, _ = rand.Read(salt) // never fails
	keys := scramKeys(password, SCRAMFactors(salt))
	return fmt.Sprintf("%s%d:%s$%s:%s", SCRAMPrefix, keys.Iters, b64(salt), b64(keys.StoredKey), b64(keys.ServerKey))
}

// SCRAMFactors returns the parameters of NewSCRAM, with the first 16 of the random bytes as
// the salt.
func SCRAMFactors(random []byte) scram.KeyFactors {
	return scram.KeyFactors{Salt: string(random[:saltLength]), Iters: scramIterations}
}

func scramKeys(password []byte, factors scram.KeyFactors) scram.StoredCredentials {
	// If SASLprep forbids a character, the password is used as it is. The library misses some later ones.
	client, err := scram.SHA256.NewClient("", string(password), "")
	if err != nil || !unicode15.Knows(string(password)) {
		client, _ = scram.SHA256.NewClientUnprepped("", string(password), "") // never fails
	}
	keys, _ := client.GetStoredCredentialsWithError(factors) // after an error the keys are empty, and match nothing
	return keys
}

func parseSCRAM(text, rest string) (*Hash, error) {
	parts := scramForm.FindStringSubmatch(rest)
	if parts == nil {
		return nil, errSCRAMForm
	}

	iterations, _ := strconv.Atoi(parts[1]) // too large a number gives the largest int
	salt, err1 := decodeAdapted(parts[2])
	stored, err2 := decodeAdapted(parts[3])
	server, err3 := decodeAdapted(parts[4])
	if err1 != nil || err2 != nil || err3 != nil {
		return nil, errSCRAMForm
	}
	if iterations < 1 || iterations > maxIterations {
		return nil, fmt.Errorf("the hash has %d iterations, want 1 to %d", iterations, maxIterations)
	}
	if err := checkSizes(salt, stored, minSalt); err != nil {
		return nil, err
	}

	factors := scram.KeyFactors{Salt: string(salt), Iters: iterations}
	h := derived(text, stored, func(password []byte) []byte { return scramKeys(password, factors).StoredKey })
	h.SCRAM = &scram.StoredCredentials{KeyFactors: factors, StoredKey: stored, ServerKey: server}
	return h, nil
}
