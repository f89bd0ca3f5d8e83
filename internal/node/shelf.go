package node

import (
	"sync"
	"time"
)

// shelf keeps the item that each peer was offered last, so that the peer can resume after a broken connection, whatever other peers
// ask for. An item is closed once it is neither kept nor in use.
//
// Concurrency: safe for use by many goroutines.
type shelf[T interface{ Close() }] struct {
	keep time.Duration // how long an item is kept after its last use

	mu     sync.Mutex
	last   map[int]*loan[T] // by member; guarded by mu
	closed bool             // nothing is kept any more; guarded by mu
}

// loan is a reference-counted item of a shelf.
type loan[T interface{ Close() }] struct {
	item  T
	users int       // the shelf counts as one user while it keeps the item; guarded by the shelf's mu
	until time.Time // when the shelf drops the item if nobody uses it; guarded by the shelf's mu
}

// put keeps an item for a peer, replacing the peer's last one. The caller must release the loan.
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

// get returns the item with the highest rank, or nil if all ranks are negative. The caller must release the loan.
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

// release ends one use of an item. It does nothing for nil.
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
	case 1: // the last user may be the shelf itself
		time.AfterFunc(s.keep, func() { s.expire(time.Now()) })
	}
}

// expire removes the items whose time has run out.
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

// holds reports whether any item has more than that many users. The shelf counts as one.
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

// close drops all items, and keeps no new ones.
func (s *shelf[T]) close() {
	s.mu.Lock()
	all := s.last
	s.last, s.closed = nil, true
	s.mu.Unlock()
	for _, l := range all {
		s.release(l)
	}
}
