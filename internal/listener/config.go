package listener

import (
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/listener/repeats"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// Config says which listeners to open. Fields without a comment are settings, which foxmq.Options
// explains under the same names.
type Config struct {
	Key     *ecdsa.PrivateKey // the node's private key
	KeyDir  string            // directory for generated certificates
	Node    int               // the node's member number
	Guard   *iplimit.Guard    // shared by all listeners
	Repeats *repeats.Tracker  // is told of refused connections; may be nil
	Silent  func() bool       // reports whether refused clients get no response
	Recheck func()            // called when the results of Set.Revoked may have changed
	Saves   *files.Retrier    // repeats the writing of generated certificates; may be nil
	Log     *zap.Logger

	Network platform.Network // opens the TCP listeners; nil: platform.System

	MQTTAddr             string
	MQTTS                bool
	MQTTSAddr            string
	WebSockets           bool
	WebSocketsAddr       string
	SecureWebSockets     bool
	SecureWebSocketsAddr string
	QUIC                 bool
	QUICAddr             string
	UnixSocket           string

	WebSocketsOrigins    []string
	ProxyProtocol        bool
	TrustedProxies       []netip.Prefix
	TLSCertFile          string
	TLSKeyFile           string
	ServerName           string
	SecretKey            string
	TLSClientCAFile      string
	TLSClientCRLFile     string
	TLSRequireCRL        bool
	TLSUsernameFromCert  bool
	TLSRequireClientCert bool
	ConnectTimeout       time.Duration
	MaxKeepAlive         time.Duration

	// This package does not open the admin listener, but provides its certificate
	// through Set.AdminTLS.
	AdminAddr        string
	AdminTLS         bool
	AdminTLSCertFile string
	AdminTLSKeyFile  string
}

// certificates returns the configuration of the MQTT listeners' certificates.
func (c *Config) certificates() CertificateConfig {
	return CertificateConfig{
		CertFile: c.TLSCertFile, KeyFile: c.TLSKeyFile, AuthoritiesFile: c.TLSClientCAFile, Log: c.Log.Named("tls"),
		RevocationsFile: c.TLSClientCRLFile, RequireLists: c.TLSRequireCRL, Recheck: c.Recheck,
	}
}

// tls reports whether a listener needs a certificate.
func (c *Config) tls() bool { return c.MQTTS || c.SecureWebSockets || c.QUIC || c.adminShares() }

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
		return nil, hint.With(err,
			"--admin-tls-cert-file and --admin-tls-key-file name a certificate and its key, as PEM files")
	}
	return own, nil
}

// mqttTLS returns the configuration of the TLS or QUIC listener, for the given ALPN protocols.
func (s *Set) mqttTLS(protocols ...string) *tls.Config {
	if !s.cfg.TLSRequireClientCert {
		return s.certificates.TLS(protocols...)
	}
	return s.certificates.derive(func(config *tls.Config) {
		config.NextProtos = protocols
		config.ClientAuth = tls.RequireAndVerifyClientCert

		checkRevocation := config.VerifyConnection
		config.VerifyConnection = func(state tls.ConnectionState) error {
			if s.cfg.TLSUsernameFromCert && tlsutil.ClientName(state) == "" { // it could choose its own name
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
