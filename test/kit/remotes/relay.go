package remotes

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
)

// Relay is a TCP proxy between bridges and a server. It can cut the bridges off while the test
// still reads from the server.
type Relay struct {
	Addr   string // the address that bridges connect to
	Direct string // the address of the server itself

	t          testing.TB
	other      atomic.Pointer[string] // see Redirect
	delay      atomic.Int64
	fault      atomic.Pointer[Fault]
	encryption atomic.Pointer[tls.Config]
	stop       context.CancelFunc
	group      sync.WaitGroup
}

func newRelay(t testing.TB, direct string) *Relay {
	r := &Relay{Addr: kit.FreeAddr(t, "tcp"), Direct: direct, t: t}
	r.Start()
	t.Cleanup(r.Stop)
	return r
}

// Stop cuts all connections and refuses new ones.
func (r *Relay) Stop() {
	r.stop()
	r.group.Wait()
}

// Start undoes Stop.
func (r *Relay) Start() {
	var listener net.Listener
	kit.Await(r.t, r.Addr+" to be free", func() bool { // a child process that is just starting may still hold the port
		listener, _ = net.Listen("tcp", r.Addr)
		return listener != nil
	})
	ctx, stop := context.WithCancel(context.Background())
	r.stop = func() { listener.Close(); stop() }
	r.group.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			r.group.Go(func() { r.serve(ctx, conn) })
		}
	})
}

// Redirect cuts all connections, and passes new ones to another server.
func (r *Relay) Redirect(direct string) {
	r.Stop()
	r.other.Store(&direct)
	r.Start()
}

// Slow delays each of the server's answers. A delay of 0 turns this off.
func (r *Relay) Slow(delay time.Duration) { r.delay.Store(int64(delay)) }

func (r *Relay) serve(ctx context.Context, bridge net.Conn) {
	if config := r.encryption.Load(); config != nil {
		bridge = tls.Server(bridge, config)
	}
	defer bridge.Close()
	server, err := net.Dial("tcp", *cmp.Or(r.other.Load(), &r.Direct))
	if err != nil {
		return
	}
	defer context.AfterFunc(ctx, func() { bridge.Close(); server.Close() })()
	l := &link{bridge: bridge}
	r.group.Go(func() {
		defer server.Close()
		for buffer := make([]byte, 64<<10); ; {
			n, err := bridge.Read(buffer)
			if err != nil {
				return
			}
			if _, err := server.Write(l.request(r.fault.Load(), buffer[:n])); err != nil {
				return
			}
		}
	})
	for buffer := make([]byte, 64<<10); ; {
		n, err := server.Read(buffer)
		if err != nil {
			return
		}
		if l.passesAnswer(r.fault.Load()) && pace.Sleep(ctx, time.Duration(r.delay.Load())) {
			_, _ = bridge.Write(buffer[:n]) // the other direction notices a failure
		}
	}
}

// Secure makes the relay require TLS and a client certificate. It writes cert.pem and key.pem to
// dir; relay and bridge both use them.
func (r *Relay) Secure(dir string) {
	certificate := kit.WriteCertificate(r.t, filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	r.encryption.Store(&tls.Config{Certificates: []tls.Certificate{certificate}, ClientAuth: tls.RequireAnyClientCert})
}

// Address returns Addr, for tests that hold servers of several kinds in an interface.
func (r *Relay) Address() string { return r.Addr }
