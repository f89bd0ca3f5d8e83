package main

import (
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/test/kit"
)

func TestRestoreNeedsTheRulesOfRemovedUsersOnlyWhereANameLogsIn(t *testing.T) {
	const source = "[[source]]\nname = 'all'\ntype = 'mosquitto'\nunlisted-users = 'all'\nacl-file = 'acl'"
	for name, c := range map[string]struct {
		users, settings      string
		certificates, refuse bool
	}{
		"passwords":    {},
		"anonymous":    {users: "auth.allow-anonymous-login = true"},
		"trust":        {users: "access = [{action = 'trust', networks = ['127.0.0.1']}]", refuse: true},
		"broken file":  {users: "access = [", refuse: true},
		"certificates": {certificates: true, refuse: true},
		"source":       {settings: source, refuse: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			writeTree(t, map[string]string{"users.toml": c.users, "foxmq.toml": c.settings, "acl": "topic a"})
			o := &foxmq.Options{Dir: ".", SourcesFile: "foxmq.toml", TLSUsernameFromCert: c.certificates}

			if err := checkRemovedUsers(o, "data", &backup.File{Level: level.Ceilings}); (err != nil) != c.refuse {
				t.Errorf("got %v, want a refusal: %v", err, c.refuse)
			}
			kit.Must(t, checkRemovedUsers(o, "data", &backup.File{Level: level.Ceilings - 1}))
		})
	}
}

func TestRestoreWorksBeforeTheConfigurationIsBack(t *testing.T) {
	t.Chdir(t.TempDir())
	b := &backup.File{Level: level.Ceilings}
	if err := checkRemovedUsers(&foxmq.Options{Dir: ".", TLSUsernameFromCert: true}, "data", b); err != nil {
		t.Errorf("without users.toml: %v", err)
	}

	const source = "[[source]]\ntype = 'mosquitto'\npassword-file = 'missing'"
	writeTree(t, map[string]string{"users.toml": "", "foxmq.toml": source})
	if err := checkRemovedUsers(&foxmq.Options{Dir: ".", SourcesFile: "foxmq.toml"}, "data", b); err != nil {
		t.Errorf("without a source's file: %v", err)
	}
}
