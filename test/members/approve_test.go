package members

import (
	"net/http"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// A list takes the words of q operators, and q of its own members. Until then the cluster goes on
// as it is.
func TestMemberChangeWaitsForBothQuorums(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 4, Spares: 3})
	all := c.Present()
	join, addrs := c.Spares(3)
	add := append([]string{"add"}, addrs...)
	expectSays(t, c, all, "list 2: n = 7 members, f = 2 may fail, q = 5 are needed", append(add, "--dry-run")...)
	expectSays(t, c, all, "member 9 is not in list 1", "remove", "9")
	expectSays(t, c, all, "at least one member must stay", "replace", "0", "1", "2", "3")
	expectSays(t, c, all, "is also the address of", "add", addrs[0], addrs[0])

	book := c.Propose(all, add...)
	expectSays(t, c, all,
		"approved by members 0, 1, 2, 3 (3 needed); new and not started or catching up: members 4, 5, 6")
	retain(t, c.Nodes[0], "goes on")
	_, metrics, _ := c.Nodes[0].Get("/metrics")
	for _, line := range []string{"foxmq_members_list 1", "foxmq_members_approvals 4", "foxmq_members_catching_up 3"} {
		if !strings.Contains(string(metrics), "\n"+line+"\n") {
			t.Errorf("there is no metric %q", line)
		}
	}
	expectSays(t, c, all[2:], "withdrawn", "withdraw")
	rival := c.Propose(all[3:], "remove", "0")
	c.Join(book, join[:2]...)
	kit.Await(t, "the newcomers", func() bool {
		out, _ := c.Members(all)
		return strings.Contains(out, "approved by members 0, 1 (3 needed); new and ready: members 4, 5;")
	})
	c.WaitReason(4, "newcomer")
	learner := c.Nodes[4]
	for path, text := range map[string]string{
		"/v1/nodes": "this node is not a member", "/v1/graph": "creator", "/v1/members": "proposals",
	} {
		learner.Await(path, func() bool {
			_, answer := learner.Request(learner.Token(), http.MethodGet, path, nil)
			return strings.Contains(string(answer), text)
		})
	}
	expectSays(t, c, all[2:3], "joins", "approve", book)
	expectList(t, c, 2, "goes on", c.Present()...)
	expectSays(t, c, all, "list 2 cannot follow list 2", "approve", rival)
}

func TestLevelTooLow(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 2, "--hold-level")
	expectSays(t, c, c.Present(), "members can change from machine level 6 on", "remove", "1")
	n := c.Nodes[0]
	code, answer := n.Request(n.Token(), http.MethodDelete, "/v1/members/approval", nil)
	if !strings.Contains(string(answer), "LEVEL_TOO_LOW") {
		t.Errorf("%d %s", code, answer)
	}
}
