package setup

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// commonSettings is the operator's foxmq.toml for all hosts.
var commonSettings = path.Join(commonDir, config.SettingsFile)

// secureSettings apply to all hosts, unless the common file gives them other values.
var secureSettings = []string{
	`mqtt-addr = "off"`,
	`mqtts = true`,
	`admin-tls = true`,
	`bind-client-ids = true`,
	`same-access = true`,
	`require-permissions = true`,
	`quorum-timeout = "30s"`,
}

// secretSettings name a host's own files.
var secretSettings = []string{
	fileSetting("tls-cert-file", tlsFile),
	fileSetting("tls-key-file", tlsFile),
	fileSetting("admin-token-file", tokenFile),
}

func fileSetting(key, name string) string {
	return fmt.Sprintf("%s = %q", key, config.DirVariable+"/"+name)
}

func addrSetting(key, host, port string) string {
	return fmt.Sprintf("%s = %q", key, net.JoinHostPort(host, port))
}

// firstSettings returns the common foxmq.toml of a new site.
func firstSettings() string {
	return "# Settings for all hosts. To turn one of these off, change its value: setup adds a missing one.\n" +
		strings.Join(secureSettings, "\n") + "\n" +
		"# If clients log in by certificate or from a trusted network, this admits only the names that you list:\n" +
		"# unlisted-names = \"refuse\"\n"
}

// settingsText returns a host's foxmq.toml. The common text comes last, since it may end in a table.
func (s *site) settingsText(h *host, common []byte) []byte {
	given := tomlfile.Lines(common)
	shared, _ := s.readSettings(commonSettings, common) // readCommon has reported its mistakes
	hasMQTTS := given["mqtts"] == 0 || shared.isOn("mqtts")
	own := slices.Concat(secureSettings, secretSettings, h.listenerSettings(hasMQTTS && shared.isExact(mqttsListener)))

	if given["mqtts"]+given[mqttsListener.addr] == 0 && shared.displacesMQTTS() {
		own = slices.DeleteFunc(own, func(line string) bool { return strings.HasPrefix(line, "mqtts") })
	}
	if s.sharesMachine(h) {
		var added []string
		common, added = h.narrowAddresses(common, shared)
		own = append(own, added...)
	}

	if s.record.RequireTrust {
		own = append(own, "require-trust = true")
	}
	if !h.isMember() {
		own = append(own, fileSetting("join-file", joinFile))
	}
	if _, set := given["tls-cert-file"]; set {
		// A certificate that all hosts share must not tell commands where to send a token.
		own = append(own, fileSetting("admin-tls-cert-file", tlsFile), fileSetting("admin-tls-key-file", tlsFile))
	}

	text := []byte("# Written by foxmq setup. Make changes in the site's common/foxmq.toml.\n")
	for _, line := range own {
		key, _, _ := strings.Cut(line, " ")
		if _, set := given[key]; !set {
			text = fmt.Appendln(text, line)
		}
	}
	return slices.Concat(text, []byte("\n"), common)
}

// narrowAddresses makes the listeners for all addresses listen only on the host's own, so that it can
// share a machine. It returns the changed common text, and settings for the addresses that this lacks.
func (h *host) narrowAddresses(common []byte, shared inForce) (_ []byte, added []string) {
	given := tomlfile.Lines(common)
	for _, l := range nodeListeners {
		bind, port := shared.address(l)
		isGiven := given[l.addr] > 0
		switch {
		case !isWildcard(bind), isGiven && shared.isExact(l) && !sharesVersion(bind, h.id):
		case isGiven:
			common = replaceSetting(common, given[l.addr], []string{l.addr}, addrSetting(l.addr, h.id, port))
		case l.isExtra && shared.isOn(l.toggle):
			added = append(added, addrSetting(l.addr, h.id, port))
		}
	}

	// A listener for the other IP version stays, since it may have the same port as one for the host's.
	for _, l := range shared.tables() {
		bind, port, err := net.SplitHostPort(l.address)
		if err == nil && isWildcard(bind) && sharesVersion(bind, h.id) {
			key := []string{config.ListenersKey, "address"}
			common = replaceSetting(common, given[l.table+".address"], key, addrSetting("address", h.id, port))
		}
	}
	return common, added
}

// replaceSetting puts another line in the place of the setting that begins on a line with a key. All
// other lines keep their numbers. A key within an inline table is not found.
func replaceSetting(text []byte, first int, key []string, line string) []byte {
	lines := bytes.SplitAfter(text, []byte("\n"))
	for _, e := range tomlfile.Expressions(text) {
		if e.First == first && slices.Equal(e.Path, key) {
			for i := e.First; i < e.Last; i++ {
				lines[i] = []byte("\n")
			}
			lines[e.First-1] = []byte(line + "\n")
		}
	}
	return bytes.Join(lines, nil)
}

const everywhere = "0.0.0.0"

// listenerSettings returns the addresses that differ from a node's defaults.
func (h *host) listenerSettings(isMQTTSExact bool) []string {
	listen := everywhere
	switch ip, _ := netip.ParseAddr(h.id); {
	case ip.IsLoopback():
		listen = h.id // so that several such hosts can share a machine
	case ip.Is6():
		listen = "::"
	}

	lines := []string{addrSetting("admin-addr", listen, adminPort)}
	if isMQTTSExact && isWildcard(listen) {
		lines = append(lines, addrSetting("mqtts-addr", "", mqttsPort)) // for both IP versions, as in other sites
	} else if listen != everywhere {
		lines = append(lines, addrSetting("mqtts-addr", listen, mqttsPort))
	}
	if h.isMember() && (listen != everywhere || h.Port != 0) {
		lines = append(lines, addrSetting("cluster-addr", listen, strconv.Itoa(cmp.Or(h.Port, clusterPort))))
	}
	return lines
}

func (s *site) explainExisting() {
	lines := []string{"mqtts = true", "admin-tls = true", addrSetting("admin-addr", everywhere, adminPort)}
	s.step("First add " + s.path(CAFile) + " to the certificates that your clients trust.")
	s.step("If a host uses files named " + tlsFile + " or " + tokenFile + ", keep a copy: they will be replaced.")
	s.step("Put these settings at the top of each host's foxmq.toml, in place of its own certificates and token.\n"+
		"After copying, restart one node at a time.", append(lines, secretSettings...)...)
}
