package tlsutil

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"strings"
)

// NameCheck is a way to check the name of a server that is less strict than that of crypto/tls,
// which wants the host as a subject alternative name. The certificate must still be valid, and be
// one of the trusted certificates or be signed by one.
type NameCheck string

const (
	// CommonName also accepts what Mosquitto 2.0 does: an IP address that is written as a DNS name,
	// and the common name of a certificate without DNS names.
	CommonName NameCheck = "common-name"
	// AnyName accepts a certificate whatever names it has.
	AnyName NameCheck = "none"
)

// Apply returns a copy of a client's configuration that uses the check. The host is the expected
// name, unless the configuration has a ServerName.
func (check NameCheck) Apply(config *tls.Config, host string) *tls.Config {
	host = cmp.Or(config.ServerName, host)

	relaxed := config.Clone()
	relaxed.InsecureSkipVerify = true // VerifyConnection replaces the check
	relaxed.VerifyConnection = func(s tls.ConnectionState) error {
		if err := check.verify(s.PeerCertificates, config.RootCAs, host); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
		}
		return nil
	}
	return relaxed
}

// verify checks the certificates that a server has sent. crypto/tls makes sure that there is one.
func (check NameCheck) verify(sent []*x509.Certificate, roots *x509.CertPool, host string) error {
	leaf := sent[0]
	intermediates := x509.NewCertPool()
	for _, cert := range sent[1:] {
		intermediates.AddCert(cert)
	}
	chains, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates})
	if err != nil || check == AnyName {
		return err
	}

	// Verify has applied the authorities' name constraints only to alternative names, so a common
	// name would get round them.
	names := leaf.DNSNames
	if len(names) == 0 && slices.ContainsFunc(chains, allowsAllNames) {
		names = []string{leaf.Subject.CommonName}
	}
	if slices.ContainsFunc(names, func(name string) bool { return namesHost(name, host) }) {
		return nil
	}
	return leaf.VerifyHostname(host)
}

func allowsAllNames(chain []*x509.Certificate) bool {
	return !slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
		domains := len(c.PermittedDNSDomains) + len(c.ExcludedDNSDomains)
		addresses := len(c.PermittedIPRanges) + len(c.ExcludedIPRanges)
		return domains+addresses > 0
	})
}

// namesHost reports whether a name in a certificate stands for a host. A wildcard replaces the
// first label, and needs two more.
func namesHost(name, host string) bool {
	domain, isWildcard := strings.CutPrefix(name, "*.")
	if !isWildcard {
		return strings.EqualFold(name, host)
	}

	_, parent, _ := strings.Cut(host, ".")
	return strings.Contains(parent, ".") && strings.EqualFold(domain, parent)
}
