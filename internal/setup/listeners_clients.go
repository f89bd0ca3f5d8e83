package setup

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/listener"
)

// clientListener is an open listener for MQTT clients, from a node's flags or from a [[listener]] table.
type clientListener struct {
	name    string
	kind    string // also the scheme of its URL
	address string

	flags flagListener // zero for a table
	table string       // the table's key, such as listener[0]; "" for a listener of the flags

	isExact          bool // 0.0.0.0 means only IPv4, and :: only IPv6
	hasCertificates  bool // it does not show the node's
	needsCertificate bool // from each client
	needsHeader      bool // of the PROXY protocol
	hasProxies       bool
}

// clientListeners returns the flags' listeners with a fixed port, and then all tables.
func (f inForce) clientListeners() (all []clientListener) {
	for _, l := range mqttListeners {
		if !f.listens(l) {
			continue
		}

		checksClients := l.kind == listener.MQTTS || l.kind == listener.QUIC
		all = append(all, clientListener{
			name:             l.kind,
			kind:             l.kind,
			address:          f.text(l.addr),
			flags:            l,
			isExact:          f.isExact(l),
			needsCertificate: checksClients && f.isOn("tls-require-client-cert"),
			hasProxies:       f.text("trusted-proxies") != "",
		})
	}
	return append(all, f.tables()...)
}

// tables returns the listeners of the [[listener]] tables.
func (f inForce) tables() (all []clientListener) {
	for i, values := range config.Listeners(f.FlagSet) {
		all = append(all, clientListener{
			name:             values["name"],
			kind:             values["kind"],
			address:          values["address"],
			table:            fmt.Sprintf("%s[%d]", config.ListenersKey, i),
			isExact:          true,
			hasCertificates:  values["tls-cert-file"] != "",
			needsCertificate: values["tls-require-client-cert"] == "true",
			needsHeader:      values["proxy-protocol"] == "true",
			hasProxies:       values["trusted-proxies"] != "",
		})
	}
	return all
}

// String names the listener as the operator finds it in foxmq.toml.
func (l clientListener) String() string {
	if l.table == "" {
		return l.flags.addr
	}
	return fmt.Sprintf("listener %q", l.name)
}

func (l clientListener) spec() *listener.Spec {
	return &listener.Spec{Kind: l.kind, Address: l.address}
}

func (l clientListener) hasTLS() bool { return l.spec().HasTLS() }

// isLocal reports whether only programs on the node's machine can connect. A proxy may be one of them.
func (l clientListener) isLocal() bool { return l.spec().IsLocal() }

// reaches reports whether clients can reach the listener by a host's name.
func (l clientListener) reaches(h *host) bool {
	bind, port, _ := net.SplitHostPort(l.address)
	switch {
	case l.kind == listener.Unix, !isFixedPort(port):
		return false
	case !isLoopback(bind):
		return !l.isExact || sharesVersion(bind, h.id)
	case !l.isExact:
		return isLoopback(h.id)
	}

	own := clientListener{kind: l.kind, address: net.JoinHostPort(h.id, port)}
	return l.spec().Collides(own.spec())
}

// url returns the address at which commands dial the listener of a host.
func (l clientListener) url(h *host) string {
	_, port, _ := net.SplitHostPort(l.address)
	return l.kind + "://" + net.JoinHostPort(h.id, port)
}

// sharesVersion reports whether two hosts may have addresses of the same IP version, as any name may.
func sharesVersion(a, b string) bool {
	first, firstErr := netip.ParseAddr(a)
	second, secondErr := netip.ParseAddr(b)
	return firstErr != nil || secondErr != nil || first.Unmap().Is4() == second.Unmap().Is4()
}

// listenerForCommands returns the listener of a host that env names.
func (f inForce) listenerForCommands(h *host) (best clientListener, found bool) {
	all := slices.DeleteFunc(f.clientListeners(), func(l clientListener) bool { return !l.reaches(h) })
	switch {
	case len(all) == 0:
		return best, false
	case all[0].table == "":
		return all[0], true
	}
	return slices.MinFunc(all, func(a, b clientListener) int { return slices.Compare(a.rank(), b.rank()) }), true
}

// rank orders tables by how well they serve commands, which send no PROXY header, have no certificate,
// and trust only the site's authority. The lowest is preferred.
func (l clientListener) rank() []int {
	cost := map[bool]int{true: 1}
	return []int{
		cost[l.needsHeader],
		cost[l.needsCertificate],
		cost[!l.hasTLS()],
		cost[l.hasCertificates],
		slices.IndexFunc(mqttListeners, func(other flagListener) bool { return other.kind == l.kind }),
	}
}

// displacesMQTTS reports whether a table has the name or the port of the listener that setup turns on.
func (f inForce) displacesMQTTS() bool {
	return slices.ContainsFunc(f.tables(), func(l clientListener) bool {
		_, port, _ := net.SplitHostPort(l.address)
		isTCP := l.kind != listener.QUIC && l.kind != listener.Unix
		return strings.EqualFold(l.name, listener.MQTTS) || isTCP && port == mqttsPort
	})
}
