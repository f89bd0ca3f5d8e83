package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestBackup does what docs/backup.md says, with the commands that stand there: a backup is taken
// under load, and everything that was acknowledged before is there when all nodes are restored, and
// when other nodes go on from it.
func TestBackup(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 4)
	sleeper := &roamer{t: t, nodes: c.Nodes, rng: rand.New(rand.NewPCG(1, 1)), name: "sleeper"}
	sleeper.hop()
	sleeper.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "queue", QoS: 1}}})
	sleeper.next()
	sleeper.conn.Close()
	err := kit.Dial(t, c.Nodes[1].MQTT, client.Options{}).Publish(kit.Context(t), "retained", []byte("kept"), 1, true)
	if err != nil {
		t.Fatal(err)
	}
	pulse(t, c, true)
	acknowledged, stop := publishNumbers(t, c.Nodes[2].MQTT, "queue")
	kit.Await(t, "some messages", func() bool { return acknowledged.Load() >= 30 })
	before := int(acknowledged.Load())
	follow(t, "Taking a backup", c, 0)
	stop()
	file := filepath.Join(workplace(t, c, 0), "cluster.backup")
	if out, err := foxmq(t, c, 0, "restore", file); err == nil || !strings.Contains(out, "stop the node first") {
		t.Errorf("on a node that runs: %v, %s", err, out)
	}

	// One restored node only catches up, so the cluster must still know a repeat.
	c.Kill(1)
	restore(t, "Without a site", c, 1, file)
	c.Restart(1)
	expectRetained(t, c)
	pulse(t, c, false)

	c.Kill(0, 1, 2, 3)
	for i := range c.Nodes {
		restore(t, "Without a site", c, i, file)
	}
	for i := range c.Nodes {
		c.Restart(i)
	}
	expectRetained(t, c)
	pulse(t, c, true)
	sleeper.expect(before)

	c.Kill(0, 1, 2, 3)
	other := cluster.New(t, cluster.Config{Nodes: 3, Away: []int{0, 1, 2}})
	if out, err := foxmq(t, other, 0, "restore", file); err == nil ||
		!strings.Contains(out, "--new-cluster restores it on the nodes") {
		t.Errorf("on a node of another cluster: %v, %s", err, out)
	}
	for i := range other.Nodes {
		restore(t, "Migrating to a new cluster", other, i, file)
	}
	for i := range other.Nodes {
		other.Restart(i)
	}
	expectRetained(t, other)
	pulse(t, other, true)
	sleeper.nodes = other.Nodes
	sleeper.expect(before)
}

// pulse publishes a message at QoS 2, always the same with the same packet ID, and checks whether
// it is delivered. It sends no PUBREL, so a backup holds that ID.
func pulse(t *testing.T, c *cluster.Cluster, want bool) {
	t.Helper()
	r := &roamer{t: t}
	var err error
	r.conn, _, err = kit.Enter(c.Nodes[1].MQTT, &mqtt.Connect{ClientID: "meter", SessionExpiry: 3600})
	kit.Must(t, err)
	defer r.conn.Close()

	r.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "pulse/#"}}})
	r.next()
	r.send(&mqtt.Publish{Topic: "pulse", QoS: 2, PacketID: 1}, &mqtt.Publish{Topic: "pulse/end"})
	for {
		if p, ok := r.next().(*mqtt.Publish); ok {
			if got := p.Topic == "pulse"; got != want {
				t.Errorf("the message at QoS 2 was delivered: %v, want %v", got, want)
			}
			return
		}
	}
}

// publishNumbers publishes numbers at QoS 1, one after the other, until stop is called, and counts
// those that were acknowledged.
func publishNumbers(t *testing.T, addr, topic string) (acknowledged *atomic.Int64, stop func()) {
	t.Helper()
	c := kit.Dial(t, addr, client.Options{})
	ctx, cancel := context.WithCancel(kit.Context(t))
	acknowledged = &atomic.Int64{}
	ended := make(chan error, 1)
	go func() {
		for {
			if err := c.Publish(ctx, topic, fmt.Append(nil, acknowledged.Load()), 1, false); err != nil {
				ended <- err
				return
			}
			acknowledged.Add(1)
		}
	}()
	return acknowledged, func() {
		t.Helper()
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("the publisher ended: %v", err)
		}
	}
}

// expect comes back and reads the first count numbers.
func (r *roamer) expect(count int) {
	r.t.Helper()
	r.hop()
	defer r.conn.Close()
	for i := range count {
		p, ok := r.next().(*mqtt.Publish)
		if !ok || string(p.Payload) != fmt.Sprint(i) {
			r.t.Fatalf("instead of message %d of %d comes %+v", i, count, p)
		}
		r.send(&mqtt.Puback{PacketID: p.PacketID})
	}
}

// restore copies a backup to the machine of a node and follows a chapter there.
func restore(t *testing.T, chapter string, c *cluster.Cluster, node int, file string) {
	t.Helper()
	backup, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(filepath.Join(workplace(t, c, node), "cluster.backup"), backup, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	follow(t, chapter, c, node)
}

// workplace returns the directory in which somebody works who looks after a node; the configuration
// is where it is by default.
func workplace(t *testing.T, c *cluster.Cluster, node int) string {
	t.Helper()
	config := filepath.Dir(c.DataDir(node))
	dir := filepath.Join(config, fmt.Sprint("machine", node))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(config, filepath.Join(dir, "foxmq.d")); err != nil && !errors.Is(err, os.ErrExist) {
		t.Fatal(err)
	}
	return dir
}

// follow runs the commands that stand in a chapter of docs/backup.md on the machine of a node.
func follow(t *testing.T, chapter string, c *cluster.Cluster, node int) {
	t.Helper()
	page, err := os.ReadFile("../../docs/backup.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, found := strings.Cut(string(page), "## "+chapter+"\n")
	text, _, _ = strings.Cut(text, "\n##")
	commands := 0
	for line := range strings.Lines(text) {
		command, is := strings.CutPrefix(line, "foxmq ")
		if !is {
			continue
		}
		commands++
		out, err := runAt(t, c, node, exec.Command("bash", "-o", "pipefail", "-c", `"$0" `+command, cluster.Binary(t)))
		if err != nil {
			t.Fatalf("node %d: foxmq %s%v\n%s", node, command, err, out)
		}
		t.Logf("node %d: foxmq %s%s", node, command, out)
	}
	if !found || commands == 0 {
		t.Fatalf("docs/backup.md has no commands for %q", chapter)
	}
}

// foxmq runs a command on the machine of a node.
func foxmq(t *testing.T, c *cluster.Cluster, node int, args ...string) (out string, err error) {
	t.Helper()
	return runAt(t, c, node, exec.Command(cluster.Binary(t), args...))
}

// runAt runs a program on the machine of a node.
func runAt(t *testing.T, c *cluster.Cluster, node int, cmd *exec.Cmd) (out string, err error) {
	t.Helper()
	cmd.Dir = workplace(t, c, node)
	cmd.Env = append(os.Environ(), "FOXMQ_ADMIN_ADDR="+c.Nodes[node].Admin, "FOXMQ_DATA_DIR="+c.DataDir(node),
		"FOXMQ_SECRET_KEY_FILE="+fmt.Sprintf("foxmq.d/key_%d.pem", node))
	b, err := cmd.CombinedOutput()
	return string(b), err
}
