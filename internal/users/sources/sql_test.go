package sources

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit/databases"
)

// tables are those of EMQX and Comqtt, and people of an operator. All passwords are secret.
const tables = `
CREATE TABLE mqtt_user (id serial PRIMARY KEY, username varchar(100), password_hash varchar(100), salt varchar(40),
	is_superuser boolean);
INSERT INTO mqtt_user (username, password_hash, salt, is_superuser) VALUES
	('alice', 'f84fa2149dbb62ed4e0cf1f550d2949b33a6513d3a7707e08502511c79ccb0ee', 'salt', false),
	('root', 'f84fa2149dbb62ed4e0cf1f550d2949b33a6513d3a7707e08502511c79ccb0ee', 'salt', true);
CREATE TABLE mqtt_acl (id serial PRIMARY KEY, username varchar(100), permission varchar(5), action varchar(9),
	topic varchar(100), qos smallint, retain smallint);
INSERT INTO mqtt_acl (username, permission, action, topic) VALUES
	('alice', 'deny', 'all', 'a/b'), ('alice', 'allow', 'all', 'a/#');
CREATE TABLE auth (id serial PRIMARY KEY, username varchar(100), password varchar(100), allow smallint);
INSERT INTO auth (username, password, allow) VALUES ('alice', 'secret', 1), ('bob', 'secret', 0);
CREATE TABLE acl (id serial PRIMARY KEY, username varchar(100), topic varchar(100), access smallint);
INSERT INTO acl (username, topic, access) VALUES ('alice', 'a', 3);
CREATE TABLE people (number integer, hash varchar(100));
INSERT INTO people VALUES (7, '$2b$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a');
`

func TestPostgreSQL(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	testSQL(t, databases.PostgreSQL(t), &sqlTest{
		kind: "postgresql", capitals: "unknown", sleep: "pg_sleep(9)::text",
		hangUp: "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'foxmq'",
	})
}

func TestMariaDB(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	testSQL(t, databases.MariaDB(t), &sqlTest{
		kind: "mariadb", capitals: "in", sleep: "sleep(9)", hangUp: "KILL USER foxmq",
	})
}

// sqlTest is what databases differ in.
type sqlTest struct {
	kind     string
	capitals string // what becomes of ROOT, who is root in the table
	sleep    string // an expression that takes long
	hangUp   string // closes the connections of sources
}

func testSQL(t *testing.T, server *databases.Server, d *sqlTest) {
	server.Run(tables)
	t.Setenv("PASSWORD_OF_A_TEST", "secret")
	store, err := users.Open(users.Config{})
	if err != nil {
		t.Fatal(err)
	}
	open := func(t *testing.T, keys string) *Sources {
		t.Helper()
		text := fmt.Sprintf("[[source]]\ntype = '%s'\ncache = '0'\n%s\n", d.kind, keys)
		for _, other := range []string{
			"server = '" + server.Addr + "'",
			"database = 'mqtt'",
			"username = 'foxmq'",
			"password = { variable = 'PASSWORD_OF_A_TEST' }",
		} {
			if key, _, _ := strings.Cut(other, " "); !strings.Contains(text, "\n"+key+" ") {
				text += other + "\n"
			}
		}
		s := mustLoad(t, text)
		if m := s.all()[0]; !strings.Contains(keys, "timeout") {
			m.timeout = time.Minute // the machine may be busy
		} else if err := m.source.(*stored).database.(*sqlDatabase).db().PingContext(t.Context()); err != nil {
			// The query is to time out, not the dial.
			t.Fatal(err)
		}
		return s
	}
	login := func(s *Sources, user string) (*Grant, error) {
		return s.Authenticate(t.Context(),
			&Login{ClientID: "c", User: user, Password: []byte("secret"), Verify: store.Verify}, nobody)
	}
	const (
		emqx   = "preset = 'emqx'\npassword-hash-algorithm = { name = 'sha256', salt-position = 'suffix' }"
		comqtt = "preset = 'comqtt'\npassword-hash-algorithm = { name = 'plain' }"
		people = "user-query = 'SELECT hash AS Password_Hash FROM people WHERE number = ${username}'"
	)
	for _, test := range []struct {
		keys, user, want string
		rules            []users.Rule
	}{
		{
			emqx,
			"alice",
			"in",
			[]users.Rule{
				{Publish: true, Subscribe: true, Filter: "a/b"},
				{Allow: true, Publish: true, Subscribe: true, Filter: "a/#"},
			},
		},
		{emqx, "root", "in", users.SuperuserRules()},
		{emqx, "ROOT", d.capitals, users.SuperuserRules()},
		{emqx, "bob", "unknown", nil},
		{emqx, "' OR '1' = '1", "unknown", nil},
		{emqx, `\' OR 1 = 1 -- `, "unknown", nil},
		{emqx, "🦊\x00", "unknown", nil},
		{
			comqtt,
			"alice",
			"in",
			[]users.Rule{{Allow: true, Subscribe: true, Filter: "a"}, {Allow: true, Publish: true, Filter: "a"}},
		},
		{comqtt, "bob", "wrong", nil},
		{people, "7", "in", []users.Rule{}},
		{people, "a number", "unknown", nil},
	} {
		g, err := login(open(t, test.keys), test.user)
		if outcome(err) != test.want ||
			err == nil &&
				(!reflect.DeepEqual(g.Rules, test.rules) || g.Superuser != strings.EqualFold(test.user, "root")) {
			t.Errorf("%s: %q gets %+v, %v", test.keys, test.user, g, err)
		}
		if err == nil && g.User != "" && g.User != strings.ToLower(test.user) {
			t.Errorf("%s becomes %s", test.user, g.User)
		}
	}

	for _, test := range []struct{ keys, want string }{
		{"ca-file = '" + server.CAFile + "'\n" + emqx, ""},
		{"tls = true\n" + emqx, "certificate signed by unknown authority; see ca-file"},
		{"username = 'nobody'\n" + emqx, "source: server: "},
		{"database = 'none'\n" + emqx, "source: server: "},
		{"user-query = 'SELECT hash FROM none WHERE hash <> ${username}'", ":4: source: user-query: "},
		{
			"user-query = 'SELECT hash FROM people WHERE hash <> ${username}'",
			":4: source: user-query: the result has a column hash; the allowed columns are password_hash,",
		},
		{
			"user-query = 'SELECT hash AS salt FROM people WHERE hash <> ${username}'",
			":4: source: user-query: the result has no column password_hash",
		},
		{
			"timeout = '100ms'\nuser-query = 'SELECT " + d.sleep +
				" AS password_hash FROM people WHERE ${username} = ${username}'",
			"no answer within 100ms",
		},
	} {
		s := open(t, test.keys)
		_, err := login(s, "alice")
		got := s.Status()[0].Problem
		if (err == nil) != (test.want == "") || !strings.Contains(got, test.want) || strings.Contains(got, "secret") {
			t.Errorf("%s: %v\nwant %s", test.keys, err, test.want)
		}
	}

	s := open(t, emqx)
	for _, step := range []struct {
		what string
		do   func()
		want string
	}{
		{"at first", func() {}, "in"},
		{"when the server has closed the connection", func() { server.Run(d.hangUp) }, "in"},
		{"without the server", server.Stop, "no answer"},
		{"when the server is back", server.Start, "in"},
	} {
		step.do()
		if _, err := login(s, "alice"); outcome(err) != step.want {
			t.Errorf("%s: %v", step.what, err)
		}
	}
}
