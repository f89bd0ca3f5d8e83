// Package inproc connects a program with the broker in its own process: a net.Conn in memory, with buffers and deadlines.
//
// The broker's end says whose it is, and the broker tells it what became of each PUBLISH, and where in the stream it
// stands; the program's end hands that on. MQTT has no packet for it.
//
// # Concurrency
//
// Both ends may be used by many goroutines, as any net.Conn. Reads and writes of one direction are served one at a time.
package inproc

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// Ordered is told what became of a PUBLISH: the reason code, and its index and time in the stream if that is a success.
type Ordered = func(code mqtt.ReasonCode, index uint64, number uint32, at time.Time)

// New returns the two ends of a new connection. Program names the program that holds the first one; without a name the
// broker takes it for anybody, who has to log in.
func New(program string) (*ProgramEnd, *BrokerEnd) {
	up, down := newStream(), newStream()
	ours := &ProgramEnd{conn: conn{in: down, out: up, remote: addr("broker"), local: addr(program)}}
	return ours, &BrokerEnd{conn: conn{in: up, out: down, remote: addr(program), local: addr("broker")}, program: program, peer: ours}
}

// ProgramEnd is the end that the program's MQTT client holds.
type ProgramEnd struct {
	conn
	ordered atomic.Pointer[Ordered]
}

// OnOrdered sets who is told what becomes of each PUBLISH, in the order in which they were written. It is to be called
// before the first one. The function is called on the goroutine that serves all clients, and must not wait.
func (e *ProgramEnd) OnOrdered(f Ordered) { e.ordered.Store(&f) }

// BrokerEnd is the end that the broker serves.
type BrokerEnd struct {
	conn
	program string
	peer    *ProgramEnd
}

// Program returns the name of the program at the other end. If it is not empty, the client is to be trusted.
func (e *BrokerEnd) Program() string { return e.program }

// Ordered tells the program what became of its next PUBLISH. It does not wait.
func (e *BrokerEnd) Ordered(code mqtt.ReasonCode, index uint64, number uint32, at time.Time) {
	if f := e.peer.ordered.Load(); f != nil {
		(*f)(code, index, number, at)
	}
}

// conn is what both ends have in common.
type conn struct {
	in, out       *stream
	remote, local addr
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) { return c.in.read(p) }

// Write implements net.Conn. It waits while the other end has much to read.
func (c *conn) Write(p []byte) (int, error) { return c.out.write(p) }

// Close implements net.Conn. The other end can still read what was written.
func (c *conn) Close() error {
	c.out.closeWriter()
	c.in.closeReader()
	return nil
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	c.in.setReadDeadline(t)
	c.out.setWriteDeadline(t)
	return nil
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error { c.in.setReadDeadline(t); return nil }

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error { c.out.setWriteDeadline(t); return nil }

// addr is who is at an end.
type addr string

// Network implements net.Addr.
func (addr) Network() string { return "program" }

// String implements net.Addr.
func (a addr) String() string { return string(a) }
