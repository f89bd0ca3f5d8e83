package users

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"time"
)

// forgetAmong is how many entries are examined to find an expired one, when room is needed.
const forgetAmong = 16

// Recent remembers a value for each of a limited number of logins, until it expires. It keeps no
// passwords. It is safe for concurrent use.
type Recent[V any] struct {
	limit  int
	secret [32]byte // random, so that the digests are useless outside this process

	mu  sync.Mutex
	all map[Digest]expiring[V] // guarded by mu
}

type expiring[V any] struct {
	value V
	until time.Time
}

// Digest is a keyed hash of the fields of a login.
type Digest [sha256.Size]byte

// NewRecent returns a Recent for at most limit logins.
func NewRecent[V any](limit int) *Recent[V] {
	r := &Recent[V]{limit: limit, all: map[Digest]expiring[V]{}}
	_, _ = rand.Read(r.secret[:]) // never fails
	return r
}

// Digest returns the key under which a login with these fields is remembered.
func (r *Recent[V]) Digest(fields ...[]byte) Digest {
	mac := hmac.New(sha256.New, r.secret[:])
	for _, field := range fields {
		mac.Write(binary.BigEndian.AppendUint32(nil, uint32(len(field))))
		mac.Write(field)
	}
	return Digest(mac.Sum(nil))
}

// Get returns the value of a login, if it is remembered and has not expired.
func (r *Recent[V]) Get(key Digest) (value V, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e, ok := r.all[key]; ok && time.Now().Before(e.until) {
		return e.value, true
	}
	return value, false
}

// Put remembers a login. If there is no room for it, Put removes another login, preferably an
// expired one.
func (r *Recent[V]) Put(key Digest, value V, until time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.all, key)
	now, looked := time.Now(), 0
	for other, e := range r.all {
		if len(r.all) < r.limit {
			break
		}
		looked++
		if !now.Before(e.until) || looked > forgetAmong {
			delete(r.all, other)
		}
	}
	r.all[key] = expiring[V]{value, until}
}
