package history_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// askSpare runs foxmq health --spare, and checks its exit code and what it prints.
func askSpare(t *testing.T, n *cluster.Node, yes bool, want string, flags ...string) {
	t.Helper()
	args := []string{"health", "--spare", "--admin-addr", n.Admin, "--admin-token", n.Token()}
	out, err := run(t, append(args, flags...)...)
	if (err == nil) != yes || !strings.Contains(out, want) {
		t.Fatalf("got %q (%v), want %q", out, err, want)
	}
}

// blockHistory restarts a member without its history, and with a file where that belongs. The member
// then goes on fetching until the returned function is called.
func blockHistory(t *testing.T, c *cluster.Cluster, member int) (unblock func()) {
	dir := filepath.Join(c.DataDir(member), store.HistoryDir)

	// A backup makes a checkpoint. Without one, the member would get its history back from its own log.
	n := c.Nodes[member]
	_, err := run(t, "backup", filepath.Join(t.TempDir(), "b"), "--admin-addr", n.Admin, "--admin-token", n.Token())
	must(t, err)

	c.Stop(member)
	must(t, os.RemoveAll(dir))
	must(t, os.WriteFile(dir, nil, 0o600))
	c.Restart(member)
	c.WaitReady(member)
	return func() { must(t, os.Remove(dir)) }
}

func TestAMemberIsNoSpareUntilOthersHaveFetchedItsBacklogs(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 4}, "--keep-stream", "7d", "--limits", "session_waiting=100")
	k := parkTruck(t, c.Nodes[0], "truck", "jobs")
	useHistory(t, c.Nodes[0], true, "retention")
	sendNumbers(t, c.Nodes[0], "jobs", 1, 300, 1000)
	askSpare(t, c.Nodes[0], true, "yes: the cluster can do without node 0", "--wait", "1m")

	unblock2 := blockHistory(t, c, 2)
	unblock3 := blockHistory(t, c, 3)
	askSpare(t, c.Nodes[0], false, "that sessions wait for, which members 2, 3 must still fetch")
	askSpare(t, c.Nodes[3], true, "yes", "--wait", "1m")

	if out, err := c.Members([]int{0}); err != nil || !strings.Contains(out, "node 3 still fetches") {
		t.Errorf("foxmq members: %v\n%s", err, out)
	}
	c.Nodes[3].Await("foxmq status to name the backlog", func() bool {
		out, _ := run(t, "status", c.Nodes[3].Admin)
		return strings.Contains(out, "that sessions or bridges wait for")
	})
	out, err := c.Members([]int{1}, "remove", "0", "--dry-run")
	if err != nil || !strings.Contains(out, "cannot do without member 0 yet") {
		t.Errorf("foxmq members remove: %v\n%s", err, out)
	}

	unblock2()
	unblock3()
	for member := range 2 {
		askSpare(t, c.Nodes[member], true, "yes", "--wait", "1m")
		c.Kill(member)
		if member == 0 {
			askSpare(t, c.Nodes[1], false, "the quorum needs 3 members, and 2 others are ready")
		}
		c.Wipe(member)
		c.Restart(member)
	}

	c.WaitReady(1)
	must(t, k.readAt(t, c.Nodes[1], 300))
	if k.gaps(t) > 0 {
		t.Errorf("the truck got only %v", k.got)
	}
}

func TestSpareAnswersForSmallClustersAndFollowers(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 2, Followers: 1})
	askSpare(t, c.Nodes[0], true, "for the data alone", "--wait", "1m")
	askSpare(t, c.Nodes[2], true, "a follower has no vote")
	askSpare(t, c.Nodes[0], false, "give one of them", "--live")

	for node, want := range map[int]string{0: "not the number of a member", 2: "NOT_A_MEMBER"} {
		n := c.Nodes[node]
		_, answer := n.Request(n.Token(), "GET", "/v1/spare?without=7", nil)
		if !strings.Contains(string(answer), want) {
			t.Errorf("node %d answers %s, want %q", node, answer, want)
		}
	}

	c.Stop(1)
	askSpare(t, c.Nodes[0], false, "member 1 does not answer")
}
