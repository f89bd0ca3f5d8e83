package users

import (
	"context"
	"net/netip"
	"slices"
	"sync"
)

// maxInside limits the waiting logins of all addresses together.
const maxInside = 8192

// loginQueue schedules password checks. Each address has a line, and the lines take turns, so many logins from one address
// delay another's by one check.
type loginQueue struct {
	mu     sync.Mutex
	free   int                  // free slots, below 0 while spare ones are still to be given back; guarded by mu
	spare  int                  // slots that were added for spare processors; guarded by mu
	inside int                  // logins that wait or have a slot; guarded by mu
	lines  map[netip.Addr]*line // of addresses with logins inside; guarded by mu
	turns  []*line              // lines with waiting logins, the next one first; guarded by mu
}

// line has the logins of one address. It is guarded by the mu of loginQueue.
type line struct {
	inside  int
	waiting []ticket
}

// ticket receives true when the login gets a slot, and false when it has to give way to others. Its capacity is 1.
type ticket chan bool

func newLoginQueue(slots int) *loginQueue {
	return &loginQueue{free: slots, lines: map[netip.Addr]*line{}}
}

// enter waits for a slot. It returns ErrBusy if the queue is full, if most logins from that address are inside, or if
// ctx ends first. After success the caller must call leave.
func (r *loginQueue) enter(ctx context.Context, from netip.Addr, most int) error {
	t, err := r.line(from, most)
	if err != nil {
		return err
	}
	select {
	case ok := <-t:
		if !ok {
			return ErrBusy
		}
		return nil
	case <-ctx.Done():
		r.giveUp(t, from)
		return ErrBusy
	}
}

// line adds a login to the address's line, or gives it a free slot.
func (r *loginQueue) line(from netip.Addr, most int) (ticket, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.lines[from]
	if l == nil {
		l = &line{}
	}
	if l.inside >= most || r.inside >= maxInside && !r.makeRoom(l) {
		return nil, ErrBusy
	}
	r.lines[from] = l
	l.inside++
	r.inside++
	t := make(ticket, 1)
	l.waiting = append(l.waiting, t)
	if len(l.waiting) == 1 {
		r.turns = append(r.turns, l)
	}
	r.callNext()
	return t, nil
}

// makeRoom removes the last login of the longest line, if that is longer than this one.
func (r *loginQueue) makeRoom(than *line) bool {
	var longest *line
	var from netip.Addr
	for addr, l := range r.lines {
		if longest == nil || len(l.waiting) > len(longest.waiting) {
			longest, from = l, addr
		}
	}
	if longest == nil || len(longest.waiting) <= len(than.waiting) {
		return false
	}
	last := longest.waiting[len(longest.waiting)-1]
	last <- false
	r.remove(last, from)
	return true
}

// callNext assigns free slots to the next logins.
func (r *loginQueue) callNext() {
	for r.free > 0 && len(r.turns) > 0 {
		l := r.turns[0]
		r.turns = slices.Delete(r.turns, 0, 1)
		next := l.waiting[0]
		if l.waiting = slices.Delete(l.waiting, 0, 1); len(l.waiting) > 0 {
			r.turns = append(r.turns, l)
		}
		r.free--
		next <- true
	}
}

// setSpare sets how many slots there are beyond those of newLoginQueue.
func (r *loginQueue) setSpare(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.free, r.spare = r.free+n-r.spare, n
	r.callNext()
}

// leave releases a slot.
func (r *loginQueue) leave(from netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.free++
	r.goOut(from)
	r.callNext()
}

// giveUp withdraws a ticket, which may have got a slot meanwhile.
func (r *loginQueue) giveUp(t ticket, from netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case ok := <-t:
		if ok {
			r.free++
			r.goOut(from)
			r.callNext()
		}
	default:
		r.remove(t, from)
	}
}

// remove removes a waiting login.
func (r *loginQueue) remove(t ticket, from netip.Addr) {
	l := r.lines[from]
	at := slices.Index(l.waiting, t)
	if l.waiting = slices.Delete(l.waiting, at, at+1); len(l.waiting) == 0 {
		at = slices.Index(r.turns, l)
		r.turns = slices.Delete(r.turns, at, at+1)
	}
	r.goOut(from)
}

func (r *loginQueue) goOut(from netip.Addr) {
	r.inside--
	if l := r.lines[from]; l.inside > 1 {
		l.inside--
	} else {
		delete(r.lines, from)
	}
}

// waiting returns the number of waiting logins.
func (r *loginQueue) waiting() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.turns {
		n += len(l.waiting)
	}
	return n
}
