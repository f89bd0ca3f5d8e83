package client_test

import (
	"io"
	"net"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/test/kit"
)

// outage is a proxy that can fail like a network: clients lose their connections, and the server
// does not notice.
type outage struct {
	mu       sync.Mutex
	down     bool
	accepted []net.Conn
}

// dialThroughOutage connects a program through a new outage, until the test ends.
func dialThroughOutage(t *testing.T, server string, options client.DialOptions) (program, *outage) {
	t.Helper()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	ended := make(chan struct{})
	t.Cleanup(func() {
		listener.Close()
		close(ended)
	})

	o := &outage{}
	go func() {
		for {
			accepted, err := listener.Accept()
			if err != nil {
				return
			}
			go o.serve(accepted, server, ended)
		}
	}()

	options.Servers = []string{listener.Addr().String()}
	return dial(t, options), o
}

func (o *outage) serve(accepted net.Conn, server string, ended <-chan struct{}) {
	defer accepted.Close()
	o.mu.Lock()
	o.accepted = append(o.accepted, accepted)
	down := o.down
	o.mu.Unlock()
	if down {
		return
	}

	conn, err := net.DialTimeout("tcp", server, kit.Patience)
	if err != nil {
		return
	}
	go func() {
		if _, err := io.Copy(conn, accepted); err != nil {
			<-ended
		}
		conn.Close()
	}()
	io.Copy(accepted, conn)
}

// during ends all connections, and allows no new ones while f runs.
func (o *outage) during(f func()) {
	o.mu.Lock()
	o.down = true
	for _, conn := range o.accepted {
		conn.Close()
	}
	o.mu.Unlock()

	f()

	o.mu.Lock()
	defer o.mu.Unlock()
	o.down = false
}

func (o *outage) interrupt() { o.during(func() {}) }
