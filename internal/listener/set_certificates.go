package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// A node has up to three kinds of Certificates: those of its settings, which the flags' listeners
// share, those of each table with TLS, and those of the admin listener. A table that names no
// certificate shows the node's, but has its own authorities for clients.

// CheckCertificates reads the certificate files that Open would read. It generates no certificate.
func CheckCertificates(cfg Config) error {
	_, err := cfg.adminCertificates()
	errs := []error{err}
	if len(cfg.sharingAddresses()) > 0 {
		_, err := NewCertificates(cfg.certificates())
		errs = append(errs, err)
	}
	for _, table := range cfg.Tables {
		_, err := cfg.tableCertificates(&table, nil)
		errs = append(errs, err)
	}
	return errors.Join(slices.DeleteFunc(errs, func(err error) bool { return errors.Is(err, errNoCertificate) })...)
}

// OpenCertificates returns a Set without listeners, for a node that runs only its admin listener.
func OpenCertificates(cfg Config) (*Set, error) {
	s := &Set{cfg: cfg}
	return s, s.openCertificates()
}

func (s *Set) openCertificates() (err error) {
	s.adminCertificates, err = s.cfg.adminCertificates()
	if err != nil {
		return err
	}
	s.certificates, err = s.cfg.nodeCertificates()
	if err != nil {
		return err
	}

	s.tableCertificates = map[string]*Certificates{}
	for _, table := range s.cfg.Tables {
		own, err := s.cfg.tableCertificates(&table, s.certificates)
		if err != nil {
			return err
		}
		if own != nil {
			s.tableCertificates[table.Name] = own
		}
	}
	return nil
}

// sharingAddresses returns the addresses of the listeners that show the node's certificate.
func (c *Config) sharingAddresses() (addresses []string) {
	for _, p := range c.plan() {
		if p.HasTLS() && len(p.TLSCertFiles) == 0 {
			addresses = append(addresses, p.Address)
		}
	}
	if c.adminShares() {
		addresses = append(addresses, c.AdminAddr)
	}
	return addresses
}

// adminShares reports whether the admin listener shows the node's certificate.
func (c *Config) adminShares() bool {
	return c.AdminAddr != "" && c.AdminTLS && c.AdminTLSCertFile == ""
}

// certificates returns the files of the node's settings.
func (c *Config) certificates() CertificateConfig {
	config := CertificateConfig{
		NodeKey:         c.Key,
		AuthoritiesFile: c.TLSClientCAFile,
		RevocationsFile: c.TLSClientCRLFile,
		RequireLists:    c.TLSRequireCRL,
		Recheck:         c.Recheck,
		Log:             c.Log.Named("tls"),
	}
	if c.TLSCertFile != "" {
		config.Pairs = []Pair{{c.TLSCertFile, c.TLSKeyFile}}
	}
	return config
}

// nodeCertificates reads or generates the node's certificate. It returns nil if no listener shows it.
func (c *Config) nodeCertificates() (_ *Certificates, err error) {
	addresses := c.sharingAddresses()
	if len(addresses) == 0 {
		return nil, nil
	}

	config := c.certificates()
	if c.TLSCertFile == "" {
		config.Generated, err = NewGenerated(GeneratedConfig{
			Dir:     c.KeyDir,
			Node:    c.Node,
			Key:     c.Key,
			NoFile:  c.SecretKey != "",
			Names:   certificateNames(c.ServerName, addresses...),
			Machine: slices.ContainsFunc(addresses, bindsAll),
			Saves:   c.Saves,
			Log:     config.Log,
		})
		if err != nil {
			return nil, err
		}
	}
	return NewCertificates(config)
}

// tableCertificates reads the files of a table. It returns nil if the table has no TLS.
func (c *Config) tableCertificates(table *Spec, node *Certificates) (*Certificates, error) {
	if !table.HasTLS() {
		return nil, nil
	}

	config := CertificateConfig{
		ChainFile:       table.TLSChainFile,
		Shared:          node,
		AuthoritiesFile: table.TLSClientCAFile,
		RevocationsFile: table.TLSClientCRLFile,
		RequireLists:    table.TLSRequireCRL,
		Recheck:         c.Recheck,
		Log:             c.Log.Named("tls"),
	}
	for i, file := range table.TLSCertFiles {
		config.Pairs = append(config.Pairs, Pair{file, table.TLSKeyFiles[i]})
	}

	own, err := NewCertificates(config)
	if err != nil {
		return nil, fmt.Errorf("listener %q: %w", table.Name, err)
	}
	return own, nil
}

// adminCertificates reads the admin listener's own certificate. It returns nil if there is none.
func (c *Config) adminCertificates() (*Certificates, error) {
	if c.AdminAddr == "" || c.AdminTLSCertFile == "" {
		return nil, nil
	}
	own, err := NewCertificates(CertificateConfig{
		Pairs: []Pair{{c.AdminTLSCertFile, c.AdminTLSKeyFile}},
		Log:   c.Log.Named("tls"),
	})
	if err != nil {
		return nil, hint.With(err,
			"--admin-tls-cert-file and --admin-tls-key-file name a certificate and its key, as PEM files")
	}
	return own, nil
}

// certificatesOf returns those of a listener with TLS.
func (s *Set) certificatesOf(name string) *Certificates {
	if own := s.tableCertificates[name]; own != nil {
		return own
	}
	return s.certificates
}

// mqttCertificates returns those of the node and of the tables.
func (s *Set) mqttCertificates() []*Certificates {
	all := []*Certificates{s.certificates}
	for _, table := range s.cfg.Tables {
		all = append(all, s.tableCertificates[table.Name])
	}
	return slices.DeleteFunc(all, func(c *Certificates) bool { return c == nil })
}

func (s *Set) allCertificates() []*Certificates {
	if s.adminCertificates == nil {
		return s.mqttCertificates()
	}
	return append(s.mqttCertificates(), s.adminCertificates)
}

// tlsOf returns the configuration of a listener with TLS, for the given ALPN protocols.
func (s *Set) tlsOf(p *planned, protocols ...string) *tls.Config {
	certificates := s.certificatesOf(p.Name)
	if p.Kind == SecureWebSockets && p.TLSClientCAFile == "" {
		return certificates.WebTLS()
	}
	if !p.TLSRequireClientCert {
		return certificates.TLS(protocols...)
	}

	return certificates.derive(func(config *tls.Config) {
		config.NextProtos = protocols
		config.ClientAuth = tls.RequireAndVerifyClientCert

		checkRevocation := config.VerifyConnection
		config.VerifyConnection = func(state tls.ConnectionState) error {
			if p.TLSUsernameFromCert && tlsutil.ClientName(state) == "" { // it could choose its own name
				return errors.New("the client's certificate has no common name, which tls-username-from-cert needs")
			}
			return checkRevocation(state)
		}
	})
}

// AdminTLS returns the TLS configuration of the admin listener, or nil if it serves plain HTTP.
func (s *Set) AdminTLS() *tls.Config {
	switch {
	case s.adminCertificates != nil:
		return s.adminCertificates.WebTLS()
	case s.cfg.adminShares():
		return s.certificates.WebTLS()
	}
	return nil
}

// Reload reads the certificates again.
func (s *Set) Reload(ctx context.Context) {
	for _, certificates := range s.allCertificates() {
		certificates.Reload(ctx)
	}
}

// Revoked reports whether the client certificate of a listener's connection is revoked by now. Call
// it after the first Read.
func (s *Set) Revoked(listener string, conn net.Conn) bool {
	certificates := s.certificatesOf(listener)
	if certificates == nil || certificates.config.RevocationsFile == "" {
		return false
	}

	secure, ok := iplimit.Unwrap(conn).(interface{ ConnectionState() tls.ConnectionState })
	return ok && certificates.revoked.Load().Check(secure.ConnectionState()) != nil
}
