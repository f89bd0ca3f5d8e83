package embed

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit/databases"
)

// TestUsersFromDatabases runs the examples of docs/users.md.
func TestUsersFromDatabases(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	examples := documented(t, usersGuide, "Use PostgreSQL, MySQL or Redis", "toml")
	t.Setenv("USERS_PASSWORD", "secret")
	for i, test := range []struct {
		start  func(t testing.TB) *databases.Server
		tables string // the password is secret
		may    string
	}{
		{databases.PostgreSQL, `
			CREATE TABLE mqtt_user (id serial, username text, password_hash text, salt text, is_superuser boolean);
			INSERT INTO mqtt_user
				VALUES (1, 'bob', 'f84fa2149dbb62ed4e0cf1f550d2949b33a6513d3a7707e08502511c79ccb0ee', 'salt', false);
			CREATE TABLE mqtt_acl (id serial, username text, permission text, action text, topic text,
				qos smallint, retain smallint);
			INSERT INTO mqtt_acl VALUES (1, 'bob', 'allow', 'subscribe', 'users/${username}/#')`, "users/bob/in"},
		{
			databases.MariaDB,
			`
			CREATE TABLE devices (name varchar(100), bcrypt varchar(100), plant integer);
			INSERT INTO devices VALUES ('bob', '$2b$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a', 7)`,
			"plants/7/in",
		},
	} {
		server := test.start(t)
		server.Run(test.tables)
		s := withSources(t, strings.NewReplacer("db.example.org", server.Addr, `"shop"`, `"mqtt"`).Replace(examples[i]))
		bob, code := login(t, s, "bob", "secret")
		if code != mqtt.Success {
			t.Fatalf("bob gets %v", code)
		}
		for filter, want := range map[string]mqtt.ReasonCode{test.may: mqtt.Success, "other": mqtt.NotAuthorized} {
			if got := subscribe(bob, filter); got != want {
				t.Errorf("bob subscribes to %s: %v, want %v", filter, got, want)
			}
		}
		for _, user := range []string{"bob", "carol"} {
			if _, code := login(t, s, user, "other"); code != mqtt.BadUserNameOrPassword {
				t.Errorf("%s with a wrong password gets %v", user, code)
			}
		}
		server.Stop()
		if _, code := login(t, s, "bob", "other"); code != mqtt.ServerUnavailable {
			t.Errorf("bob gets %v without the database", code)
		}
	}
}
