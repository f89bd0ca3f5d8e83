// Package tlsutil makes X.509 certificates from P-256 keys and TLS configurations for peers ([Mutual]) and for servers
// ([Server]).
//
// Peers use no certificate authority and no host names. A certificate only wraps a public key, and TLS 1.3 proves that the other side
// has the private key. The caller decides which keys it accepts.
//
// # Concurrency
//
// All functions may be called concurrently; a *tls.Config is not changed once it is returned.
package tlsutil

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"time"
)

// Peers ignore validity dates: clocks may be wrong, and a key is valid while it is in the address book. RFC 5280
// §4.1.2.5 defines the last date for certificates that do not expire.
var (
	notBefore = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	notAfter  = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
)

// Certificate returns a self-signed certificate of the key. The name, at most 64 bytes (RFC 5280, ub-common-name),
// becomes its common name and proves nothing.
func Certificate(key *ecdsa.PrivateKey, name string) (tls.Certificate, error) {
	if key.Curve != elliptic.P256() {
		return tls.Certificate{}, errors.New("make certificate: not a P-256 key")
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("draw serial number: %w", err)
	}
	template := &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: name},
		NotBefore:    notBefore,
		NotAfter:     notAfter,
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("make certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}
