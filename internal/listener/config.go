package listener

import (
	"crypto/ecdsa"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener/iplimit"
)

// Config says which listeners there are. The fields that are settings are named and explained as in foxmq.Options.
type Config struct {
	Key    *ecdsa.PrivateKey // the node's
	KeyDir string            // where its certificates are kept
	Node   int               // its number
	Guard  *iplimit.Guard    // of all listeners
	Silent func() bool       // who is refused is told nothing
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

// certificates returns the files with certificates.
func (c *Config) certificates() CertificateConfig {
	return CertificateConfig{
		CertFile: c.TLSCertFile, KeyFile: c.TLSKeyFile, AuthoritiesFile: c.TLSClientCAFile, Log: c.Log.Named("tls"),
	}
}

// tls reports whether a listener needs a certificate.
func (c *Config) tls() bool { return c.MQTTS || c.SecureWebSockets || c.QUIC || c.adminShares() }
