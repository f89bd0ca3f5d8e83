package migrate

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/listener"
)

func (t *translation) takeAddress(l *endpoint) {
	words := append(strings.Fields(l.line.value), "")
	port, host := words[0], words[1] // Mosquitto ignores further words
	_, err := strconv.ParseUint(port, 10, 16)
	valid := port == "0" && host != "" || port[0] != '0' && (host == "" || isHost(host))
	t.want(err == nil && valid, l.line,
		"want a port up to 65535 and an optional host without brackets, or 0 and a socket's path")

	domain := l.options.take("socket_domain")
	t.want(slices.Contains([]string{"", "ipv4", "ipv6"}, domain.value), domain, "want ipv4 or ipv6")
	l.onlyIPv4 = domain.value == "ipv4"

	if port == "0" {
		l.Kind = listener.Unix
		l.Address = abs(host)
		return
	}
	if l.hasWebSockets() {
		host = t.replaceInterface(l.line, host)
	}
	l.Address = net.JoinHostPort(t.hostIn(domain, host), port)
}

// replaceInterface returns the first address of a network interface, if a host is the name of one.
// Mosquitto's library for WebSockets takes such names.
func (t *translation) replaceInterface(line option, host string) string {
	found, err := net.InterfaceByName(host)
	if err != nil {
		return host
	}

	addresses, _ := found.Addrs() // none after an error
	for _, address := range addresses {
		if network, ok := address.(*net.IPNet); ok && !network.IP.IsLinkLocalUnicast() {
			t.note(line, "the interface is replaced by its address "+network.IP.String())
			return network.IP.String()
		}
	}
	return host
}

// hostIn narrows a listener's host to the IP version of the option socket_domain, which may be unset.
func (t *translation) hostIn(domain option, host string) string {
	known := map[string]map[string]string{
		"ipv4": {"": "0.0.0.0", "localhost": "127.0.0.1"},
		"ipv6": {"": "::", "localhost": "::1"},
	}[domain.value]
	if known == nil || net.ParseIP(host) != nil || strings.Contains(host, "%") {
		return host
	}
	if ip, ok := known[host]; ok {
		return ip
	}

	network := strings.Replace(domain.value, "v", "", 1)
	found, err := net.DefaultResolver.LookupNetIP(context.Background(), network, host)
	if err != nil {
		t.note(domain, "the listener's host has no such address here, so FoxMQ binds all that it has")
		return host
	}

	ip := found[0].Unmap().String()
	t.note(domain, "the listener's host is replaced by its address "+ip)
	return ip
}

// addIPv6ToWebSockets opens every address where a listener for WebSockets names 0.0.0.0, as the
// library of Mosquitto 2.0 does. It leaves IPv6 to another listener that has the same port.
func (t *translation) addIPv6ToWebSockets(all []*endpoint) {
	for _, l := range all {
		port, isAny := strings.CutPrefix(l.Address, "0.0.0.0:")
		sharesPort := func(other *endpoint) bool { return other != l && strings.HasSuffix(other.Address, ":"+port) }
		if !isAny || !l.hasWebSockets() || l.onlyIPv4 || slices.ContainsFunc(all, sharesPort) {
			continue
		}

		l.Address = ":" + port
		t.note(l.line, "it also serves IPv6, as in Mosquitto 2.0; to prevent that, add socket_domain ipv4")
	}
}

func (l *endpoint) hasWebSockets() bool {
	return l.protocol == listener.WebSockets || l.protocol == listener.SecureWebSockets
}
