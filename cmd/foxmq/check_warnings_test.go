package main

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
)

func TestCheckWarnsOfUsersThatPermissionsDoNotLimit(t *testing.T) {
	const source = "[[source]]\ntype = 'mosquitto'\npassword-file = 'empty'\n"
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		settings, permissions string
		warns                 bool
	}{
		{source, "default = 'deny'", true},
		{source, "permissions.'*'.topic = [{ filter = 'a', allowed = [] }]", true},
		{source, "default = 'allow'", false},
		{source + "acl-file = 'empty'", "default = 'deny'", false},
	} {
		writeTree(t, map[string]string{
			"empty": "", "etc/foxmq.toml": c.settings, "etc/permissions.toml": c.permissions,
		})
		if _, said := typed(t, "check etc"); strings.Contains(said, "may do everything") != c.warns {
			t.Errorf("%s\n%s\ngives %s", c.settings, c.permissions, said)
		}
	}
}

func TestCheckWarnsOfDenialsThatLeaveDollarTopicsOpen(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, warns := range map[string]bool{
		`permissions.'*'.topic = [{ filter = "#" }]`:                                               true,
		`permissions.'*'.topic = [{ filter = "a", allowed = ["publish"] }, { filter = "+/#" }]`:    true,
		`permissions.'*'.topic = [{ filter = "#", allowed = ["subscribe"] }]`:                      true,
		`permissions.'*'.topic = [{ filter = "#", allowed = ["subscribe", "publish"] }]`:           false,
		`permissions.'*'.topic = [{ filter = "a/#" }]`:                                             false,
		`permissions.'*'.topic = [{ filter = "#", denied = ["publish", "subscribe"], qos = [2] }]`: false,
		`permissions.'*'.topic = [{ filter = "#", denied = ["publish"], retain = true }]`:          false,
		`permissions.'*'.topic = [{ filter = "#", denied = ["subscribe"], exact = true }]`:         false,
		"default = 'deny'\n" + `permissions.'*'.topic = [{ filter = "#", allowed = ["publish"] }]`: false,
	} {
		writeTree(t, map[string]string{"etc/permissions.toml": text})
		_, said := typed(t, "check etc")
		if strings.Contains(said, "permissions.toml:1: denying #") != warns ||
			strings.Contains(said, `default = "deny"`) != warns {
			t.Errorf("%s\ngives %s", text, said)
		}
	}
}

func TestCheckWarnsOfAnEmptyDefault(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, warns := range map[string]bool{
		"\ndefault = ''": true, "\ndefault = 'allow'": false, "\ndefault = 'deny'": false, "[permissions.'*']": false,
	} {
		writeTree(t, map[string]string{"etc/permissions.toml": text})
		code, said := typed(t, "check etc")
		if code != exit.OK || strings.Contains(said, "permissions.toml:2: default is empty") != warns {
			t.Errorf("%s\ngives exit %d: %s", text, code, said)
		}
	}
}

func TestCheckWarnsOfUnlistedNamesThatMayDoEverything(t *testing.T) {
	const (
		certified = "mqtts = true\ntls-username-from-cert = true\ntls-client-ca-file = 'ca.crt'\n"
		source    = "[[source]]\ntype = 'mosquitto'\npassword-file = 'empty'\nacl-file = 'empty'\n"
		trust     = "[[access]]\naction = 'trust'\nnetworks = ['10.0.0.0/8']\n"
		entry     = "[permissions.door]\n"
	)
	for _, c := range []struct {
		settings, users, permissions string
		warns                        bool
	}{
		{},
		{settings: certified, warns: true},
		{settings: certified, permissions: entry, warns: true},
		{settings: certified, permissions: "default = 'allow'", warns: true},
		{settings: certified, permissions: "default = 'deny'"},
		{settings: certified, permissions: "[permissions.'*']"},
		{settings: certified + "unlisted-names = 'refuse'"},
		{settings: certified + source, warns: true},
		{settings: certified + source + "unlisted-users = 'certified'"},
		{users: trust, warns: true},
		{users: trust, settings: "unlisted-names = 'refuse'"},
		{users: trust + "users = ['']"},
		{users: trust + "users = ['door']", warns: true},
		{users: trust + "users = ['door']", permissions: entry},
		{users: trust + "users = ['door*']", permissions: entry, warns: true},
	} {
		t.Chdir(t.TempDir())
		tree := map[string]string{"etc/foxmq.toml": c.settings, "etc/users.toml": c.users + "\n[users]", "empty": ""}
		if c.permissions != "" {
			tree["etc/permissions.toml"] = c.permissions
		}
		writeTree(t, tree)

		if _, said := typed(t, "check etc"); strings.Contains(said, `set unlisted-names = "refuse"`) != c.warns {
			t.Errorf("%+v\ngives %s", c, said)
		}
	}
}

func TestCheckPrintsNoRawFields(t *testing.T) {
	t.Chdir(t.TempDir())
	writeTree(t, map[string]string{"etc/permissions.toml": "[permissions.'ann lee']\n[permissions.bob]"})
	expectTyped(t, "check etc", exit.OK, `users "ann lee", "bob")`)
	expectTyped(t, "check etc", exit.OK, "--allow-anonymous-login\nfoxmq: hint: foxmq user add -O ")
}

func TestCheckWarnsOfAClusterWithoutUsersUntilItHasData(t *testing.T) {
	t.Chdir(t.TempDir())
	expectTyped(t, "address-book from-list -O etc 127.0.0.1:19793", exit.OK, "")
	expectTyped(t, "check etc", exit.OK, "warning: only users of the whole cluster can connect")

	// The data may have users.
	writeTree(t, map[string]string{"etc/data/0/VERSION": "foxmq data 1\n"})
	if code, said := typed(t, "check etc"); code != exit.OK || strings.Contains(said, "can connect") {
		t.Errorf("exit %d: %s", code, said)
	}
}
