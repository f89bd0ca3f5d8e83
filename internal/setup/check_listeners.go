package setup

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/util/files"
)

// checkListeners finds what no host can see alone: that others cannot reach or verify it by its name,
// or that hosts on one machine get in each other's way.
func (s *site) checkListeners(hosts []*host, found *findings) {
	type use struct{ key, value string }
	takers := map[use][]*host{}
	var uses []use
	neighbours := map[*host][]clientListener{}

	for _, h := range hosts {
		settings, _ := s.settingsOf(h) // the check has reported its mistakes
		s.checkReach(h, settings, found)
		s.checkServedNames(h, settings, found)
		if !s.sharesMachine(h) {
			continue
		}

		neighbours[h] = settings.clientListeners()
		for _, key := range exclusiveSettings(h, settings) {
			u := use{key, settings.text(key)}
			takers[u] = append(takers[u], h)
			uses = append(uses, u)
		}
	}

	// Flags on the machine may tell the nodes apart, so this is no error.
	for _, u := range uses {
		if len(takers[u]) == 1 {
			continue
		}
		for _, h := range takers[u] {
			found.add(h, sharing(fmt.Sprintf("%s = %q", u.key, u.value)))
		}
	}
	for _, h := range hosts {
		checkSharedTables(h, neighbours, found)
	}
}

func sharing(what string) finding {
	return finding{
		text:   "hosts on one machine share " + what + ", so only one of them starts",
		remedy: "write 0.0.0.0, which setup narrows, or a path that begins with " + config.DirVariable,
	}
}

// checkSharedTables warns of each table of a host whose address another host on its machine needs too.
func checkSharedTables(h *host, neighbours map[*host][]clientListener, found *findings) {
	for _, l := range neighbours[h] {
		if l.table == "" || l.kind == listener.Unix && !isAbsolute(l.address) {
			continue
		}

		collides := func(other clientListener) bool { return l.spec().Collides(other.spec()) }
		for other, theirs := range neighbours {
			if other != h && slices.ContainsFunc(theirs, collides) {
				found.add(h, sharing(fmt.Sprintf("the address %q of %v", l.address, l)))
			}
		}
	}
}

// exclusiveSettings returns the keys of the addresses and paths that a node needs for itself.
func exclusiveSettings(h *host, settings inForce) (keys []string) {
	for _, l := range nodeListeners {
		if settings.listens(l) && (l != clusterListener || h.isMember()) {
			keys = append(keys, l.addr)
		}
	}
	for _, key := range []string{"data-dir", "unix-socket"} {
		if isAbsolute(settings.text(key)) {
			keys = append(keys, key)
		}
	}
	return keys
}

// checkReach warns of listeners that members or commands cannot use.
func (s *site) checkReach(h *host, settings inForce, found *findings) {
	warn := func(text, remedy string) { found.add(h, finding{text: text, remedy: remedy}) }
	unreachable := func(who string, l flagListener) {
		warn(fmt.Sprintf("%s cannot reach %s = %q", who, l.addr, settings.text(l.addr)),
			"write 0.0.0.0 and a fixed port")
	}

	switch {
	case !settings.reaches(h, adminListener):
		unreachable("commands on this computer", adminListener)
	case !settings.hasAdminTLS() && !isLoopback(h.id):
		warn("admin-tls is off, so commands send tokens and passwords in clear text", "")
	}
	if h.isMember() && !settings.reaches(h, clusterListener) && len(s.record.Hosts) > 1 {
		unreachable("other nodes", clusterListener)
	}
	if _, exists := settings.listenerForCommands(h); !exists && h.isMember() {
		warn("other machines reach no MQTT listener, so "+EnvFile+" names none", "")
	}
}

// checkServedNames reports the operator's certificates that are not valid for a host which serves them.
func (s *site) checkServedNames(h *host, settings inForce, found *findings) {
	text, _ := s.draft.read(h.file(config.SettingsFile))
	named := references(text)
	check := func(label, key string) {
		isOther := func(r reference) bool { return r.key != key && !strings.HasPrefix(r.key, key+"[") }
		s.checkNames(h, label, slices.DeleteFunc(slices.Clone(named), isOther), found)
	}

	check("admin-tls-cert-file", "admin-tls-cert-file")
	for _, l := range settings.clientListeners() {
		switch {
		case !l.hasTLS(), l.table != "" && !l.reaches(h):
		case l.hasCertificates:
			check(l.String(), l.table+".tls-cert-file")
		default:
			check("tls-cert-file", "tls-cert-file")
		}
	}
}

// checkNames reports that none of a listener's certificates names the host. It is silent if only the host
// has one of them.
func (s *site) checkNames(h *host, label string, certificates []reference, found *findings) {
	var origins []string
	isSlip := false
	for _, r := range certificates {
		name, inDir := nameInDir(r.value)
		if !inDir || !slices.Contains(s.draft.listPlanned(h.dir()), name) {
			return
		}
		cert := s.firstCertificate(h.file(name))
		if cert == nil || cert.VerifyHostname(h.id) == nil {
			return
		}

		// A certificate for a shared name serves the devices. One for other hosts is a slip.
		isNamed := func(other *host) bool { return cert.VerifyHostname(other.id) == nil }
		isSlip = isSlip || slices.ContainsFunc(s.record.Hosts, isNamed) && s.isNewReference(h, r)
		origins = append(origins, s.origin(h, name))
	}
	if len(origins) == 0 {
		return
	}

	fault := origins[0] + " does not name the host, so clients that dial it refuse it"
	if len(origins) > 1 {
		fault = "none of " + strings.Join(origins, ", ") + " names the host, so clients that dial it refuse them"
	}
	found.add(h, finding{
		isError: isSlip,
		text:    label + ": " + fault,
		remedy:  "use a certificate that names all hosts, or put one for each host into its directory",
	})
}

// firstCertificate returns the first certificate in a file, or nil.
func (s *site) firstCertificate(name string) *x509.Certificate {
	data, _ := s.draft.read(name)
	if all := certificatesIn(name, data); len(all) > 0 {
		return all[0]
	}
	return nil
}

func certificatesIn(name string, data []byte) (all []*x509.Certificate) {
	for _, block := range files.ParseBlocks(name, data) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, cert)
		}
	}
	return all
}
