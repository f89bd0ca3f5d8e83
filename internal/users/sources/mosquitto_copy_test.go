package sources

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/replicated"
)

const clusterBelow = "[[source]]\ntype = 'cluster'\n"

func withACL(t *testing.T, acl, more string) *Sources {
	const format = "[[source]]\ntype = 'mosquitto'\nname = 'm'\npassword-file = '%s'\nacl-file = '%s'\n%s"
	return mustLoad(t, fmt.Sprintf(format, write(t, "passwords", secretOfAlice), write(t, "acl", acl), more))
}

func TestACopiedACLDecidesAsTheFileDoes(t *testing.T) {
	const acl = "user alice\ntopic a/#\ntopic deny a/x\ntopic read $SYS/#\npattern write u/%u/#\npattern deny u/+/%c\n"
	topics := strings.Fields("a a/x $SYS/x u/alice u/alice/c u/b/c u/b/c/d c/c c/d c/c/d other")

	for i, s := range []*Sources{
		withACL(t, acl, "unlisted-users = 'certified'"),
		withACL(t, acl+"pattern c/%c", "unlisted-users = 'certified'\nversion = '2.1'"),
		withACL(t, "topic #", "unlisted-users = 'certified'"),
		withACL(t, "topic #", "unlisted-users = 'certified'\ndefault = 'allow'\n"+clusterBelow+"default = 'allow'"),
	} {
		for _, who := range [][2]string{{"alice", "c"}, {"alice", "c/d"}, {"b/c", "d"}, {"+", "c"}} {
			user, client := who[0], who[1]
			var u replicated.User
			if known, err := s.CopyACL(user, &u); !known || err != nil || len(u.Rules) == 0 {
				t.Fatalf("files %d, %s: got %+v, %v", i, user, u, err)
			}

			got, _ := users.NewRules(u.Rules, s.ClusterOpen())
			want := s.MosquittoRules("m", user, client)
			for _, name := range topics {
				if got.MayPublish(user, client, name, 1, false) != want.MayPublish(user, client, name, 1, false) ||
					got.MayReceive(user, client, name) != want.MayReceive(user, client, name) {
					t.Errorf("files %d, %q: the rights to %s differ", i, who, name)
				}
			}
		}
	}
}

func TestAnACLIsNotCopiedIfRightsWouldChange(t *testing.T) {
	const guests = "[[source]]\ntype = 'mosquitto'\nname = 'guests'\nlisteners = ['ws']\n" +
		"allow-anonymous = true\nunlisted-users = 'anonymous'"
	for _, c := range []struct{ user, acl, more, want string }{
		{"alice", "pattern c/%c", "", "client IDs"},
		{"alice", "pattern c/%c", clusterBelow, "true <nil>"},
		{"alice", "pattern a", "default = 'allow'", "differ in their default"},
		{"alice", "pattern a", clusterBelow + "default = 'allow'", "differ in their default"},
		{"alice", "pattern a", "listeners = ['mqtts']", "serves only some listeners"},
		{"alice", "pattern a", guests, "serves only some listeners"},
		{"bob", "pattern a", "", "false <nil>"},
	} {
		got := fmt.Sprint(withACL(t, c.acl, c.more).CopyACL(c.user, &replicated.User{}))
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
