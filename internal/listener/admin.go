package listener

import (
	"crypto/tls"

	"github.com/foxmq/foxmq/internal/util/hint"
)

// adminShares reports whether the admin listener uses the certificate of the MQTT listeners.
func (c *Config) adminShares() bool {
	return c.AdminAddr != "" && c.AdminTLS && c.AdminTLSCertFile == ""
}

// adminCertificates reads the admin listener's own certificate. It returns nil if there is none.
func (c *Config) adminCertificates() (*Certificates, error) {
	if c.AdminAddr == "" || c.AdminTLSCertFile == "" {
		return nil, nil
	}
	own, err := NewCertificates(CertificateConfig{
		CertFile: c.AdminTLSCertFile, KeyFile: c.AdminTLSKeyFile, Log: c.Log.Named("tls"),
	})
	if err != nil {
		return nil, hint.With(err, "--admin-tls-cert-file and --admin-tls-key-file name a certificate and its key, as PEM files")
	}
	return own, nil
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
