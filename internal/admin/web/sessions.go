package web

import (
	"crypto/rand"
	"crypto/sha256"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Limits on sessions. At a limit the oldest session ends. The one for a token keeps a viewer from logging everybody out.
const (
	sessionLife      = 8 * time.Hour
	maxSessions      = 1024
	maxTokenSessions = 64
)

// Sessions holds who is logged in. It is apart from the pages so that it can outlive them. The zero value is empty.
type Sessions struct {
	mu  sync.Mutex
	all []*session // oldest first; guarded by mu
}

type session struct {
	key     [sha256.Size]byte // of the cookie, hashed so that the time of a comparison tells nothing
	token   string            // identified again for each request, since it may be revoked
	ends    time.Time
	outcome atomic.Pointer[string] // of the last form, until a page has shown it
}

// open begins a session and returns its cookie's value.
func (s *Sessions) open(token string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var same []int
	for i, other := range s.all {
		if other.token == token {
			same = append(same, i)
		}
	}
	if len(same) == maxTokenSessions {
		s.all = slices.Delete(s.all, same[0], same[0]+1)
	} else if len(s.all) == maxSessions {
		s.all = slices.Delete(s.all, 0, 1)
	}
	cookie := rand.Text()
	s.all = append(s.all, &session{key: sha256.Sum256([]byte(cookie)), token: token, ends: time.Now().Add(sessionLife)})
	return cookie
}

// find returns the session of a cookie, or nil.
func (s *Sessions) find(cookie string) *session {
	key := sha256.Sum256([]byte(cookie))
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, found := range s.all {
		if found.key == key && time.Now().Before(found.ends) {
			return found
		}
	}
	return nil
}

func (s *Sessions) end(which *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, func(other *session) bool { return other == which })
}
