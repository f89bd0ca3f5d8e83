package setup

import (
	"slices"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// checkOpenings warns of each way in which this run makes a host more open than that of a new site, as
// files imported from another broker do. Later runs are silent, since the operator may want it so.
func (s *site) checkOpenings(h *host, found *findings) {
	earlier := s.openings(h, s.filesBefore(h))
	for _, f := range s.openings(h, s.plannedFiles(h)) {
		if !slices.ContainsFunc(earlier, func(other finding) bool { return other.text == f.text }) {
			found.add(h, f)
		}
	}
}

// openings returns what a host's files allow beyond those of a new site. checkHost reports their mistakes.
func (s *site) openings(h *host, contents map[string][]byte) (all []finding) {
	add := func(name, text, remedy string) {
		all = append(all, finding{text: s.origin(h, name) + ": " + text, remedy: remedy})
	}

	if text, exists := contents[config.SettingsFile]; exists {
		settings, _ := s.readSettings(h.file(config.SettingsFile), text)
		for _, l := range settings.clientListeners() {
			if !l.hasTLS() && !l.isLocal() {
				add(config.SettingsFile, l.String()+" has no TLS, so its clients send passwords in clear text",
					"once they use TLS, "+l.howToClose())
			}
		}
		for _, l := range openListeners(settings, text) {
			add(config.SettingsFile, "a [[source]] admits the clients of "+l.String()+" without a password",
				"unless that is meant, let the source's key listeners name only listeners on 127.0.0.1")
		}
		if settings.isOn("allow-anonymous-login") {
			add(config.SettingsFile, "allow-anonymous-login admits clients without a password",
				"turn it off once all have users")
		}
	}

	if text, exists := contents[config.PermissionsFile]; exists {
		var permissions map[string]any
		err := tomlfile.Decode(config.PermissionsFile, withoutMark(text), &permissions)
		if err == nil && permissions["default"] != "deny" {
			add(config.PermissionsFile, "the default allows all that no rule forbids",
				`set default = "deny"; the users of a Mosquitto source are limited only by its acl-file`)
		}
	}
	return all
}

// openListeners returns the listeners on which a [[source]] lets in clients of other machines without a
// password or a certificate. The node's own check warns of access rules that do.
func openListeners(settings inForce, text []byte) (all []clientListener) {
	var document map[string]any
	_ = tomlfile.Decode(config.SettingsFile, withoutMark(text), &document) // a broken file opens nothing
	sources, _ := document[config.SourcesKey].([]any)

	for _, l := range settings.clientListeners() {
		opens := func(source any) bool { return admitsAnybody(source, l.name) }
		isGuarded := l.needsCertificate || l.isLocal() && !l.hasProxies
		if !isGuarded && slices.ContainsFunc(sources, opens) {
			all = append(all, l)
		}
	}
	return all
}

// admitsAnybody reports whether a decoded [[source]] asks the clients of a listener for no password.
func admitsAnybody(source any, name string) bool {
	table, _ := source.(map[string]any)
	served, isLimited := table["listeners"].([]any)
	if isLimited && !slices.Contains(served, any(name)) {
		return false
	}
	return table["allow-anonymous"] == true || table["unlisted-users"] == "all"
}

// howToClose says how the operator turns a listener off.
func (l clientListener) howToClose() string {
	switch {
	case l.table != "":
		return "remove its table"
	case l.flags.toggle != "":
		return "set " + l.flags.toggle + " = false"
	}
	return "set " + l.flags.addr + ` = "off"`
}
