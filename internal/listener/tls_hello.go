package listener

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/foxmq/foxmq/internal/util/socket"
)

// greeting is what a client has said in its TLS handshake. It is dropped when that ends, and only
// the handshake's goroutine uses it.
type greeting struct {
	received []byte // the client's first bytes, until its hello is complete

	// These fields are set once the hello is complete.
	hello     *tls.ClientHelloInfo
	config    *tls.Config // answers the hello; a reload may have replaced it since
	records   recordRequest
	abandoned bool // the client hung up while its hello waited for a permit

	alert tls.AlertError // the unencrypted alert with which the client's bytes end; 0: none
}

// noteReceived is called with all bytes that the client sends during the handshake.
func (g *greeting) noteReceived(p []byte) {
	if g.hello == nil {
		room := maxHelloBytes - len(g.received)
		g.received = append(g.received, p[:min(len(p), room)]...)
	}

	// The record of an alert has a type, a version, the length 2, a level and a description.
	const alertBytes = 7
	g.alert = 0
	if last := p[max(0, len(p)-alertBytes):]; len(last) == alertBytes {
		if last[0] == recordAlert && last[3] == 0 && last[4] == 2 {
			g.alert = tls.AlertError(last[6])
		}
	}
}

// notingHellos returns a copy of a configuration that completes the greeting of each gatedConn.
func notingHellos(base *tls.Config) *tls.Config {
	noting := base.Clone()
	noting.GetConfigForClient = func(hello *tls.ClientHelloInfo) (chosen *tls.Config, err error) {
		if base.GetConfigForClient != nil {
			chosen, err = base.GetConfigForClient(hello)
		}

		conn := hello.Conn.(*gatedConn)
		g := conn.greeting
		g.hello = hello
		g.config = base
		if chosen != nil {
			g.config = chosen
		}
		g.records = readRecordRequest(g.received)
		g.received = nil
		g.abandoned = conn.permit.Load().waited && socket.HungUp(conn.Conn)
		return chosen, err
	}
	return noting
}

// certificate returns the chain that the node has chosen for the client, and its first certificate.
// That is nil if the handshake has not come so far.
func (g *greeting) certificate() (chain [][]byte, leaf *x509.Certificate) {
	if g.hello == nil {
		return nil, nil
	}

	chosen, _ := choose(g.config, g.hello) // nil after an error
	if chosen == nil {
		return nil, nil
	}

	leaf = chosen.Leaf
	if leaf == nil {
		leaf, _ = x509.ParseCertificate(chosen.Certificate[0]) // nil after an error
	}
	return chosen.Certificate, leaf
}
