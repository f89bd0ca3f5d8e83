package tlsutil

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
)

// Peer is the other side of a connection, according to its certificate.
type Peer struct {
	Key  *ecdsa.PublicKey // on P-256; proven by the handshake
	Name string           // common name, not proven

	Certificate []byte // in DER; no two calls of Certificate return the same
}

// Mutual returns the TLS configuration for connections on which both sides prove a P-256 key. Of the given ALPN protocols, the server
// picks the first in its own list that both support. If accept returns an error, the handshake fails with it.
//
// Only TLS 1.3 is used, which always proves the key of the leaf certificate (RFC 8446 §4.4.3). There are no tickets, so
// no session is resumed and accept decides every time.
func Mutual(cert tls.Certificate, protocols []string, accept func(Peer) error) *tls.Config {
	return &tls.Config{
		Certificates:           []tls.Certificate{cert},
		MinVersion:             tls.VersionTLS13,
		NextProtos:             protocols,
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true, // peers have no chains or host names; accept replaces the check
		SessionTicketsDisabled: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			if !slices.Contains(protocols, s.NegotiatedProtocol) {
				return fmt.Errorf("peer speaks protocol %q", s.NegotiatedProtocol)
			}
			p, err := Proven(s)
			if err != nil {
				return err
			}
			return accept(p)
		},
	}
}

// Proven returns the peer that the handshake has proven.
func Proven(s tls.ConnectionState) (Peer, error) {
	if len(s.PeerCertificates) == 0 {
		return Peer{}, errors.New("peer shows no certificate")
	}
	leaf := s.PeerCertificates[0]
	key, ok := leaf.PublicKey.(*ecdsa.PublicKey)
	if !ok || key.Curve != elliptic.P256() {
		return Peer{}, errors.New("peer's key is not on P-256")
	}
	return Peer{Key: key, Name: leaf.Subject.CommonName, Certificate: leaf.Raw}, nil
}
