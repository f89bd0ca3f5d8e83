package listener

import (
	"crypto/ecdsa"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener/iplimit"
)

// Config says which listeners to open. Fields without a comment are settings, which foxmq.Options explains under the same names.
type Config struct {
	Key    *ecdsa.PrivateKey // the node's private key
	KeyDir string            // directory for generated certificates
	Node   int               // the node's member number
	Guard  *iplimit.Guard    // shared by all listeners
	Silent func() bool       // reports whether refused clients get no response
	Log    *zap.Logger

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

	WebSocketsOrigins   []string
	ProxyProtocol       bool
	TrustedProxies      []netip.Prefix
	TLSCertFile         string
	TLSKeyFile          string
	ServerName          string
	SecretKey           string
	TLSClientCAFile     string
	TLSUsernameFromCert bool
	ConnectTimeout      time.Duration
	MaxKeepAlive        time.Duration

	// The admin listener is opened elsewhere, and gets its certificate from here.
	AdminAddr        string
	AdminTLS         bool
	AdminTLSCertFile string
	AdminTLSKeyFile  string
}

// certificates returns the configuration of the MQTT listeners' certificates.
func (c *Config) certificates() CertificateConfig {
	return CertificateConfig{
		CertFile: c.TLSCertFile, KeyFile: c.TLSKeyFile, AuthoritiesFile: c.TLSClientCAFile, Log: c.Log.Named("tls"),
	}
}

// tls reports whether a listener needs a certificate.
func (c *Config) tls() bool { return c.MQTTS || c.SecureWebSockets || c.QUIC || c.adminShares() }
