package broker

import (
	"net"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// MQTT promises no order between connections, but people expect one: a client that disconnects and reconnects has sent its old
// packets first, and a client that has just subscribed expects what another one publishes next. But each connection has its own
// reader, and if two sockets become readable at about the same time, either reader may run first. So after a wait, a reader lets
// other readers with unread input go first, if they are few. Among many connections nobody could observe an order.

const (
	// fewArrivals is the number of other readers that a reader waits for at most.
	fewArrivals = 2
	// streaming is the number of unapplied publishes from which a client waits for no other reader. Such a client sends a stream,
	// and does not coordinate with others.
	streaming = 32
	// arrivalGrace is how long a reader waits for the others at most.
	arrivalGrace = 2 * time.Millisecond
)

// arrivals tracks which connections have unread input. It is safe for concurrent use.
type arrivals struct {
	poll poll

	mu      sync.Mutex
	clients []*client // by file descriptor; guarded by mu
}

// watch starts to watch the socket of a source, if it has one.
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

// leave stops watching the socket. Call it before the socket is closed and its descriptor reused.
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

// arrival is a source with unread input.
type arrival struct {
	client  *client
	handled uint32 // its count of handled packets when the input was noticed
}

// unseen returns the other sources that have input while their readers are still parked. It returns none if there are many.
func (a *arrivals) unseen(c *client) (others []arrival) {
	var ready [fewArrivals + 2]int
	n := a.poll.ready(ready[:])
	if n == 0 || n == len(ready) {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, fd := range ready[:n] {
		if other := a.clients[fd]; other != nil && other != c && other.source.parked.Load() {
			others = append(others, arrival{other, other.handled.Load()})
		}
	}
	return others
}

// letOthersGo waits until other readers have handled their older input. It is called for the first packet after a wait.
func (c *client) letOthersGo() {
	if c.publisher.unapplied.Load() >= streaming {
		return
	}
	others := c.broker.arrivals.unseen(c)
	if len(others) > fewArrivals {
		return
	}
	if others = slices.DeleteFunc(others, arrival.harmless); len(others) == 0 {
		return
	}
	c.source.pause()
	defer c.source.takeTurn()
	end := time.Now().Add(arrivalGrace)
	for _, other := range others {
		for other.client.handled.Load() == other.handled && time.Now().Before(end) {
			runtime.Gosched()
		}
	}
}

// harmless reports whether the input may be overtaken: it has been handled meanwhile, or consists only of PUBACKs.
func (a arrival) harmless() bool {
	const pubackSize = 4 // without a reason code
	var buf [128 * pubackSize]byte
	input, ok := peek(a.client.socket, buf[:])
	for len(input) >= pubackSize && mqtt.Type(input[0]>>4) == mqtt.TypePuback && input[1] == pubackSize-2 {
		input = input[pubackSize:]
	}
	return ok && len(input) == 0 && a.client.source.parked.Load()
}

// silent reports whether the reader has handled all input.
func (c *client) silent() bool {
	if !c.source.parked.Load() || c.socket == nil {
		return false
	}
	_, all := peek(c.socket, make([]byte, 1))
	return all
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
