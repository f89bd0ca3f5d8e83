package migrate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users/mosquitto"
)

// login says who may use a listener, or all imported ones.
type login struct {
	passwords, acl string
	anonymous      bool // without passwords, this admits any user name too
	certified      bool // a certificate's common name is a login
}

func takeLogin(s *section, local, needsCertificate bool) login {
	passwords, acl := abs(s.take("password_file").value), abs(s.take("acl_file").value)
	anonymous := cmp.Or(s.take("listener_allow_anonymous").value, s.take("allow_anonymous").value, fmt.Sprint(local))
	if needsCertificate && s.take("use_identity_as_username").value == "true" {
		s.take("use_subject_as_username") // the identity has priority
		return login{acl: acl, certified: true}
	}
	return login{passwords: passwords, acl: acl, anonymous: anonymous == "true"}
}

// isOpen reports whether everybody may do everything.
func (l login) isOpen() bool { return l == login{anonymous: true} }

func (l login) admitsUncertified() bool { return l.anonymous || l.passwords != "" }

// commonLogin returns one login for all listeners, if none of them then admits other clients than
// before. Logins by certificate mix with others, since only their listeners take them, and those take
// nothing else.
func commonLogin(all []*endpoint) (common login, exists bool) {
	common.acl = all[0].login.acl
	var uncertified []login
	for _, l := range all {
		switch {
		case l.login.acl != common.acl:
			return login{}, false
		case l.login.certified:
			common.certified = true
		default:
			uncertified = append(uncertified, l.login)
		}
	}

	for _, l := range uncertified {
		if l != uncertified[0] {
			return login{}, false
		}
		common.passwords = l.passwords
		common.anonymous = l.anonymous
	}
	return common, true
}

// addLogins writes who may use the listeners, and with which rights.
func (t *translation) addLogins(all []*endpoint) {
	// This applies to clients that no source knows, such as users that are added later.
	others := "allow"
	var noted []string
	for _, l := range all {
		if acl := l.login.acl; acl != "" && !slices.Contains(noted, acl) {
			others = "deny"
			noted = append(noted, acl)
			t.noteACL(acl)
		}
	}
	t.addFile(config.PermissionsFile, t.encode(table{"default": others}))

	if common, exists := commonLogin(all); exists {
		t.addCommonLogin(common)
	} else {
		t.addSeparateLogins(all)
	}
}

func (t *translation) addCommonLogin(l login) {
	t.settings["allow-anonymous-login"] = l.anonymous && l.passwords+l.acl == ""
	t.refuseUnlistedNames(l)
	t.noteLogin(option{}, l)

	if l.passwords != "" || l.acl != "" && (l.anonymous || l.certified) {
		t.settings[config.SourcesKey] = []table{l.source()}
	}
}

// addSeparateLogins adds a source for each login, which serves only the listeners that have it. So
// no password and no rule counts on another listener than in Mosquitto.
func (t *translation) addSeparateLogins(all []*endpoint) {
	t.settings["allow-anonymous-login"] = false
	t.settings["unlisted-names"] = "refuse" // each listener's source takes all names that it admits

	var sources []table
	byLogin := map[login]table{}
	for _, l := range all {
		t.noteLogin(l.line, l.login)
		if !l.login.certified && !l.login.admitsUncertified() {
			continue
		}

		source := byLogin[l.login]
		if source == nil {
			source = l.login.limitedSource()
			if len(sources) > 0 {
				source["name"] = "mosquitto-" + l.Name
			}
			byLogin[l.login] = source
			sources = append(sources, source)
		}
		names, _ := source["listeners"].([]string)
		source["listeners"] = append(names, l.Name)
	}

	t.settings[config.SourcesKey] = sources
	t.bindClientIDs(all)
}

// source returns the table of a user source.
func (l login) source() table {
	source := table{
		"type":            "mosquitto",
		"version":         string(patternsOf(l.acl)),
		"password-file":   l.passwords,
		"acl-file":        l.acl,
		"allow-anonymous": l.anonymous,
	}

	switch {
	case l.acl != "" && l.anonymous && l.passwords == "":
		source["unlisted-users"] = "all"
	case l.acl != "" && l.certified:
		source["unlisted-users"] = "certified"
	}
	return present(source)
}

// limitedSource is source for a login that only some listeners have. The node's settings then cannot
// admit its clients, even if they need no file.
func (l login) limitedSource() table {
	source := l.source()
	switch {
	case l.isOpen():
		source["unlisted-users"] = "anonymous"
	case l.certified:
		source["unlisted-users"] = "certified"
	}
	return source
}

// bindClientIDs keeps the clients of one listener from taking over the sessions of another's, unless
// that could lock out a client. A client would be locked out if its user name changed, which happens
// with passwords, and with devices that move between listeners.
func (t *translation) bindClientIDs(all []*endpoint) {
	mayChangeName := func(l *endpoint) bool {
		staysAnonymous := l.login.isOpen() && l.IsLocal()
		return l.login.admitsUncertified() && !staysAnonymous
	}

	if slices.ContainsFunc(all, mayChangeName) {
		t.note(option{}, "as in Mosquitto, a client can take over the session of another listener's client by its ID; "+
			"set bind-client-ids = true if no client ever changes its user name")
		return
	}
	t.settings["bind-client-ids"] = true
	t.note(option{}, "bind-client-ids is set, so no client can take over the session of another user")
}

// noteLogin says what is easy to overlook about the login of a listener, or of all.
func (t *translation) noteLogin(line option, l login) {
	switch {
	case !l.certified && !l.admitsUncertified():
		t.note(line, "nobody can log in, as in Mosquitto 2; add password_file or allow_anonymous true")
	case l.acl == "":
		t.note(line, "no acl_file, so every client that is admitted may do everything, as in Mosquitto; "+
			"to limit that, add one, and import into a new directory")
	case l.anonymous && l.passwords == "":
		t.note(option{label: l.acl}, "without passwords, a client has the rights of any name that it sends")
	}
}

// refuseUnlistedNames sets unlisted-names, unless that would lock out a client that Mosquitto admits.
func (t *translation) refuseUnlistedNames(l login) {
	effect := "if you add logins by certificate or trust, their names need a user or an entry in permissions.toml"
	switch {
	case l.certified && l.acl == "":
		return // every certificate has all rights, and no file lists the names
	case l.acl != "" && (l.certified || l.anonymous && l.passwords == ""):
		effect = "the source takes every name while it has unlisted-users"
	}

	t.settings["unlisted-names"] = "refuse"
	t.note(option{}, `unlisted-names is set to "refuse", which locks out no client; `+effect)
}

// patternsOf returns the release of Mosquitto whose patterns an ACL file gets. That is the stricter one,
// unless the file was written for the other.
func patternsOf(acl string) mosquitto.Version {
	if acl != "" && mosquitto.Needs20(acl) {
		return mosquitto.Version20
	}
	return mosquitto.Version21
}

func (t *translation) noteACL(path string) {
	note := `patterns are as strict as in Mosquitto 2.1; for 2.0, set version = "2.0" in foxmq.toml`
	if patternsOf(path) == mosquitto.Version20 {
		note = "patterns work as in Mosquitto 2.0, since one has %u or %c within a level, which 2.1 does not fill in"
	}
	t.note(option{label: path}, note)

	for _, line := range mosquitto.FindIneffective(path, topic.Settings{}) {
		t.note(option{label: line.Place}, line.String())
	}
}
