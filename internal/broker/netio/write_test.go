package netio

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAWriteLastsWhileTheClientReads(t *testing.T) {
	const kilobytes = 256
	for reads, want := range map[int]error{kilobytes: nil, 100: os.ErrDeadlineExceeded, 0: os.ErrDeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			defer ours.Close()

			var taken atomic.Uint64
			go func() {
				for range reads {
					time.Sleep(time.Second)
					n, _ := theirs.Read(make([]byte, 1000))
					taken.Add(uint64(n))
				}
			}()

			d := Deadlines{conn: ours}
			message := make([]byte, kilobytes*1000)
			n, err := d.write(message, 30*time.Second, func(net.Conn) uint64 { return taken.Load() })
			if n != reads*1000 || !errors.Is(err, want) {
				t.Errorf("the client reads %d kB: wrote %d bytes, error %v", reads, n, err)
			}
		})
	}
}

// pipeAt is a pipe that has the address of another kind of connection.
type pipeAt struct {
	net.Conn
	local net.Addr
}

func (p pipeAt) LocalAddr() net.Addr { return p.local }

// A pipe reports no progress, like QUIC, a Unix socket, or TCP outside Linux.
func TestAWriteLastsWithoutReportsOfProgress(t *testing.T) {
	const kilobytes = 256
	pauses := map[net.Addr]time.Duration{&net.TCPAddr{}: time.Second, &net.UDPAddr{}: 29 * time.Second}
	results := map[int]error{kilobytes: nil, 100: os.ErrDeadlineExceeded, 0: os.ErrDeadlineExceeded}

	for local, pause := range pauses {
		for reads, want := range results {
			synctest.Test(t, func(t *testing.T) {
				ours, theirs := net.Pipe()
				var reader sync.WaitGroup
				defer reader.Wait()
				defer ours.Close()

				reader.Go(func() {
					for range reads {
						time.Sleep(pause)
						_, _ = io.ReadFull(theirs, make([]byte, 1000))
					}
				})

				s := Source{Deadlines: Deadlines{conn: pipeAt{ours, local}}}
				n, err := s.WriteWhileRead(make([]byte, kilobytes*1000), 30*time.Second)
				if n != reads*1000 || !errors.Is(err, want) {
					t.Errorf("%T: the client reads %d kB: wrote %d bytes, error %v", local, reads, n, err)
				}
			})
		}
	}
}

// counted is a connection as the limit on addresses wraps it.
type counted struct{ net.Conn }

func (c counted) CountedConn() net.Conn { return c.Conn }

// A program may serve TLS or WebSockets on a Unix socket, and one time-out breaks those.
func TestOnlyABareUnixSocketSurvivesTimeouts(t *testing.T) {
	bare := &net.UnixConn{}
	wrapped := tls.Server(pipeAt{local: &net.UnixAddr{}}, nil)

	for conn, want := range map[net.Conn]bool{bare: true, wrapped: false} {
		if survivesTimeouts(conn) != want || survivesTimeouts(counted{conn}) != want {
			t.Errorf("%T: want %t", conn, want)
		}
	}
}
