package listener

import (
	"crypto/ecdsa"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/listener/repeats"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/util/files"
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
	ExactAddresses       bool

	Tables []Spec // the further listeners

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
