package netio

import (
	"errors"
	"net"
	"os"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/util/socket"
)

// progressChecks is how often a blocked write looks for progress within its time-out.
const progressChecks = 10

// progressStep is how much a client must take within the time-out, where nothing else shows its
// progress. TLS writes records of this size anyway.
const progressStep = 16 << 10

// WriteWhileRead writes to the connection, and fails if the client takes nothing for the time-out.
// Only the connection's writer goroutine may call it.
//
// A write can block for minutes although the client reads: the system resumes it only when a third
// of the socket's buffer is free. Over TCP it cannot be tried again either, since a time-out breaks TLS.
func (s *Source) WriteWhileRead(p []byte, timeout time.Duration) (int, error) {
	d := &s.Deadlines
	switch {
	case socket.CountsAcknowledged(d.conn):
		return d.write(p, timeout, socket.Acknowledged)
	case survivesTimeouts(d.conn):
		return d.writeInAttempts(p, timeout)
	}
	return d.writeInSteps(p, timeout)
}

// survivesTimeouts reports whether a connection is QUIC, or a Unix socket without a layer such as TLS.
func survivesTimeouts(conn net.Conn) bool {
	switch conn := conn.(type) {
	case *net.UnixConn:
		return true
	case interface{ CountedConn() net.Conn }:
		return survivesTimeouts(conn.CountedConn())
	}

	_, isQUIC := conn.LocalAddr().(*net.UDPAddr)
	return isQUIC
}

// writeInAttempts interrupts a blocked write to see how far it has come.
func (d *Deadlines) writeInAttempts(p []byte, timeout time.Duration) (written int, err error) {
	for idle := 0; idle < progressChecks; {
		d.SetWrite(time.Now().Add(timeout / progressChecks))
		var n int
		n, err = d.conn.Write(p[written:])
		written += n
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}

		idle++
		if n > 0 {
			idle = 0
		}
	}
	return written, err
}

// writeInSteps gives each progressStep a deadline of its own.
func (d *Deadlines) writeInSteps(p []byte, timeout time.Duration) (int, error) {
	written := 0
	for step := range slices.Chunk(p, progressStep) {
		d.SetWrite(time.Now().Add(timeout))
		n, err := d.conn.Write(step)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// write moves the deadline of a write whenever the result of taken changes.
func (d *Deadlines) write(p []byte, timeout time.Duration, taken func(net.Conn) uint64) (int, error) {
	d.SetWrite(time.Now().Add(timeout))

	// Most writes end before the first check, and so need no goroutine and no further system call.
	done := make(chan struct{})
	defer close(done)
	watch := time.AfterFunc(timeout/progressChecks, func() { d.followProgress(done, timeout, taken) })
	defer watch.Stop()

	return d.conn.Write(p)
}

func (d *Deadlines) followProgress(done <-chan struct{}, timeout time.Duration, taken func(net.Conn) uint64) {
	for before := taken(d.conn); ; {
		select {
		case <-done:
			return
		case <-time.After(timeout / progressChecks):
		}

		if now := taken(d.conn); now != before {
			before = now
			d.SetWrite(time.Now().Add(timeout))
		}
	}
}
