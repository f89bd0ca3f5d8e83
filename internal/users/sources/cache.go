package sources

import (
	"strconv"
	"time"

	"github.com/foxmq/foxmq/internal/users"
)

// maxCached is how many answers of a source are remembered.
const maxCached = 1 << 16

// cache remembers a source's answers to identical logins. A nil grant means that the source does
// not know the user.
type cache struct {
	*users.Recent[*Grant]
	keep time.Duration // 0: nothing is remembered
}

// answer is what a source has said about a login.
type answer struct {
	grant   *Grant // nil if the source does not know the user
	unknown error  // the reason if grant is nil; nil if the answer comes from the cache
	until   time.Time
	cache   *cache // where to remember it; nil if the answer comes from the cache
	key     users.Digest
}

func newCache(keep time.Duration) *cache { return &cache{users.NewRecent[*Grant](maxCached), keep} }

func (c *cache) key(l *Login) users.Digest {
	return c.Digest(strconv.AppendBool(nil, l.Certified), l.Address.AsSlice(),
		[]byte(l.ClientID), []byte(l.User), l.Password)
}

// answer wraps a grant that the source has just given, so that it can be remembered.
func (c *cache) answer(key users.Digest, g *Grant, unknown error) answer {
	a := answer{grant: g, unknown: unknown, until: time.Now().Add(c.keep), cache: c, key: key}
	if g != nil && !g.Expires.IsZero() && g.Expires.Before(a.until) {
		a.until = g.Expires
	}
	return a
}

// remember caches an answer. Callers do so only after a successful login, so that nobody can fill
// the cache by guessing.
func (a answer) remember() {
	if a.cache != nil && a.cache.keep != 0 {
		a.cache.Put(a.key, a.grant, a.until)
	}
}
