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
		sources := sourcesIn(text)
		for _, l := range settings.clientListeners() {
			if !l.hasTLS() && !l.isLocal() {
				add(config.SettingsFile, l.String()+" has no TLS, so its clients send passwords in clear text",
					"once they use TLS, "+l.howToClose())
			}
			if doubt, remedy := judgeSources(sources, l); doubt != "" {
				add(config.SettingsFile, doubt, remedy)
			}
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

// source is a decoded [[source]] table.
type source map[string]any

// sourcesIn returns those of a foxmq.toml, whose mistakes others report.
func sourcesIn(text []byte) (all []source) {
	var document map[string]any
	_ = tomlfile.Decode(config.SettingsFile, withoutMark(text), &document) // a broken file has none

	tables, _ := document[config.SourcesKey].([]any)
	for _, table := range tables {
		keys, _ := table.(map[string]any)
		all = append(all, keys)
	}
	return all
}

func (s source) serves(l clientListener) bool {
	names, isLimited := s["listeners"].([]any)
	return !isLimited || slices.Contains(names, any(l.name))
}

func (s source) admitsAnybody() bool {
	return s["allow-anonymous"] == true || s["unlisted-users"] == "all"
}

func (s source) hasPasswords() bool { return s["password-file"] != nil }

// judgeSources reports a listener on which a source lets in clients of other machines without a password
// or a certificate. The node's own check warns of access rules that do.
func judgeSources(sources []source, l clientListener) (text, remedy string) {
	serving := slices.DeleteFunc(slices.Clone(sources), func(s source) bool { return !s.serves(l) })

	switch {
	case l.needsCertificate:
	case slices.ContainsFunc(serving, source.admitsAnybody) && (!l.isLocal() || l.hasProxies):
		return "a [[source]] admits the clients of " + l.String() + " without a password",
			"unless that is meant, let the source's key listeners name only listeners on 127.0.0.1"

	// Imported sources do not know of the listener that setup adds, so their users could not move to TLS.
	case l.flags == mqttsListener && len(serving) == 0 && slices.ContainsFunc(sources, source.hasPasswords):
		return "no [[source]] serves " + l.String() + ", so the users of a password-file cannot log in there",
			`add "mqtts" to their source's key listeners`
	}
	return "", ""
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
