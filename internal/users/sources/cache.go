package sources

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"time"
)

// maxCached is how many answers of a source are remembered.
const maxCached = 1 << 16

// cacheProbes is how many entries are examined to find an expired one, when room is needed.
const cacheProbes = 16

// cache remembers a source's answers to identical logins. It keeps no passwords.
type cache struct {
	keep   time.Duration // 0: nothing is remembered
	secret [32]byte      // random, so that the digests are useless outside this process

	mu  sync.Mutex
	all map[digest]answer // guarded by mu
}

// digest is a keyed hash of all fields of a login.
type digest [sha256.Size]byte

// answer is what a source has said about a login.
type answer struct {
	grant   *Grant // nil if the source does not know the user
	unknown error  // the reason if grant is nil; nil if the answer comes from the cache
	until   time.Time
	cache   *cache // where to remember it; nil if the answer comes from the cache
	key     digest
}

func newCache(keep time.Duration) *cache {
	c := &cache{keep: keep, all: map[digest]answer{}}
	_, _ = rand.Read(c.secret[:]) // never fails
	return c
}

func (c *cache) key(l *Login) (d digest) {
	mac := hmac.New(sha256.New, c.secret[:])
	certified := []byte{0}
	if l.Certified {
		certified[0] = 1
	}
	for _, part := range [][]byte{certified, l.Address.AsSlice(), []byte(l.ClientID), []byte(l.User), l.Password} {
		mac.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		mac.Write(part)
	}
	mac.Sum(d[:0])
	return d
}

func (c *cache) recall(key digest) (answer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a, ok := c.all[key]
	if !ok || !time.Now().Before(a.until) {
		return answer{}, false
	}
	return answer{grant: a.grant}, true
}

// answer wraps a grant that the source has just given, so that it can be remembered.
func (c *cache) answer(key digest, g *Grant) answer {
	a := answer{grant: g, until: time.Now().Add(c.keep), cache: c, key: key}
	if g != nil && !g.Expires.IsZero() && g.Expires.Before(a.until) {
		a.until = g.Expires
	}
	return a
}

// remember caches an answer. Callers do so only after a successful login, so that nobody can fill the cache by guessing.
func (a answer) remember() {
	c := a.cache
	if c == nil || c.keep == 0 {
		return
	}
	a.cache, a.unknown = nil, nil
	c.mu.Lock()
	defer c.mu.Unlock()
	now, probed := time.Now(), 0
	for key, other := range c.all {
		if len(c.all) < maxCached {
			break
		}
		if probed++; !now.Before(other.until) || probed > cacheProbes {
			delete(c.all, key)
		}
	}
	c.all[a.key] = a
}
