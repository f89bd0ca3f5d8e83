package migrate

import (
	"fmt"
	"maps"
	"net"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/listener"
)

// flagsOf has the settings that turn on and place the flags' listener of each kind.
var flagsOf = map[string]struct{ toggle, address string }{
	listener.MQTT:             {"", "mqtt-addr"},
	listener.MQTTS:            {"mqtts", "mqtts-addr"},
	listener.WebSockets:       {"websockets", "websockets-addr"},
	listener.SecureWebSockets: {"secure-websockets", "secure-websockets-addr"},
	listener.Unix:             {"", "unix-socket"},
}

// placeListeners names the listeners, and writes their settings. The first of each kind gets the
// flags' settings where they suffice, so that a flag or variable can still move it. The others get tables.
func (t *translation) placeListeners(all []*endpoint) {
	t.settings["mqtt-addr"] = "off"

	var tables []table
	seen := map[string]bool{}
	names := map[string]int{}
	for _, l := range all {
		if !seen[l.Kind] && t.fitsFlags(l, all) {
			l.Name = l.Kind
			t.addToFlags(l)
		} else {
			l.Name = tableName(l, names)
			tables = append(tables, l.table())
		}
		seen[l.Kind] = true

		if l.Kind == listener.Unix {
			t.note(l.line, "only the user and the group that FoxMQ runs as can use the socket")
		}
	}

	if tables != nil {
		t.settings[config.ListenersKey] = tables
	}
}

func (t *translation) fitsFlags(l *endpoint, all []*endpoint) bool {
	// A flag may move the listener to a public address, so it must not be more open than the main one.
	_, shared := commonLogin(all)
	guarded := shared || l.login == all[0].login || l.login.certified

	own := l.certificate()
	sameCertificate := len(own) == 0 || t.settings["tls-cert-file"] == nil ||
		t.settings["tls-cert-file"] == own["tls-cert-file"] && t.settings["tls-key-file"] == own["tls-key-file"]

	needsTable := l.MaxConnections > 0 && len(all) > 1 || l.TLSChainFile != "" ||
		l.TLSRequireClientCert && l.Kind != listener.MQTTS
	return guarded && sameCertificate && !needsTable
}

func (t *translation) addToFlags(l *endpoint) {
	flags := flagsOf[l.Kind]
	t.settings[flags.address] = l.Address
	if flags.toggle != "" {
		t.settings[flags.toggle] = true
	}
	maps.Copy(t.settings, l.certificate())
	maps.Copy(t.settings, l.clientCertificates())

	host, _, _ := net.SplitHostPort(l.Address)
	if ip := net.ParseIP(host); l.Kind != listener.Unix && host != "" && (ip == nil || ip.IsUnspecified()) {
		t.settings["exact-addresses"] = true
	}
}

// tableName returns a name such as mqtts-8884. The map counts the uses of each.
func tableName(l *endpoint, uses map[string]int) string {
	_, port, _ := net.SplitHostPort(l.Address)
	name := l.Kind + "-" + port
	if l.Kind == listener.Unix {
		name = "socket"
	}

	uses[name]++
	if uses[name] > 1 {
		return fmt.Sprintf("%s-%d", name, uses[name])
	}
	return name
}

func (l *endpoint) table() table {
	keys := table{"name": l.Name, "kind": l.Kind, "address": l.Address, "tls-chain-file": l.TLSChainFile}
	if l.MaxConnections > 0 {
		keys["max-connections"] = l.MaxConnections
	}
	maps.Copy(keys, l.certificate())
	maps.Copy(keys, l.clientCertificates())
	return present(keys)
}

func (l *endpoint) certificate() table {
	if l.TLSCertFiles == nil {
		return nil
	}
	return table{"tls-cert-file": l.TLSCertFiles[0], "tls-key-file": l.TLSKeyFiles[0]}
}

func (l *endpoint) clientCertificates() table {
	if !l.TLSRequireClientCert {
		return nil
	}

	keys := table{
		"tls-client-ca-file":      l.TLSClientCAFile,
		"tls-client-crl-file":     l.TLSClientCRLFile,
		"tls-require-client-cert": true,
		"tls-username-from-cert":  l.TLSUsernameFromCert,
	}
	if l.TLSRequireCRL {
		keys["tls-require-crl"] = true
	}
	return keys
}

// addConnectionLimit gives the node room for the clients of all its listeners. The limit of an only
// listener becomes the node's.
func (t *translation) addConnectionLimit(all []*endpoint) {
	var sum, unlimited int64
	var limit option
	for _, l := range all {
		if l.MaxConnections == 0 {
			unlimited = usualConnections
			continue
		}
		sum += int64(l.MaxConnections)
		limit = l.limit
	}

	total := min(sum+unlimited, maxCount)
	if total > usualConnections || sum > 0 && len(all) == 1 {
		t.settings["max-connections"] = total
		t.note(limit, fmt.Sprintf("now max-connections = %d (for the whole node)", total))
	}
}
