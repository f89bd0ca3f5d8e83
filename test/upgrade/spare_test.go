package upgrade

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestOlderMembersAreSpareByTheirReadiness(t *testing.T) {
	t.Parallel()
	release, today := cluster.Program{Path: cluster.Release(t, "0.6.0")}, cluster.Program{}
	c := cluster.New(t, cluster.Config{
		Nodes: 4, Programs: []cluster.Program{release, release, today, today}, Flags: []string{"--keep-stream", "1h"},
	})

	ask := func(yes bool, want string, flags ...string) {
		t.Helper()
		for _, n := range []*cluster.Node{c.Nodes[0], c.Nodes[3]} {
			args := append([]string{"health", "--spare", "--admin-addr", n.Admin, "--admin-token", n.Token()}, flags...)
			out, err := exec.Command(cluster.Binary(t), args...).CombinedOutput()
			if (err == nil) != yes || !strings.Contains(string(out), want) {
				t.Errorf("%s: got %q (%v), want %q", n.Admin, out, err, want)
			}
		}
	}

	ask(true, "member 1 is judged by its readiness", "--wait", "1m")
	c.Stop(1)
	ask(false, "the quorum needs 3 members")
}
