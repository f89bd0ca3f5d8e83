package listener

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/foxmq/foxmq/internal/tlsutil"
)

// choosing returns a configuration that asks a function for the certificate of each handshake.
func choosing(authorities *x509.CertPool, get func(*tls.ClientHelloInfo) (*tls.Certificate, error)) *tls.Config {
	config := tlsutil.Server(tls.Certificate{}, authorities)
	config.Certificates = nil // so that GetCertificate is also called for clients that name no server
	config.GetCertificate = get
	return config
}

// choose returns the certificate that a configuration of this package shows to a client.
func choose(config *tls.Config, hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if len(config.Certificates) > 0 {
		return &config.Certificates[0], nil
	}
	if config.GetCertificate == nil {
		return nil, errNoCertificate
	}
	return config.GetCertificate(hello)
}

// chooseAmong returns the first pair that has the name which a client has dialed, and a key that the
// client can use. If none has the name, it returns the first with such a key, or else the very first.
func chooseAmong(pairs []tls.Certificate, hello *tls.ClientHelloInfo) *tls.Certificate {
	name := requestedName(hello)
	anyName := *hello
	anyName.ServerName = ""

	var usable *tls.Certificate
	for i := range pairs {
		pair := &pairs[i]
		switch {
		case anyName.SupportsCertificate(pair) != nil:
		case pair.Leaf.VerifyHostname(name) == nil:
			return pair
		case usable == nil:
			usable = pair
		}
	}

	if usable == nil {
		return &pairs[0]
	}
	return usable
}
