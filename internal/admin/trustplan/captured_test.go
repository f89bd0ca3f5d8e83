package trustplan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
)

func TestInventedSessionsWidenNoDraft(t *testing.T) {
	text := "administrators = ['base']\n[nodes]\n" +
		trustfile.NodeLine("base", key("base")) + "\n" + trustfile.NodeLine("spare", key("spare")) + `
[[scope]]
users = ["spare"]
nodes = ["%u"]
publish = []
[[scope]]
users = ["robot-*"]
nodes = ["spare"]
publish = ["state/%u"]
`
	c := fleet(t, 2)
	c.Rules = parse(t, text).Rules
	c.Sessions = nil
	invent := func(user string) {
		c.Users[user] = nil
		c.Sessions = append(c.Sessions, Session{ClientID: user, User: user, Node: key("spare"), Connected: true})
	}
	invent("robot-x")
	invent("spare")

	renewed, err := c.Renew([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range []Drafted{draft(t, c), renewed} {
		for _, user := range []string{"robot-x", "spare"} {
			grant := parse(t, d.File).Rules.For(user)
			keeps := user == "spare" || grant.Publish("state/"+user) == trust.Allowed
			if !keeps || grant.Publish("orders") == trust.Allowed {
				t.Errorf("%s has other topics under\n%s", user, d.File)
			}
		}
	}

	// No pattern shortens these names.
	for i := range 1000 {
		invent(fmt.Sprintf("robot-%d-%s", i, strings.Repeat("x", 40)))
	}
	_, err = c.Draft(nil)
	wantParts(t, err, "draft FILE")
}

// A user of Mosquitto's password file is known without a session, and one of a database is not.
func TestOfflineUsersOfOtherSourcesKeepTheirTopics(t *testing.T) {
	text := "administrators = ['base']\n[nodes]\n" +
		trustfile.NodeLine("base", key("base")) + "\n" + trustfile.NodeLine("spare", key("spare")) + `
[[scope]]
users = ["robot-*"]
nodes = ["spare"]
publish = ["state/%u"]
[[scope]]
users = ["unknown"]
nodes = ["spare"]
publish = ["state/%u"]
`
	c := fleet(t, 2)
	c.Rules = parse(t, text).Rules
	c.Sessions = nil
	c.Others = nil
	c.Users["robot-x"] = nil

	renewed, err := c.Renew([]byte(text))
	if err != nil {
		t.Fatal(err)
	}

	for _, check := range []struct{ user, file string }{
		{"robot-x", draft(t, c).File}, {"robot-x", renewed.File}, {"unknown", renewed.File},
	} {
		grant := parse(t, check.file).Rules.For(check.user)
		if grant.Publish("state/"+check.user) != trust.Allowed || grant.Publish("orders") == trust.Allowed {
			t.Errorf("%s has other topics under\n%s", check.user, check.file)
		}
	}
}
