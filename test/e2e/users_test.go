package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestUsersOfTheWholeCluster adds a user while one node is down, and removes another: both hold on
// all nodes, through the end of all processes and the loss of a disk.
func TestUsersOfTheWholeCluster(t *testing.T) {
	c := cluster.New(t, cluster.Config{Nodes: 4, Files: cluster.OneUser})
	user := func(node int, args ...string) string {
		t.Helper()
		args = append([]string{"user"}, append(args, "--cluster", "--admin-addr", c.Nodes[node].Admin)...)
		out, err := exec.Command(cluster.Binary(t), args...).CombinedOutput()
		if err != nil {
			t.Fatalf("foxmq %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	everywhere := func(name, password string, want mqtt.ReasonCode) (all []*kit.Peer) {
		t.Helper()
		for i, node := range c.Nodes {
			kit.Await(t, fmt.Sprintf("%s to be answered %v at node %d", name, want, i), func() bool { // a node may lag
				p, answer, err := kit.Enter(node.MQTT, &mqtt.Connect{
					CleanStart: true, HasUsername: true, Username: name, HasPassword: true, Password: []byte(password),
				})
				if err != nil || answer.Code != want {
					return false
				}
				all = append(all, p)
				return true
			})
		}
		return all
	}

	kit.Await(t, "the cluster to be at the level that has users", func() bool {
		s, err := c.Status(0)
		return err == nil && s.Node.Level.Level >= level.Queues
	})
	if out := user(0, "add", "mallory", "secret"); !strings.Contains(out, "foxmq user permit --cluster mallory") {
		t.Errorf("who may do nothing is added with\n%s", out)
	}
	c.Kill(3)
	listed := addDocumentedUser(t, c.Nodes[0].Admin)
	c.Restart(3)
	c.WaitReady(3)
	everywhere("alice", "secret", mqtt.Success)
	everywhere("alice", "other", mqtt.BadUserNameOrPassword)

	open := everywhere("mallory", "secret", mqtt.Success)
	user(2, "remove", "mallory")
	for i, p := range open {
		if packet, err := p.Next(); !isDisconnect(packet, mqtt.NotAuthorized) {
			t.Errorf("at node %d who is removed gets %+v, %v", i, packet, err)
		}
	}

	c.Kill(0, 1, 2, 3)
	startEmpty(c, 1)
	for _, i := range []int{0, 2, 3} {
		c.Restart(i)
	}
	for i := range c.Nodes {
		c.WaitReady(i)
	}
	everywhere("alice", "secret", mqtt.Success)
	everywhere("mallory", "secret", mqtt.BadUserNameOrPassword)
	for i := range c.Nodes {
		if list := user(i, "list"); list != listed {
			t.Errorf("node %d lists\n%s, want\n%s", i, list, listed)
		}
	}
}

// addDocumentedUser runs the commands of the example in docs/users.md, which add alice. It returns
// the list in which they end.
func addDocumentedUser(t *testing.T, admin string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/users.md")
	if err != nil {
		t.Fatal(err)
	}
	example := regexp.MustCompile(
		"(?s)## Add users to the whole cluster\n.*?```sh[^\n]*\n(.*?)```\n\n```output\n(.*?)```",
	).FindSubmatch(page)
	if example == nil {
		t.Fatal("docs/users.md has no example that adds a user to the cluster")
	}
	commands, list := string(example[1]), string(example[2])
	for command := range strings.Lines(commands) {
		cmd := exec.Command("sh", "-c", `foxmq() { "$FOXMQ" "$@"; }; `+command)
		cmd.Env = append(os.Environ(), "FOXMQ="+cluster.Binary(t), "FOXMQ_ADMIN_ADDR="+admin)
		cmd.Stdin = strings.NewReader("secret\n")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s%v\n%s", command, err, out)
		}
	}
	return list
}
