package foxmq

import (
	"fmt"
	"net/netip"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Listener is a further listener for MQTT clients. In foxmq.toml it is a table [[listener]], whose
// keys stand in the struct tags. Of the node's settings for listeners it inherits only the certificate.
// A field with the name of a field of Options means the same for this listener alone.
type Listener struct {
	// Name identifies the listener in access rules, the log, metrics and Server.Addr.
	Name string `flag:"name"`

	// Kind is mqtt, mqtts, ws, wss, quic or unix.
	Kind string `flag:"kind" of:"mqtt,mqtts,ws,wss,quic,unix"`

	// Address is host:port, or the path of a Unix socket. The host 0.0.0.0 means only IPv4, [::] only
	// IPv6, no host both, and a name all its addresses.
	Address string `flag:"address"`

	// MaxConnections limits this listener's open connections; 0: only the node's limit applies.
	MaxConnections int `flag:"max-connections" from:"0" to:"1073741824"`

	// ServerReference is the address at which MQTT 5 clients reach this listener. Other nodes refer
	// only the clients of their listener with the same name to it.
	ServerReference string `flag:"server-reference" is:"server"`

	// PEM files with certificates, and one key for each. A client gets the first one that has the
	// name it has dialed and a key it can use. Default: the node's certificate.
	TLSCertFiles []string `flag:"tls-cert-file" is:"files"`
	TLSKeyFiles  []string `flag:"tls-key-file" is:"files"`

	// TLSChainFile has intermediate certificates that TLSCertFiles lack.
	TLSChainFile string `flag:"tls-chain-file" is:"file"`

	// Unlike the node's settings, these also apply to the kind wss.
	TLSClientCAFile      string `flag:"tls-client-ca-file" is:"file"`
	TLSClientCRLFile     string `flag:"tls-client-crl-file" is:"file"`
	TLSRequireCRL        bool   `flag:"tls-require-crl"`
	TLSUsernameFromCert  bool   `flag:"tls-username-from-cert"`
	TLSRequireClientCert bool   `flag:"tls-require-client-cert"`

	// ProxyProtocol needs TrustedProxies here, and also applies to the kinds ws and wss.
	ProxyProtocol  bool           `flag:"proxy-protocol"`
	TrustedProxies []netip.Prefix `flag:"trusted-proxies" is:"networks"`

	// UsernameFromProxy makes the common name of a client's certificate its user name, if a PROXY
	// header of version 2 says that the proxy has verified it. Such a client needs no password.
	UsernameFromProxy bool `flag:"username-from-proxy"`

	WebSocketsOrigins []string `flag:"websockets-origins" is:"origins"`
}

// Validate returns an error if the listener's fields are invalid, or do not fit together.
func (l *Listener) Validate() error {
	if err := config.Resolve(new(*l)); err != nil {
		return err
	}
	return new(listener.Spec(*l)).Validate()
}

// CertifiesUsers reports whether a listener takes the name in a client's certificate as its login.
func (o *Options) CertifiesUsers() bool {
	certifies := func(s listener.Spec) bool { return s.CertifiesUsers() }
	return slices.ContainsFunc(new(o.listenerConfig(zap.NewNop())).Specs(), certifies)
}

func (o *Options) listenerSpecs() []listener.Spec {
	return container.Map(o.Listeners, func(l Listener) listener.Spec { return listener.Spec(l) })
}

func (o *Options) checkListeners() error {
	for _, l := range o.Listeners {
		if err := l.Validate(); err != nil {
			return fmt.Errorf("listener %.64q: %w", l.Name, err)
		}
	}
	return new(o.listenerConfig(zap.NewNop())).CheckNames()
}

// settingsOfListeners returns the settings that Listeners use: those of the node's certificate, if one
// of them shows it.
func (o *Options) settingsOfListeners() []string {
	shares := func(s listener.Spec) bool { return s.HasTLS() && len(s.TLSCertFiles) == 0 }
	if slices.ContainsFunc(o.listenerSpecs(), shares) {
		return []string{"tls-cert-file", "tls-key-file", "server-name"}
	}
	return nil
}
