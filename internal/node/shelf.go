package node

import (
	"sync"
	"time"
)

// shelf keeps what each peer was offered last, so that the peer can resume after its connection broke, whatever others ask for. An
// item is closed when it is neither kept nor used.
//
// Concurrency: safe for use by many goroutines.
type shelf[T interface{ Close() }] struct {
	keep time.Duration // after the last use

	mu     sync.Mutex
	last   map[int]*loan[T] // by member; guarded by mu
	closed bool             // nothing is kept any more; guarded by mu
}

// loan is an item that is kept or used.
type loan[T interface{ Close() }] struct {
	item  T
	users int       // and one more while it is kept; guarded by the mu of the shelf
	until time.Time // kept without users; guarded by the mu of the shelf
}

// put keeps an item for a peer in place of its last one. The caller uses it until release.
func (s *shelf[T]) put(peer int, item T) *loan[T] {
	l := &loan[T]{item: item, users: 1}
	s.mu.Lock()
	old := s.last[peer]
	if !s.closed {
		if s.last == nil {
			s.last = map[int]*loan[T]{}
		}
		l.users, s.last[peer] = 2, l
	}
	s.mu.Unlock()
	s.release(old)
	return l
}

// get returns the item with the highest rank, or nil if all ranks are negative. The caller uses it until release.
func (s *shelf[T]) get(rank func(T) int64) (best *loan[T]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	highest := int64(-1)
	for _, l := range s.last {
		if r := rank(l.item); r > highest {
			best, highest = l, r
		}
	}
	if best != nil {
		best.users++
	}
	return best
}

// release ends a use; nil is none.
func (s *shelf[T]) release(l *loan[T]) {
	if l == nil {
		return
	}
	s.mu.Lock()
	l.users--
	l.until = time.Now().Add(s.keep)
	left := l.users
	s.mu.Unlock()
	switch left {
	case 0:
		l.item.Close()
	case 1: // it may be the shelf itself
		time.AfterFunc(s.keep, func() { s.expire(time.Now()) })
	}
}

// expire removes the items that were not used for long.
func (s *shelf[T]) expire(now time.Time) {
	s.mu.Lock()
	var old []*loan[T]
	for peer, l := range s.last {
		if l.users == 1 && !now.Before(l.until) {
			old = append(old, l)
			delete(s.last, peer)
		}
	}
	s.mu.Unlock()
	for _, l := range old {
		s.release(l)
	}
}

// holds reports whether an item has more than so many users, of whom the shelf is one.
func (s *shelf[T]) holds(users int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.last {
		if l.users > users {
			return true
		}
	}
	return false
}

// close keeps nothing any more.
func (s *shelf[T]) close() {
	s.mu.Lock()
	all := s.last
	s.last, s.closed = nil, true
	s.mu.Unlock()
	for _, l := range all {
		s.release(l)
	}
}
