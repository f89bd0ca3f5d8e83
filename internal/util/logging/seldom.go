package logging

import (
	"hash/maphash"
	"sync"
	"time"
)

// Seldom allows up to seldomSubjects lines in each seldomPeriod.
const (
	seldomSubjects = 100
	seldomPeriod   = time.Hour
)

var seldomSeed = maphash.MakeSeed()

// Seldom limits the lines about a lasting mistake that a whole fleet of clients repeats, so that
// one mistake neither fills the log nor hides the others. The zero value is ready, and safe for
// concurrent use.
type Seldom struct {
	mu     sync.Mutex
	began  time.Time       // of the current period
	logged map[uint64]bool // hashes of its subjects
}

// Allow reports whether a line about the subject may be written, which it may once in a period.
func (s *Seldom) Allow(subject string) bool {
	hash := maphash.String(seldomSeed, subject)

	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.began) >= seldomPeriod {
		s.began = time.Now()
		s.logged = map[uint64]bool{}
	}

	if s.logged[hash] || len(s.logged) == seldomSubjects {
		return false
	}
	s.logged[hash] = true
	return true
}
