package members

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// administer sends a request, such as "GET /v1/users", that must succeed.
func administer(t *testing.T, n *cluster.Node, request string, body any) []byte {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	code, answer := n.Request(n.Token(), method, path, body)
	if code >= 300 {
		t.Fatalf("%s: %d %s", request, code, answer)
	}
	return answer
}

// startWithChanges starts four nodes, and changes one thing of each kind through member 3. Member 0
// then does what must not hide that.
func startWithChanges(t *testing.T) *cluster.Cluster {
	c := start(t, cluster.Config{Nodes: 4})
	for _, n := range c.Nodes {
		n.Await("the level that has authors", func() bool {
			s, err := n.Status()
			return err == nil && s.Node.Level.Level >= level.Authors
		})
	}

	const bridge = `bridge = [{ name = "leak", out = [{ filter = "t" }], webhook.url = "http://%s" }]`
	bridges := admin.BridgeConfig{TOML: fmt.Sprintf(bridge, remotes.Webhook(t).Addr)}
	administer(t, c.Nodes[3], "POST /v1/users", admin.User{Name: "root", Superuser: true})
	administer(t, c.Nodes[3], "POST /v1/bans", admin.BanRequest{Kind: "client", Value: "a\x1b[2J"})
	for _, n := range []*cluster.Node{c.Nodes[3], c.Nodes[0]} {
		administer(t, n, "PUT /v1/quotas", admin.QuotaChange{Anonymous: true, Quota: map[string]int64{"sessions": 0}})
		administer(t, n, "PUT /v1/queues/trap", admin.QueueSettings{Filter: "#"})
		administer(t, n, "PUT /v1/bridges/config", bridges)
		administer(t, n, "PATCH /v1/users/root", admin.User{Superuser: true})
	}
	administer(t, c.Nodes[0], "PUT /v1/bridges/leak/pause", nil)
	administer(t, c.Nodes[0], "POST /v1/users", admin.User{Name: "alice"})
	return c
}

const changedByMember3 = `member 3 last changed:
  user    "root"
  ban     "client a\x1b[2J"
  quota   (anonymous)
  queue   "trap"
  bridge  "leak"
`

func TestReplaceListsWhatTheMemberChanged(t *testing.T) {
	t.Parallel()
	c := startWithChanges(t)
	c.Kill(3)
	expectSays(t, c, []int{0, 1, 2}, changedByMember3, "replace", "3", "--wait", "1m", "-O", t.TempDir())

	for command, want := range map[string]string{
		"user list --cluster --authors": `(?m)^root +everything +3,0$`,
		"quota list --authors":          `(?m)^\(anonymous\) +sessions .* 3$`,
		"queue list --authors":          `(?m)^trap .* 3$`,
		"bridge list --authors":         `(?ms)^leak [^\n]* 3$.*leak: paused by node 0`,
		"members changed-by 0":          `(?s)answers about itself.*"alice".*"leak"`,
		"members changed-by 1":          `^no user, ban, quota, queue or bridge names member 1\n$`,
		"members changed-by 3 --json":   `"queues": {\s+"names": \[\s+"trap"`,
	} {
		args := append(strings.Fields(command), "--admin-addr", c.Nodes[0].Admin)
		out, err := exec.Command(cluster.Binary(t), args...).CombinedOutput()
		if err != nil || !regexp.MustCompile(want).Match(out) {
			t.Errorf("foxmq %s: %v\n%swant %s", command, err, out, want)
		}
	}
}

func TestRemoveListsChangesUpToTheRemoval(t *testing.T) {
	t.Parallel()
	c := startWithChanges(t)
	dir := t.TempDir()
	const provisional = changedByMember3 + "after the change, ask a member that stays: foxmq members changed-by 3"
	expectSays(t, c, []int{0}, provisional, "remove", "3", "--dry-run")
	expectSays(t, c, []int{0}, provisional, "remove", "3", "-O", dir)

	administer(t, c.Nodes[3], "POST /v1/users", admin.User{Name: "late"})
	final := strings.Replace(changedByMember3, "\n", "\n  user    \"late\"\n", 1)
	expectSays(t, c, c.Present(), final, "approve", filepath.Join(dir, "address-book.toml"), "--wait", "1m")
	c.AwaitRemoved(3)

	for query, want := range map[string]admin.ChangedNames{
		"limit=1":    {Names: []string{"late"}, More: 1},
		"after=late": {Names: []string{"root"}},
	} {
		var got admin.Changed
		kit.Must(t, json.Unmarshal(administer(t, c.Nodes[0], "GET /v1/members/3/changed?"+query, nil), &got))
		if !reflect.DeepEqual(got.Users, want) {
			t.Errorf("%s: got %+v, want %+v", query, got.Users, want)
		}
	}
}
