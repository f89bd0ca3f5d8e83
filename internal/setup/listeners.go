package setup

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/listener"
)

// plainScheme begins the address of an admin listener without TLS.
const plainScheme = "http://"

// flagListener names the settings of a listener that a node has without a [[listener]] table.
type flagListener struct {
	addr    string
	toggle  string // "" if the address alone decides
	kind    string // of a listener for MQTT clients
	isExtra bool   // a host's own settings do not mention it
}

var (
	adminListener   = flagListener{addr: "admin-addr"}
	clusterListener = flagListener{addr: "cluster-addr"}
	mqttsListener   = flagListener{addr: "mqtts-addr", toggle: "mqtts", kind: listener.MQTTS}

	// mqttListeners are in the order in which env prefers them.
	mqttListeners = []flagListener{
		mqttsListener,
		{addr: "secure-websockets-addr", toggle: "secure-websockets", kind: listener.SecureWebSockets, isExtra: true},
		{addr: "quic-addr", toggle: "quic", kind: listener.QUIC, isExtra: true},
		{addr: "mqtt-addr", kind: listener.MQTT},
		{addr: "websockets-addr", toggle: "websockets", kind: listener.WebSockets, isExtra: true},
	}
	nodeListeners = append([]flagListener{adminListener, clusterListener}, mqttListeners...)
)

// inForce has the settings of a node, as that node reads them.
type inForce struct{ *pflag.FlagSet }

// readSettings reads the text of a foxmq.toml. With an error, it still returns the valid settings.
func (s *site) readSettings(name string, text []byte) (inForce, error) {
	flags := s.Settings()
	return inForce{flags}, config.MergeText(flags, s.path(name), text)
}

// settingsOf returns the settings that a host has after the changes that are planned so far.
func (s *site) settingsOf(h *host) (inForce, error) {
	name := h.file(config.SettingsFile)
	text, exists := s.draft.read(name)
	settings, err := s.readSettings(name, text)

	if h.Existing || !exists {
		// The operator was told to make these settings on the host.
		for key, value := range map[string]string{"mqtts": "true", "admin-tls": "true", "admin-addr": ":" + adminPort} {
			if !settings.Changed(key) {
				err = cmp.Or(err, settings.Set(key, value))
			}
		}
	}
	return settings, err
}

func (f inForce) text(key string) string { return f.Lookup(key).Value.String() }

func (f inForce) isOn(key string) bool { return f.text(key) == "true" }

// address returns where a listener would listen. The host is "off" if there is no address.
func (f inForce) address(l flagListener) (host, port string) {
	host, port, err := net.SplitHostPort(f.text(l.addr))
	if err != nil {
		return "off", ""
	}
	return host, port
}

// listens reports whether a listener is on, with a fixed port.
func (f inForce) listens(l flagListener) bool {
	_, port := f.address(l)
	return isFixedPort(port) && (l.toggle == "" || f.isOn(l.toggle))
}

// isExact reports whether 0.0.0.0 means only IPv4 for a listener, and :: only IPv6.
func (f inForce) isExact(l flagListener) bool { return l.kind != "" && f.isOn("exact-addresses") }

// reaches reports whether others can reach a listener by the host's name.
func (f inForce) reaches(h *host, l flagListener) bool {
	host, _ := f.address(l)
	return f.listens(l) && (!isLoopback(host) || isLoopback(h.id))
}

func (f inForce) hasAdminTLS() bool {
	return f.isOn("admin-tls") || f.text("admin-tls-cert-file") != ""
}

func isFixedPort(port string) bool { return strings.Trim(port, "0") != "" }

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

func isLoopback(host string) bool {
	ip, _ := netip.ParseAddr(host)
	return ip.IsLoopback() || host == "localhost"
}

// sharesMachine reports whether a host is one of several that have loopback addresses.
func (s *site) sharesMachine(h *host) bool {
	isNeighbour := func(other *host) bool { return other != h && isLoopback(other.id) }
	return isLoopback(h.id) && slices.ContainsFunc(s.record.Hosts, isNeighbour)
}

// listeners has the addresses at which the operator reaches a host.
type listeners struct {
	admin string // host:port, after plainScheme if it has no TLS
	mqtt  string // a URL; "" if no listener can be reached
}

// listenersOf derives a host's addresses from its settings. It also returns them with an error.
func (s *site) listenersOf(h *host) (listeners, error) {
	settings, err := s.settingsOf(h)
	_, port := settings.address(adminListener)

	found := listeners{admin: net.JoinHostPort(h.id, port)}
	if !settings.hasAdminTLS() {
		found.admin = plainScheme + found.admin
	}
	if l, exists := settings.listenerForCommands(h); exists {
		found.mqtt = l.url(h)
	}
	return found, err
}
