package sources

import (
	"context"
	"reflect"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/users"
)

// shelf is a database with one user, alice.
type shelf struct {
	alice fields
	acl   []fields
}

func (s *shelf) user(_ context.Context, l *Login) (fields, error) {
	if l.User != "alice" {
		return nil, nil
	}
	return s.alice, nil
}

func (s *shelf) rights(context.Context, *Login) ([]fields, error) { return s.acl, nil }

func (s *shelf) Close() {}

func TestWhatDatabasesHave(t *testing.T) {
	store, err := users.Open(users.Config{})
	if err != nil {
		t.Fatal(err)
	}
	const hash = "{SHA256}K7gNU3sdo+OL0wNhqoVWhr3g6s1xYv72ol/pe/Unols=" // of secret
	for name, test := range map[string]struct {
		alice fields
		want  string
	}{
		"enough":                {fields{"password_hash": hash}, "in"},
		"everything":            {fields{"password_hash": hash, "salt": "", "is_superuser": "0", "allow": "1"}, "in"},
		"superuser":             {fields{"password_hash": hash, "is_superuser": "true"}, "in"},
		"superuser as a bit":    {fields{"password_hash": hash, "is_superuser": "\x01"}, "in"},
		"superuser as a number": {fields{"password_hash": hash, "is_superuser": "2"}, "in"},
		"superuser or not": {
			fields{"password_hash": hash, "is_superuser": "maybe"}, "is_superuser is neither 0 nor 1",
		},
		"not allowed":     {fields{"password_hash": hash, "allow": "0"}, "wrong"},
		"allowed is null": {fields{"password_hash": hash, "allow": ""}, "wrong"},
		"no hash":         {fields{"password_hash": ""}, "wrong"},
		"a bare digest": {
			fields{"password_hash": "2bb80d53"},
			`password hash of "alice": not a password hash of a known form; see password-hash-algorithm`,
		},
		"another's password":  {fields{"password_hash": "{SHA256}" + strings.Repeat("A", 43) + "="}, "wrong"},
		"a name in lowercase": {fields{"password_hash": hash, "username": "Alice"}, "in"},
	} {
		s := &stored{database: &shelf{alice: test.alice}, log: zap.NewNop()}
		l := alice("secret")
		l.Verify = store.Verify
		g, err := s.Ask(t.Context(), l)
		if got := outcome(err); got != test.want && (got != "no answer" || err.Error() != test.want) {
			t.Errorf("%s: %v, want %s", name, err, test.want)
		}
		if err == nil && (g.User != test.alice["username"] || g.Superuser != strings.HasPrefix(name, "superuser")) {
			t.Errorf("%s: %+v", name, g)
		}
	}
}

func TestRightsInDatabases(t *testing.T) {
	for _, test := range []struct {
		rights []fields
		want   []users.Rule
		err    string
	}{
		{nil, nil, ""},
		{
			[]fields{
				{"permission": "deny", "action": "publish", "topic": "b"},
				{"permission": "allow", "action": "all", "topic": "a/${username}", "qos": "0, 1", "retain": "0"},
			},
			[]users.Rule{
				{Publish: true, Filter: "b"},
				{
					Allow:      true,
					Publish:    true,
					Subscribe:  true,
					Filter:     "a/%u",
					QoS:        [3]bool{true, true, false},
					Unretained: true,
				},
			},
			"",
		},
		{
			[]fields{{"topic": "#", "access": "1"}, {"topic": "a/#", "access": "2"}, {"topic": "a/b", "access": "0"}},
			[]users.Rule{
				{Subscribe: true, Filter: "a/b"},
				{Publish: true, Filter: "a/b"},
				{Subscribe: true, Filter: "a/#"},
				{Allow: true, Publish: true, Filter: "a/#"},
				{Allow: true, Subscribe: true, Filter: "#"},
				{Publish: true, Filter: "#"},
			},
			"",
		},
		{[]fields{{"topic": "$share/g/a", "permission": "allow", "action": "sub"}}, nil, ""},
		{
			[]fields{{"topic": "a/${site}", "permission": "deny", "action": "pub"}},
			nil,
			`rule for "a/${site}": unknown placeholder ${site}`,
		},
		{[]fields{{"topic": "a/${site}", "access": "0"}}, nil, `rule for "a/${site}": unknown placeholder ${site}`},
		{
			[]fields{{"topic": "a", "access": "3", "permission": "deny"}},
			nil,
			`rule for "a": access cannot be combined with permission, action, qos or retain`,
		},
		{[]fields{{"topic": "a", "access": "4"}}, nil, `rule for "a": access is not a number from 0 to 3`},
		{[]fields{{"topic": "a", "permission": "allow"}}, nil, `rule for "a": it has no action`},
		{
			[]fields{{"topic": "a", "permission": "allow", "action": "all", "qos": "x"}},
			nil,
			`rule for "a": qos is not a list such as 0,1`,
		},
		{
			[]fields{{"topic": "a", "permission": "allow", "action": "all", "retain": "x"}},
			nil,
			`rule for "a": retain is neither 0 nor 1`,
		},
		{[]fields{{"topic": "a"}}, nil, `rule for "a": it has no action`},
	} {
		var g Grant
		err := g.addStored(test.rights, &subject{Login: alice("")})
		if err != nil && err.Error() != test.err ||
			err == nil && (test.err != "" || !reflect.DeepEqual(g.Rules, test.want)) {
			t.Errorf("%v gives %+v, %v", test.rights, g.Rules, err)
		}
	}
}

func TestConditionsOfARightInRedis(t *testing.T) {
	for value, want := range map[string]string{
		`{"action": "pub", "qos": "0,1", "retain": 1}`:   "allow p a at [true true false] retained",
		`{"action": "sub", "qos": null, "retain": null}`: "allow s a",
		`{"action": "all", "qos": []}`:                   "error",
		`{"action": "all", "permission": "deny"}`:        "error",
	} {
		var g Grant
		row, err := emqxRight(value)
		if row["topic"] = "a"; err == nil {
			err = g.addRow(row, &subject{Login: alice("")})
		}
		if got := shown(&g, err); got != want {
			t.Errorf("%s is %q, want %q", value, got, want)
		}
	}
}
