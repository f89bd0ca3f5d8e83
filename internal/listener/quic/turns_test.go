package quic

import (
	"context"
	"crypto"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/testutils/simnet"

	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/test/kit"
)

// slowServer is a listener in virtual time that has one permit, and signs five times a second.
type slowServer struct {
	*testListener
	crypto.Signer
	t               *testing.T
	network         virtualNetwork
	signing, signed atomic.Int32
}

func (s *slowServer) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	if s.signing.Add(1) > 1 {
		s.t.Error("two handshakes compute at once")
	}
	time.Sleep(200 * time.Millisecond)
	s.signing.Add(-1)
	s.signed.Add(1)
	return s.Signer.Sign(random, digest, opts)
}

func newSlowServer(t *testing.T, curve tls.CurveID) *slowServer {
	cert := newCertificate(t, "server")
	s := &slowServer{t: t, Signer: cert.PrivateKey.(crypto.Signer)}
	cert.PrivateKey = s

	l, err := Listen("udp", "127.0.0.1:0", Config{
		TLS:     &tls.Config{Certificates: []tls.Certificate{cert}, CurvePreferences: []tls.CurveID{curve}},
		Permits: fair.NewSemaphore(1, 1),
	})
	kit.Must(t, err)
	l.socket.Close()
	l.socket = simnet.NewBlockingSimConn(virtualServer, &s.network)
	s.testListener = run(t, l, trust(cert))
	return s
}

// dialer returns a function that tries one handshake from the given host.
func (s *slowServer) dialer(host byte, patience time.Duration) func() bool {
	socket := simnet.NewBlockingSimConn(&net.UDPAddr{IP: net.IPv4(127, 0, 0, host), Port: 2}, &s.network)
	transport := &quic.Transport{Conn: socket}
	s.t.Cleanup(func() {
		transport.Close()
		socket.Close()
	})

	return func() bool {
		ctx, cancel := context.WithTimeout(s.t.Context(), patience)
		defer cancel()
		_, err := transport.Dial(ctx, virtualServer, s.client, nil)
		return err == nil
	}
}

func TestHandshakesOfAddressesTakeTurns(t *testing.T) {
	// Clients send no key for P-256, so it takes a HelloRetryRequest, during which the permit lapses.
	for _, curve := range []tls.CurveID{tls.X25519, tls.CurveP256} {
		synctest.Test(t, func(t *testing.T) {
			s := newSlowServer(t, curve)
			dial := s.dialer(2, time.Minute)
			var crowd sync.WaitGroup
			defer crowd.Wait()
			for range 15 {
				crowd.Go(func() {
					if !dial() {
						t.Error("a client of the crowd was refused")
					}
				})
			}

			time.Sleep(100 * time.Millisecond)
			if ok := s.dialer(3, time.Minute)(); !ok || s.signed.Load() > 7 {
				t.Errorf("%v: another address got through: %v, after %d handshakes", curve, ok, s.signed.Load())
			}
		})
	}
}

func TestAnImpatientCrowdGetsThrough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlowServer(t, tls.X25519)
		dial := s.dialer(2, 2*time.Second)
		var crowd sync.WaitGroup
		for range 50 {
			crowd.Go(func() {
				for range 20 {
					if dial() {
						return
					}
				}
				t.Error("a client never got through")
			})
			time.Sleep(20 * time.Millisecond)
		}
		crowd.Wait()
	})
}
