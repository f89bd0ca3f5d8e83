package chaos

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// Two of four nodes are killed, and the others were told to hand messages on during a stall: a
// publisher's neighbours get what it publishes at once and once, clients of the other node when it
// is ordered.
func TestStallDispatchLocal(t *testing.T) {
	c := cluster.Start(t, nodes, "--stall-dispatch=local", "--sys-interval=1s")
	listen := func(node int, filter string) <-chan string {
		got := make(chan string, 100)
		sub := kit.Dial(t, c.Nodes[node].MQTT, client.Options{OnMessage: func(p *mqtt.Publish) {
			f, _ := mqtt.ParseForward(p.Forward)
			got <- fmt.Sprintf("%s q%d marks=%d", p.Payload, p.QoS, len(f.UserProperties))
		}})
		kit.Subscribe(t, sub, filter, 1)
		return got
	}
	near, far, quorum := listen(0, "stall/#"), listen(1, "stall/#"), listen(0, "$SYS/broker/cluster/quorum")
	pub := kit.Dial(t, c.Nodes[0].MQTT, client.Options{})
	for _, node := range []int{2, 3} {
		c.Kill(node)
	}
	c.WaitReason(0, "no quorum")
	for said := range quorum {
		if said == "0 q0 marks=0" {
			break
		}
	}
	acked := make(chan error, 1)
	if err := pub.PublishAsync("stall/a", []byte("early"), 1, func(err error) { acked <- err }); err != nil {
		t.Fatal(err)
	}
	mark := len(mqtt.UserProperties(nil).Add("foxmq-unordered", "1"))
	expect(t, near, fmt.Sprintf("early q0 marks=%d", mark))
	if len(acked) > 0 || len(far) > 0 {
		t.Error("what is not ordered was acknowledged, or came to another node")
	}
	for _, node := range []int{2, 3} {
		c.Restart(node)
	}
	if err := <-acked; err != nil {
		t.Error(err)
	}
	expect(t, far, "early q1 marks=0")
	for node := range c.Nodes {
		c.WaitReady(node) // while old connections give way to new ones, the quorum may be gone again for a moment
	}
	kit.Publish(t, pub, "stall/a", "late", 1, false)
	expect(t, near, "late q1 marks=0")
	expect(t, far, "late q1 marks=0")
}

// A node serves its own clients before the cluster is founded, and after a restart without the others.
// What a client publishes there takes no effect if the others have banned it meanwhile.
func TestStallDispatchLocalAtAStart(t *testing.T) {
	t.Parallel()
	flags := []string{"--stall-dispatch=local", "--connect-timeout=1m"}
	c := cluster.New(t, cluster.Config{Nodes: nodes, Away: []int{1, 2, 3}, Flags: flags})
	listen := func(node int) <-chan string {
		got := make(chan string, 100)
		note := func(p *mqtt.Publish) { got <- string(p.Payload) }
		sub := kit.Dial(t, c.Nodes[node].MQTT, client.Options{OnMessage: note})
		kit.Subscribe(t, sub, "door", 1)
		return got
	}
	dial := func(id string) *client.Client { return kit.Dial(t, c.Nodes[0].MQTT, client.Options{ClientID: id}) }

	c.WaitReason(0, "waiting for members 1, 2, 3 to found the cluster")
	near, acked := listen(0), make(chan error, 1)
	kit.Must(t, dial("alice").PublishAsync("door", []byte("first"), 1, func(err error) { acked <- err }))
	expect(t, near, "first")

	c.Restart(1, 2, 3)
	kit.Must(t, <-acked)
	kit.Await(t, "the note that node 0 has caught up", func() bool {
		return files.Exists(filepath.Join(c.DataDir(0), "CAUGHT-UP"))
	})

	c.Kill(0)
	c.WaitReady(1)
	ban := exec.Command(cluster.Binary(t), "ban", "add", "client", "eve", "--admin-addr", c.Nodes[1].Admin)
	if out, err := ban.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c.Kill(1, 2, 3)

	c.Restart(0)
	c.WaitReason(0, "no quorum")
	near = listen(0)
	eve := dial("eve")
	kit.Publish(t, eve, "door", "open", 0, true)
	expect(t, near, "open")

	c.Restart(1, 2, 3)
	<-eve.Done()
	c.WaitReady(0)
	late := listen(0)
	kit.Publish(t, dial("alice"), "door", "last", 1, false)
	expect(t, late, "last")
	expect(t, near, "last")
}

func expect(t *testing.T, from <-chan string, want string) {
	t.Helper()
	select {
	case got := <-from:
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	case <-kit.Context(t).Done():
		t.Fatalf("%q did not come", want)
	}
}
