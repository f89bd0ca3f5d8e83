package broker

import (
	"net"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// MQTT promises no order between connections, but people expect one: a client that disconnects and reconnects has sent its old
// packets first, and a client that has just subscribed expects what another one publishes next. Each connection has its own
// reader, though, and of two readers whose sockets became readable at about the same time either may run first. So before a
// reader handles the first packet after a wait, it lets readers with older unread input go first, if they are few. Among many
// connections nobody could observe an order.

const (
	// fewArrivals is the number of other readers that a reader waits for at most.
	fewArrivals = 2
	// arrivalGrace is how long it waits.
	arrivalGrace = 2 * time.Millisecond
)

// arrivals knows which clients have unread input.
//
// Concurrency: safe for use by many goroutines.
type arrivals struct {
	poll poll

	mu      sync.Mutex
	clients []*client // by file descriptor; guarded by mu
}

// watch starts to watch a client's socket, if it has one.
func (a *arrivals) watch(c *client) {
	a.each(c, func(fd int) {
		a.mu.Lock()
		defer a.mu.Unlock()
		for len(a.clients) <= fd {
			a.clients = append(a.clients, nil)
		}
		a.clients[fd] = c
		a.poll.add(fd)
	})
}

// leave stops that. Call it before the socket is closed and its descriptor reused.
func (a *arrivals) leave(c *client) {
	a.each(c, func(fd int) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.clients[fd] = nil
		a.poll.remove(fd)
	})
}

func (a *arrivals) each(c *client, f func(fd int)) {
	if c.socket != nil && a.poll.works() {
		_ = c.socket.Control(func(fd uintptr) { f(int(fd)) }) // fails if the socket is closed
	}
}

// unseen returns the other clients that have input while their readers still wait; none if there are many.
func (a *arrivals) unseen(c *client) (clients []*client) {
	var ready [fewArrivals + 2]int
	n := a.poll.ready(ready[:])
	if n == 0 || n == len(ready) {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, fd := range ready[:n] {
		if other := a.clients[fd]; other != nil && other != c && other.source.parked.Load() {
			clients = append(clients, other)
		}
	}
	return clients
}

// letOthersGo waits until the older input of other clients has been handled. It is called with the first packet after
// a wait.
func (c *client) letOthersGo() {
	others := c.broker.arrivals.unseen(c)
	if len(others) == 0 || len(others) > fewArrivals {
		return
	}
	c.source.pause()
	defer c.source.takeTurn()
	handled := make([]uint32, len(others))
	for i, other := range others {
		handled[i] = other.handled.Load()
	}
	end := time.Now().Add(arrivalGrace)
	for i, other := range others {
		for other.handled.Load() == handled[i] && time.Now().Before(end) {
			runtime.Gosched()
		}
	}
}

// silent reports whether the reader has handled all input.
func (c *client) silent() bool {
	return c.source.parked.Load() && c.socket != nil && !unread(c.socket)
}

// socketOf returns the socket under a connection, or nil if there is none or the system cannot watch it.
func socketOf(conn net.Conn) syscall.RawConn {
	for {
		if raw := rawSocket(conn); raw != nil {
			return raw
		}
		over, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return nil
		}
		conn = over.NetConn()
	}
}
