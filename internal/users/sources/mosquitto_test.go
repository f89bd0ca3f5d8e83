package sources

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/users"
)

// secretOfAlice is a line of mosquitto_passwd: her password is secret.
const secretOfAlice = "alice:$7$101$2Voip+mhjOYPj7xD$AIYsjRoQjuyB+p/v56RbKdpzVMh5+LjZDLVq7xMqoqZY+2QgtSjAUraIByTVc1tZCy7yimhUloV8Dxe0lz3xkw==\n"

func TestMosquitto(t *testing.T) {
	store, err := users.Open(users.Config{})
	if err != nil {
		t.Fatal(err)
	}
	table := fmt.Sprintf("[[source]]\ntype = 'mosquitto'\npassword-file = '%s'\nacl-file = '%s'\n",
		write(t, "passwords", secretOfAlice+"bob:$7$\n"),
		write(t, "acl", "topic read news\nuser alice\ntopic home/#\nuser carol\ntopic shed\n"))
	closed, open := mustLoad(t, table), mustLoad(t, table+"allow-anonymous = true\n")
	certified := mustLoad(t, table+"unlisted-users = 'certified'")
	all := mustLoad(t, strings.Replace(table, "password-file", "unlisted-users = 'all' #", 1))
	for _, test := range []struct {
		sources                    *Sources
		user, password, want, rule string
		certified                  bool
	}{
		{closed, "alice", "secret", "in", "home/#", false},
		{closed, "alice", "Secret", "wrong", "", false},
		{closed, "alice", "", "in", "home/#", true},
		{closed, "bob", "secret", "wrong", "", false},
		{closed, "carol", "secret", "unknown", "", false},
		{closed, "", "", "unknown", "", false},
		{closed, "carol", "", "unknown", "", true},
		{certified, "carol", "", "in", "shed", true},
		{certified, "carol", "", "unknown", "", false},
		{all, "carol", "any", "in", "shed", false},
		{certified, "alice", "any", "wrong", "", false},
		{all, "", "any", "unknown", "", false},
		{open, "", "", "in", "news", false},
		{open, "", "ignored", "in", "news", false},
		{open, "carol", "secret", "unknown", "", false},
	} {
		l := &Login{
			ClientID:  "c",
			User:      test.user,
			Password:  []byte(test.password),
			Certified: test.certified,
			Verify:    store.Verify,
		}
		g, err := test.sources.Authenticate(t.Context(), l, nobody)
		if outcome(err) != test.want {
			t.Errorf("%+v: %v", test, err)
		}
		if err == nil && (len(g.Rules) != 1 || g.Rules[0].Filter != test.rule) {
			t.Errorf("%+v: rules %+v", test, g.Rules)
		}
	}
}

func TestMistakesInMosquittosFiles(t *testing.T) {
	passwords, acl := write(t, "passwords", ""), write(t, "acl", "topic a\ntopics b\n")
	for text, want := range map[string]string{
		"":                       ":1: source: password-file: want the path",
		"unlisted-users = 'yes'": `want "certified", "all" or "anonymous"`,
		"unlisted-users = 'all'": "needs acl-file",
		"unlisted-users = 'all'\nacl-file = 'a'\npassword-file = 'p'":     "only one of the two",
		"password-file = '" + passwords + "'\nversion = '3'\n":            `:4: source: version: want "2.0" or "2.1"`,
		"password-file = '" + passwords + "'\nacl-file = '" + acl + "'\n": acl + `:2: "topics" is none of`,
		"password-file = '" + passwords + ".none'\n":                      "passwords.none: no such file",
	} {
		_, err := load(t, "[[source]]\ntype = 'mosquitto'\n"+text)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives %v, want %s", text, err, want)
		}
	}
}
