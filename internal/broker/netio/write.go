package netio

import (
	"net"
	"time"

	"github.com/foxmq/foxmq/internal/util/socket"
)

// progressChecks is how often a blocked write looks for progress within its time-out.
const progressChecks = 10

// WriteWhileRead writes to the connection, and fails if the client takes nothing for the time-out.
// Where the system does not report that, the time-out applies to the whole write. Only the
// connection's writer goroutine may call it.
//
// A write can block for minutes although the client reads: the system resumes it only when a third
// of the socket's buffer is free. It cannot be tried again either, since a time-out breaks TLS.
func (s *Source) WriteWhileRead(p []byte, timeout time.Duration) (int, error) {
	return s.Deadlines.write(p, timeout, socket.Acknowledged)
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
