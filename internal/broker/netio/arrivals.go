package netio

import (
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// MQTT promises no order between connections, but users expect one: packets sent on an old
// connection should be handled before the same client's new CONNECT, and a SUBSCRIBE before a
// PUBLISH that another client sends just after it. But each connection is read by its own goroutine
// (its reader), and if two sockets become readable at about the same time, either reader may run
// first. So a reader that has just woken up first lets other readers with unread input run, if they
// are few. If many connections have input at once, no client can know in which order it arrived, so
// the reader does not wait.

const (
	// fewArrivals is the number of other readers that a reader waits for at most.
	fewArrivals = 2
	// arrivalGrace is how long a reader waits for the others at most.
	arrivalGrace = 2 * time.Millisecond
)

// Arrivals tracks which connections have unread input. It is safe for concurrent use.
type Arrivals struct {
	poll       poll
	waker      waker // watches the sockets of resting connections
	startWaker sync.Once
	nextClosed time.Time // when the waker may start a reader for the next closed connection; owned by the waker

	mu      sync.Mutex
	sources []*Source // by file descriptor; guarded by mu
}

// NewArrivals returns an Arrivals that watches no socket yet. The caller must close it.
func NewArrivals() *Arrivals { return &Arrivals{poll: newPoll()} }

// Close releases the system's pollers, after all readers have ended.
func (a *Arrivals) Close() {
	a.poll.close()
	a.waker.close()
}

// Watch starts to watch the socket of a source, if it has one.
func (a *Arrivals) Watch(s *Source) {
	a.withDescriptor(s, func(fd int) {
		a.mu.Lock()
		defer a.mu.Unlock()
		for len(a.sources) <= fd {
			a.sources = append(a.sources, nil)
		}
		a.sources[fd] = s
		a.poll.add(fd) // if that fails, other readers just cannot wait for this one
	})
}

// Leave stops watching the socket. Call it before the socket is closed and its descriptor reused.
func (a *Arrivals) Leave(s *Source) {
	a.withDescriptor(s, func(fd int) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.sources[fd] = nil
		a.poll.remove(fd)
	})
}

func (a *Arrivals) withDescriptor(s *Source, f func(fd int)) {
	if s.socket != nil && a.poll.works() {
		_ = s.socket.Control(func(fd uintptr) { f(int(fd)) }) // fails if the socket is closed
	}
}

// arrival is a source with unread input.
type arrival struct {
	source  *Source
	handled uint32 // source.handled at the time when the input was noticed
}

// unread returns the other sources that have input although their readers have not woken yet. It
// returns none if there are many.
func (a *Arrivals) unread(s *Source) (others []arrival) {
	var ready [fewArrivals + 2]int
	n := a.poll.ready(ready[:])
	if n == 0 || n == len(ready) {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, fd := range ready[:n] {
		if other := a.sources[fd]; other != nil && other != s && other.parked.Load() {
			others = append(others, arrival{other, other.handled.Load()})
		}
	}
	return others
}

// LetOthersGo waits, for arrivalGrace at most, until other readers have handled the input that is
// waiting for them. The reader of s calls it for the first packet that arrives after it has waited
// for input.
func (a *Arrivals) LetOthersGo(s *Source) {
	others := a.unread(s)
	if len(others) > fewArrivals {
		return
	}
	others = slices.DeleteFunc(others, arrival.mayBeOvertaken)
	if len(others) == 0 {
		return
	}
	s.Pause()
	defer s.TakeTurn()
	grace := time.NewTimer(arrivalGrace)
	defer grace.Stop()
	for _, other := range others {
		other.source.awaited.CompareAndSwap(nil, new(make(chan struct{})))
		if done := other.source.awaited.Load(); done != nil && other.source.handled.Load() == other.handled {
			select { // only yielding would keep this processor from polling the network, which wakes the other reader
			case <-*done:
			case <-grace.C:
				return
			}
		}
	}
}

// Handled records that the owner has handled a packet, and wakes the readers that wait for that.
func (s *Source) Handled() {
	s.Turn.SetUser(established)
	s.handled.Add(1)
	if s.awaited.Load() != nil {
		close(*s.awaited.Swap(nil))
	}
}

// mayBeOvertaken reports whether other readers need not wait for this input: it was handled
// meanwhile, or has only PUBACKs.
func (a arrival) mayBeOvertaken() bool {
	const pubackSize = 4 // without a reason code
	var buf [128 * pubackSize]byte
	input, ok := peek(a.source.socket, buf[:])
	for len(input) >= pubackSize && mqtt.Type(input[0]>>4) == mqtt.TypePuback && input[1] == pubackSize-2 {
		input = input[pubackSize:]
	}
	return ok && len(input) == 0 && a.source.parked.Load()
}

// Silent reports whether the reader is known to have handled all input. Any goroutine may call it.
func (s *Source) Silent() bool {
	if !s.parked.Load() || s.socket == nil {
		return false
	}
	_, all := peek(s.socket, make([]byte, 1))
	return all
}

// Pollable reports whether the connection has a socket. Without one, Silent is always false.
func (s *Source) Pollable() bool { return s.socket != nil }

// socketOf returns the socket under a connection, or nil if there is none or the system cannot
// watch it. The result plain is false if a protocol such as TLS lies between the two.
func socketOf(conn net.Conn) (socket syscall.RawConn, plain bool) {
	if !canReadNow {
		return nil, false
	}
	switch conn := conn.(type) {
	case *net.TCPConn, *net.UnixConn:
		socket, _ = conn.(syscall.Conn).SyscallConn() // nil after an error
		return socket, socket != nil
	case interface{ CountedConn() net.Conn }:
		return socketOf(conn.CountedConn())
	case interface{ NetConn() net.Conn }:
		socket, _ = socketOf(conn.NetConn())
	}
	return socket, false
}
