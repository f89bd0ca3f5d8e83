package migrate

import (
	"cmp"
	"fmt"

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

// isOpen reports whether everybody may do everything, so that any other logins allow less.
func (l login) isOpen() bool { return l == login{anonymous: true} }

func (l login) admitsUncertified() bool { return l.anonymous || l.passwords != "" }

// join adds one more listener's logins, and reports whether no listener then admits other clients
// than before. Logins by certificate mix with others, since only their listener takes them, and it
// takes nothing else.
func (l login) join(next login) (joined login, fits bool) {
	switch {
	case l.acl != next.acl:
		return l, false
	case next.certified:
		l.certified = true
		return l, true
	}

	next.certified = l.certified
	onlyCertified := l.certified && !l.admitsUncertified()
	return next, next == l || onlyCertified
}

func (t *translation) addLogin(l login) {
	source := table{
		"type":            "mosquitto",
		"version":         "2.1",
		"password-file":   l.passwords,
		"acl-file":        l.acl,
		"allow-anonymous": l.anonymous,
	}
	others := "allow" // what a client may do that the source does not know
	if l.acl != "" {
		others = "deny"
		t.noteACL(l.acl)
	} else if l.certified || l.admitsUncertified() {
		t.note(option{}, "no acl_file, so every client that is admitted may do everything, as in Mosquitto; "+
			"to limit that, add one, and import into a new directory")
	}
	t.addFile(config.PermissionsFile, t.encode(table{"default": others}))
	t.settings["allow-anonymous-login"] = l.anonymous && l.passwords+l.acl == ""
	t.refuseUnlistedNames(l)

	switch {
	case l.acl != "" && l.anonymous && l.passwords == "":
		source["unlisted-users"] = "all"
		t.note(option{label: l.acl}, "without passwords, a client has the rights of any name that it sends")
	case l.acl != "" && l.certified:
		source["unlisted-users"] = "certified"
	case !l.certified && !l.admitsUncertified():
		t.note(option{}, "nobody can log in, as in Mosquitto 2; add password_file or allow_anonymous true")
		return
	case l.passwords == "":
		return
	}
	t.settings[config.SourcesKey] = []table{present(source)}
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

func (t *translation) noteACL(path string) {
	t.note(option{label: path},
		`patterns are as strict as in Mosquitto 2.1; for 2.0, set version = "2.0" in foxmq.toml`)
	for _, line := range mosquitto.FindIneffective(path, topic.Settings{}) {
		t.note(option{label: line.Place}, line.String())
	}
}
