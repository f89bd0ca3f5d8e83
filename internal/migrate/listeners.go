package migrate

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/tlsutil"
)

// endpoint is one of Mosquitto's listeners.
type endpoint struct {
	listener.Spec // placeListeners sets its name

	line     option
	options  *section // those that are not translated yet
	login    login
	protocol string // the kind that it has or would have over TCP; "" if FoxMQ lacks it
	limit    option // max_connections, if that is a limit
	onlyIPv4 bool   // socket_domain says so
}

// addListeners translates the listeners, and who may use each.
func (t *translation) addListeners() {
	port, bind := t.unnamed.take("port"), t.unnamed.take("bind_address")

	// Mosquitto then serves only its own machine, and needs no login.
	local := port.value+bind.value == "" && len(t.listeners) == 0
	if local {
		bind.value = "localhost"
		t.note(option{},
			"no listener, so only this machine can connect, as in Mosquitto 2; to change that, set mqtt-addr")
	}
	if port.value+bind.value != "" {
		first := append(t.unnamed, option{
			cmp.Or(port.label, bind.label), "listener", cmp.Or(port.value, "1883") + " " + bind.value,
		})
		t.listeners, t.unnamed = slices.Insert(t.listeners, 0, &first), nil
	}
	t.addImpliedListener()

	shared := section{t.global.take("password_file"), t.global.take("acl_file"), t.global.take("allow_anonymous")}
	var all []*endpoint
	for _, s := range t.listeners {
		*s = slices.DeleteFunc(slices.Concat(shared, *s), func(o option) bool { return o.name == "" })
		all = append(all, t.takeListener(s, local))
	}
	t.addIPv6ToWebSockets(all)

	kept := t.choose(all)
	if len(kept) == 0 {
		t.want(false, all[0].line, "every listener is left out; add one for MQTT over TCP or TLS")
		return
	}
	t.placeListeners(kept)
	t.addConnectionLimit(kept)
	t.addLogins(kept)
}

// addImpliedListener adds the listener that Mosquitto opens for options above all others. If another
// listener has that port, Mosquitto does not start, and the options are reported as misplaced.
func (t *translation) addImpliedListener() {
	hasPort := func(s *section) bool {
		return slices.ContainsFunc(*s, func(o option) bool {
			return o.name == "listener" && strings.Fields(o.value)[0] == "1883"
		})
	}

	cause := t.unnamed.findInForce(impliesListener)
	if cause.name == "" || slices.ContainsFunc(t.listeners, hasPort) {
		return
	}

	t.note(cause, "it follows no listener, so it gets one on port 1883, as in Mosquitto")
	implied := append(t.unnamed, option{cause.label, "listener", "1883"})
	t.listeners, t.unnamed = append(t.listeners, &implied), nil
}

// choose returns the listeners that can be imported, the main one first.
func (t *translation) choose(all []*endpoint) (kept []*endpoint) {
	byRank := func(a, b *endpoint) int { return slices.Compare(a.rank(), b.rank()) }
	for _, l := range slices.SortedStableFunc(slices.Values(all), byRank) {
		if why := l.obstacle(kept); why != "" {
			t.note(l.line, "left out: "+why)
			*l.options = nil // they no longer matter
		} else {
			kept = append(kept, l)
		}
	}
	return kept
}

// rank is lowest for the listener that is most likely meant for other machines.
func (l *endpoint) rank() []int {
	unless := map[bool]int{false: 1}
	return []int{
		unless[l.login.certified || l.login.admitsUncertified()],
		unless[l.Kind != listener.Unix],
		unless[!l.login.anonymous || l.TLSRequireClientCert],
		unless[!l.IsLocal()],
		unless[!l.login.isOpen()],
	}
}

// obstacle says why FoxMQ cannot have a listener beside the others.
func (l *endpoint) obstacle(others []*endpoint) string {
	switch {
	case l.protocol == "":
		return "FoxMQ supports only the protocols mqtt and websockets"
	case l.Kind == listener.Unix && l.protocol != listener.MQTT:
		return "FoxMQ's Unix socket supports neither TLS nor WebSockets"
	case l.TLSRequireClientCert && !l.HasTLS():
		return "it asks for client certificates, but has no TLS without certfile"
	case slices.ContainsFunc(others, func(other *endpoint) bool { return l.Collides(&other.Spec) }):
		return "another listener has its port"
	}

	// Such an option stops the import, unless earlier releases have imported the file without the listener.
	for _, o := range *l.options {
		if line := o.name + "=" + o.value; !asFoxMQ(line) && !harmless(line) && l.differsFrom(others) {
			return fmt.Sprintf("FoxMQ lacks its option %.40s, and could allow more without it", o.name)
		}
	}
	return ""
}

// differsFrom reports whether the flags' settings and one login cannot describe a listener and others.
func (l *endpoint) differsFrom(others []*endpoint) bool {
	conflicts := func(other *endpoint) bool {
		return other.Kind == l.Kind || other.HasTLS() && l.HasTLS() && other.TLSCertFiles[0] != l.TLSCertFiles[0]
	}
	_, sameLogin := commonLogin(append(slices.Clip(others), l))
	return !sameLogin || slices.ContainsFunc(others, conflicts) || l.TLSRequireClientCert && l.Kind != listener.MQTTS
}

func (t *translation) takeListener(s *section, local bool) *endpoint {
	l := &endpoint{line: s.take("listener"), options: s}
	t.takeTLS(l)
	l.login = takeLogin(s, local, l.TLSRequireClientCert)
	l.TLSUsernameFromCert = l.login.certified

	limit := s.take("max_connections")
	if n := t.number(limit); n > 0 {
		l.limit = limit
		l.MaxConnections = int(min(n, maxCount))
	}

	l.protocol = kinds[cmp.Or(s.take("protocol").value, "mqtt")][l.TLSCertFiles != nil]
	l.Kind = l.protocol
	t.takeAddress(l)
	return l
}

func (t *translation) takeTLS(l *endpoint) {
	s := l.options
	authorities, lists := s.take("cafile"), s.take("crlfile")
	cert, key := abs(s.take("certfile").value), abs(s.take("keyfile").value)

	if cert != "" {
		cert, l.TLSChainFile = completeChain(cert, key, authorities)
		l.TLSCertFiles = []string{cert}
		l.TLSKeyFiles = []string{key}
	}

	if required := s.take("require_certificate"); required.value == "true" {
		t.want(authorities.value != "", required, "want the clients' authorities in one file, named by cafile")
		l.TLSRequireClientCert = true
		l.TLSClientCAFile = abs(authorities.value)
		l.TLSClientCRLFile = abs(lists.value)
		l.TLSRequireCRL = lists.value != ""
	}
}

// completeChain returns the files from which a listener gets the chain that Mosquitto sends, which
// adds the intermediate certificates of cafile. The second is "" if the first has them all.
func completeChain(cert, key string, authorities option) (certFile, chainFile string) {
	full := filepath.Join(filepath.Dir(cert), "fullchain.pem") // as Certbot names it
	if _, err := os.Stat(full); err == nil && filepath.Base(cert) == "cert.pem" || cert == full {
		return full, ""
	}
	if authorities.value == "" {
		return cert, ""
	}

	// Files that cannot be read here may have intermediates on the machine where the node runs.
	pair, err := tlsutil.ReadPair(cert, key, "keyfile", nil)
	if err == nil {
		issuers, err := tlsutil.ReadIssuers(authorities.value, pair.Certificate, nil)
		if err == nil && len(issuers) == 0 {
			return cert, ""
		}
	}
	return cert, abs(authorities.value)
}
