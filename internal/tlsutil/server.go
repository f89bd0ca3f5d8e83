package tlsutil

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"slices"
)

// suites lists the cipher suites of TLS 1.2 with forward secrecy and authenticated encryption. All
// suites of TLS 1.3 have both.
var suites = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
	tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// Server returns the configuration of a server with the given certificate. If authorities is not
// nil, clients may show a certificate that one of them has signed. Then no session is resumed, so
// that each connection verifies the client's certificate.
func Server(cert tls.Certificate, authorities *x509.CertPool) *tls.Config {
	config := &tls.Config{
		Certificates: []tls.Certificate{cert},
		MinVersion:   tls.VersionTLS12,
		CipherSuites: suites,
	}
	if authorities != nil {
		config.ClientCAs, config.ClientAuth = authorities, tls.VerifyClientCertIfGiven
		config.SessionTicketsDisabled = true
	}
	return config
}

// ClientName returns the common name of the client's verified certificate, or "".
func ClientName(s tls.ConnectionState) string {
	if len(s.VerifiedChains) == 0 {
		return ""
	}
	return s.VerifiedChains[0][0].Subject.CommonName
}

// SelfSigned returns a self-signed server certificate in DER for host names and IP addresses. The
// same key and names give the same certificate. It never expires, and it cannot sign other
// certificates, so trusting it means trusting only this node.
func SelfSigned(key *ecdsa.PrivateKey, names []string) ([]byte, error) {
	if len(names) == 0 {
		return nil, errors.New("make certificate: no name")
	}
	template := serverTemplate(key, names)

	// Lets OpenSSL distinguish the nodes' certificates, whose subjects are equal.
	template.AuthorityKeyId = template.SubjectKeyId
	template.SerialNumber = serial(key, names)
	template.NotBefore, template.NotAfter = notBefore, notAfter

	// nil rand signs deterministically (RFC 6979).
	der, err := x509.CreateCertificate(nil, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("make certificate: %w", err)
	}
	return der, nil
}

// serverTemplate returns the fields that all server certificates of a key share. The caller sets
// the serial number and the dates.
func serverTemplate(key *ecdsa.PrivateKey, names []string) *x509.Certificate {
	template := &x509.Certificate{
		SubjectKeyId:          keyID(key),
		Subject:               pkix.Name{CommonName: commonName(names[0])},
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}
	for _, name := range names {
		if ip, err := netip.ParseAddr(name); err == nil {
			template.IPAddresses = append(template.IPAddresses, net.IP(ip.AsSlice()))
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	return template
}

// keyID identifies the key [RFC 7093, section 2, method 1].
func keyID(key *ecdsa.PrivateKey) []byte {
	point, _ := key.PublicKey.Bytes() // fails only for curves that nodes do not use
	sum := sha256.Sum256(point)
	return sum[:20]
}

// serial derives a 127-bit serial number from key and names. Different certificates need different
// numbers, since some programs identify a certificate by its issuer and serial number.
func serial(key *ecdsa.PrivateKey, names []string) *big.Int {
	h := sha256.New()
	h.Write(keyID(key))
	for _, name := range names {
		fmt.Fprintf(h, "%d %s", len(name), name)
	}
	sum := h.Sum(nil)[:16]
	sum[0] = sum[0]&0x7f | 0x40 // positive and never 0 [RFC 5280, section 4.1.2.2]
	return new(big.Int).SetBytes(sum)
}

// commonName cuts a name to 64 bytes, the limit in RFC 5280. That is harmless, since clients check
// the subject alternative names instead.
func commonName(name string) string { return name[:min(len(name), 64)] }

// Serves reports whether the certificate belongs to the key and has all of the names.
func Serves(cert *x509.Certificate, key *ecdsa.PrivateKey, names []string) bool {
	lacks := func(name string) bool { return cert.VerifyHostname(name) != nil }
	return key.PublicKey.Equal(cert.PublicKey) && !slices.ContainsFunc(names, lacks)
}
