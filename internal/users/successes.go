package users

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/users/passwords"
)

// How long a successful login is remembered after its last use, and how many logins are remembered.
const (
	rememberFor   = 10 * time.Minute
	maxRemembered = 1 << 17
)

// forgetAmong is how many entries are examined to find an expired one, when room is needed.
const forgetAmong = 16

// successes recognises recent successful logins.
type successes struct {
	secret [32]byte // random, so that the digests are useless outside this process

	mu    sync.Mutex
	until map[loginDigest]time.Time // guarded by mu
}

// loginDigest is a digest of a user, a password and the hash that it matched.
type loginDigest [sha256.Size]byte

func newSuccesses() *successes {
	s := &successes{until: map[loginDigest]time.Time{}}
	_, _ = rand.Read(s.secret[:]) // never fails
	return s
}

func (s *successes) digest(user string, h *passwords.Hash, password []byte) loginDigest {
	mac := hmac.New(sha256.New, s.secret[:])
	for _, part := range [][]byte{[]byte(user), []byte(h.String()), password} {
		mac.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		mac.Write(part)
	}
	return loginDigest(mac.Sum(nil))
}

// recall reports whether the login is remembered, and if so extends its expiry.
func (s *successes) recall(p loginDigest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	until, ok := s.until[p]
	if !ok || now.After(until) {
		return false
	}
	s.until[p] = now.Add(rememberFor)
	return true
}

// remember adds a login. If the map is full, it removes another login, preferably an expired one.
func (s *successes) remember(p loginDigest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, looked := time.Now(), 0
	for other, until := range s.until {
		if len(s.until) < maxRemembered {
			break
		}
		if looked++; now.After(until) || looked > forgetAmong {
			delete(s.until, other)
		}
	}
	s.until[p] = now.Add(rememberFor)
}
