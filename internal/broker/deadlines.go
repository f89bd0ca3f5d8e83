package broker

import (
	"net"
	"sync"
	"time"
)

// deadlines sets the deadlines of a connection. After Finish, they no longer change.
type deadlines struct {
	conn net.Conn

	mu   sync.Mutex
	last bool // guarded by mu
}

func (d *deadlines) read(at time.Time)  { d.set(at, d.conn.SetReadDeadline) }
func (d *deadlines) write(at time.Time) { d.set(at, d.conn.SetWriteDeadline) }

func (d *deadlines) set(at time.Time, how func(time.Time) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.last {
		_ = how(at) // fails only if the connection is closed, which the next read or write reports
	}
}

// finish makes all reads fail at once, and all writes after the given time.
func (d *deadlines) finish(writing time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last = true
	d.conn.SetReadDeadline(time.Unix(0, 1))
	d.conn.SetWriteDeadline(time.Now().Add(writing))
}
