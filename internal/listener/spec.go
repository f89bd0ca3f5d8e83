package listener

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// The kinds of listeners. They are also the names of the listeners that the flags define.
const (
	MQTT             = "mqtt"
	MQTTS            = "mqtts"
	WebSockets       = "ws"
	SecureWebSockets = "wss"
	QUIC             = "quic"
	Unix             = "unix"
)

// kind has what the listeners of one kind share.
type kind struct {
	clients string // in errors
	logger  string
	flag    string // sets the address of the flags' listener of this kind
	off     string // the line of foxmq.toml that turns that listener off
	network string
	hasTLS  bool
}

var kinds = map[string]kind{
	MQTT:       {"MQTT clients", "mqtt::broker", "mqtt-addr", `mqtt-addr = "off"`, "tcp", false},
	MQTTS:      {"MQTT clients over TLS", "mqtt::tls", "mqtts-addr", "mqtts = false", "tcp", true},
	WebSockets: {"WebSockets", "mqtt::websocket", "websockets-addr", "websockets = false", "tcp", false},
	SecureWebSockets: {
		"WebSockets over TLS", "mqtt::websocket", "secure-websockets-addr", "secure-websockets = false", "tcp", true,
	},
	QUIC: {"MQTT clients over QUIC", "mqtt::quic", "quic-addr", "quic = false", "udp", true},
	Unix: {"", "mqtt::unix", "unix-socket", `unix-socket = ""`, "unix", false},
}

// Spec describes one listener. It has the fields of foxmq.Listener, which explains them.
type Spec struct {
	Name            string
	Kind            string
	Address         string
	MaxConnections  int
	ServerReference string

	TLSCertFiles []string
	TLSKeyFiles  []string
	TLSChainFile string

	TLSClientCAFile      string
	TLSClientCRLFile     string
	TLSRequireCRL        bool
	TLSUsernameFromCert  bool
	TLSRequireClientCert bool

	ProxyProtocol     bool
	TrustedProxies    []netip.Prefix
	UsernameFromProxy bool

	WebSocketsOrigins []string
}

// HasTLS reports whether the listener serves a certificate.
func (s *Spec) HasTLS() bool { return kinds[s.Kind].hasTLS }

// CertifiesUsers reports whether a certificate is a login on the listener.
func (s *Spec) CertifiesUsers() bool { return s.TLSUsernameFromCert || s.UsernameFromProxy }

func (s *Spec) isOf(kinds ...string) bool { return slices.Contains(kinds, s.Kind) }

// Validate checks the rules of a [[listener]] table that involve more than one value's form. A key
// without effect is an error, since the operator may rely on it to keep clients out.
func (s *Spec) Validate() error {
	switch {
	case !config.IsListenerName(s.Name):
		return errors.New(`name: want up to 64 letters, digits and the signs . - _, such as "devices"`)
	case s.Name == "admin":
		return errors.New(`name: "admin" is the name of the admin listener; choose another`)
	case s.Kind == "":
		return errors.New("kind: want one of mqtt, mqtts, ws, wss, quic, unix")
	case s.Kind == Unix && s.Address == "":
		return errors.New("address: want the socket's path")
	case s.Kind != Unix && !isHostAndPort(s.Address):
		return errors.New(`address: want host:port, such as "127.0.0.1:1883", or ":1883" for all addresses`)
	}

	if err := s.validateTLS(); err != nil {
		return err
	}
	return s.validateProxies()
}

func (s *Spec) validateTLS() error {
	const ca = "tls-client-ca-file"
	usesTLS := len(s.TLSCertFiles)+len(s.TLSKeyFiles) > 0 || s.TLSChainFile+s.TLSClientCAFile != ""

	switch {
	case usesTLS && !s.HasTLS():
		return fmt.Errorf("the kind %s has no TLS; choose mqtts, wss or quic, or remove the tls- keys", s.Kind)
	case len(s.TLSCertFiles) != len(s.TLSKeyFiles), slices.Contains(slices.Concat(s.TLSCertFiles, s.TLSKeyFiles), ""):
		return errors.New("tls-cert-file and tls-key-file go together: name one key file for each certificate file")
	case s.TLSChainFile != "" && len(s.TLSCertFiles) == 0:
		return errors.New("tls-chain-file needs tls-cert-file")
	case s.TLSUsernameFromCert && s.TLSClientCAFile == "":
		return errors.New("tls-username-from-cert needs " + ca + "; behind a proxy, set username-from-proxy")
	case s.TLSRequireClientCert && s.TLSClientCAFile == "":
		return errors.New("tls-require-client-cert needs " + ca)
	case s.TLSClientCRLFile != "" && s.TLSClientCAFile == "":
		return errors.New("tls-client-crl-file needs " + ca)
	case s.TLSRequireCRL && s.TLSClientCRLFile == "":
		return errors.New("tls-require-crl needs tls-client-crl-file")
	}
	return nil
}

func (s *Spec) validateProxies() error {
	isWeb := s.isOf(WebSockets, SecureWebSockets)

	switch {
	case s.ProxyProtocol && s.isOf(QUIC, Unix):
		return fmt.Errorf("proxy-protocol needs TCP, which the kind %s does not use", s.Kind)
	case s.ProxyProtocol && len(s.TrustedProxies) == 0:
		return errors.New("proxy-protocol needs trusted-proxies, or any client could claim any address")
	case len(s.TrustedProxies) > 0 && !s.ProxyProtocol && !isWeb:
		return errors.New("trusted-proxies needs proxy-protocol, or the kind ws or wss")
	case s.UsernameFromProxy && !s.ProxyProtocol:
		return errors.New("username-from-proxy needs proxy-protocol")
	case s.UsernameFromProxy && s.HasTLS():
		return errors.New("username-from-proxy needs the kind mqtt or ws, since the proxy ends TLS")
	case len(s.WebSocketsOrigins) > 0 && !isWeb:
		return errors.New("websockets-origins needs the kind ws or wss")
	}
	return nil
}

// planned is a listener that a Config asks for.
type planned struct {
	Spec
	ofFlags bool // it is defined by the node's settings, not by a table
	exact   bool // its address has the meaning that bindAddresses describes
}

// String names the listener in errors.
func (p *planned) String() string {
	if p.ofFlags {
		return kinds[p.Kind].flag
	}
	return fmt.Sprintf("listener %q", p.Name)
}

// plan returns the listeners of the flags, and then those of the tables.
func (c *Config) plan() (all []*planned) {
	add := func(wanted bool, kind, address string) {
		if wanted {
			all = append(all, &planned{Spec: c.flagsSpec(kind, address), ofFlags: true, exact: c.ExactAddresses})
		}
	}
	add(c.MQTTAddr != "off", MQTT, c.MQTTAddr)
	add(c.MQTTS, MQTTS, c.MQTTSAddr)
	add(c.WebSockets, WebSockets, c.WebSocketsAddr)
	add(c.SecureWebSockets, SecureWebSockets, c.SecureWebSocketsAddr)
	add(c.QUIC, QUIC, c.QUICAddr)
	add(c.UnixSocket != "", Unix, c.UnixSocket)

	for _, table := range c.Tables {
		all = append(all, &planned{Spec: table, exact: true})
	}
	return all
}

// flagsSpec returns a listener with those of the node's settings that apply to its kind. The files
// for TLS are left out, since Set.certificates has them.
func (c *Config) flagsSpec(kind, address string) Spec {
	s := Spec{Name: kind, Kind: kind, Address: address, TrustedProxies: c.TrustedProxies}
	if s.isOf(MQTT, MQTTS) {
		s.ProxyProtocol = c.ProxyProtocol
	}
	if s.isOf(MQTTS, QUIC) {
		s.TLSClientCAFile = c.TLSClientCAFile
		s.TLSUsernameFromCert = c.TLSUsernameFromCert
		s.TLSRequireClientCert = c.TLSRequireClientCert
	}
	if s.isOf(WebSockets, SecureWebSockets) {
		s.WebSocketsOrigins = c.WebSocketsOrigins
	}
	return s
}

// Specs returns all listeners that the configuration asks for.
func (c *Config) Specs() (all []Spec) {
	for _, p := range c.plan() {
		all = append(all, p.Spec)
	}
	return all
}

// maxTables limits the tables. Each listener has a label in the metrics, and watches its files.
const maxTables = 1024

// CheckNames returns an error if two listeners have the same name, or there are too many.
func (c *Config) CheckNames() error {
	if len(c.Tables) > maxTables {
		return fmt.Errorf("%d [[listener]] tables; want at most %d", len(c.Tables), maxTables)
	}

	// Names that differ only in their capitals would be mistaken for each other in access rules.
	named := map[string]*planned{}
	for _, p := range c.plan() {
		name := strings.ToLower(p.Name)
		switch earlier := named[name]; {
		case earlier == nil:
			named[name] = p
		case earlier.ofFlags:
			return hint.With(fmt.Errorf("%v: the listener of %v has that name", p, earlier),
				"choose another name, or set %s above the tables", kinds[earlier.Kind].off)
		default:
			return hint.With(fmt.Errorf("%v: two [[listener]] tables have that name", p), "give each its own name")
		}
	}
	return nil
}

// CheckDenials returns an error if a deny rule may be misspelt, and so keep nobody out. The arguments
// are the names in deny rules, and in the other rules. Those confirm a name that this node lacks,
// since nodes with different listeners may share their rules.
func (c *Config) CheckDenials(denied, allowed []string) error {
	known := slices.Sorted(maps.Keys(kinds))
	for _, table := range c.Tables {
		known = append(known, table.Name)
	}

	for _, name := range denied {
		if !slices.Contains(known, name) && !slices.Contains(allowed, name) {
			// The remedy is part of the error, since a refused reload shows no hint.
			return fmt.Errorf("a deny rule names the unknown listener %q; use one of %s, or, if it is a listener "+
				`of another node, add a last rule with action = "allow" and listeners = [%[1]q]`,
				name, strings.Join(known, ", "))
		}
	}
	return nil
}
