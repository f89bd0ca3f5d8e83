package chaos

import (
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/chaos/trial"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// A node whose disk is full or hangs stays connected to its peers. While that lasts, its share of a
// queue, of a shared subscription and its bridge go to other nodes, it closes its clients and
// admits none, and a drain does not claim success. Then it recovers.
func TestBrokenDiskHoldsUpNobody(t *testing.T) {
	if err := trial.CanMount(t); err != nil {
		t.Skip(err)
	}
	s := trial.Start(t, trial.Config{
		Config: cluster.Config{Seed: seed(), Flags: []string{"--node-timeout", "2s"}}, Disks: true, Work: true,
	})
	for _, kind := range trial.DiskKinds {
		s.AwaitWork()
		node := bridgeOwner(t, s)
		guest := kit.Dial(t, s.Nodes[node].MQTT, client.Options{Version: mqtt.V311, ClientID: "guest"})
		s.Logf("%s: the disk of node %d", kind, node)
		mend := breakDisk(s, kind, node)
		awaitClosed(t, guest)
		expectRefused(t, s.Nodes[node])
		s.AwaitWork()
		s.Until("another node calls it unresponsive", func() bool {
			return s.Metrics((node+1)%nodes).Of("node_peer_unresponsive", node) == 1
		})
		s.WaitNotReady(node)
		if kind == trial.Hang {
			expectNoDrain(t, s.Nodes[node])
		}
		mend()
		s.AwaitReady()
		kit.Publish(t, kit.Dial(t, s.Nodes[node].MQTT, client.Options{}), "guest", "back", 1, false)
	}
	s.Finish()
}

// breakDisk injects a disk fault from which the node cannot recover by itself.
func breakDisk(s *trial.Trial, kind string, node int) (mend func()) {
	if kind == trial.Full {
		return s.KeepFull(node)
	}
	return s.HarmDisk(kind, node)
}

func bridgeOwner(t *testing.T, s *trial.Trial) (owner int) {
	t.Helper()
	s.Until("the bridge has an owner", func() bool {
		for owner = range nodes {
			if _, status, _ := s.Nodes[owner].Get("/status"); strings.Contains(string(status), `"running": true`) {
				return true
			}
		}
		return false
	})
	return owner
}

func expectNoDrain(t *testing.T, n *cluster.Node) {
	t.Helper()
	out, err := exec.Command(cluster.Binary(t), "drain", "--wait=0", "--admin-addr", n.Admin).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "cannot tell the cluster") {
		t.Errorf("foxmq drain: %v\n%s", err, out)
	}
	if out, err := exec.Command(cluster.Binary(t), "drain", "--undo",
		"--admin-addr", n.Admin).CombinedOutput(); err != nil {
		t.Fatalf("foxmq drain --undo: %v\n%s", err, out)
	}
}

func awaitClosed(t *testing.T, c *client.Client) {
	t.Helper()
	select {
	case <-c.Done():
	case <-kit.Context(t).Done():
		t.Fatal("the node keeps its client")
	}
}

func expectRefused(t *testing.T, n *cluster.Node) {
	t.Helper()
	_, err := client.Dial(kit.Context(t), n.MQTT, client.Options{})
	if refused, ok := errors.AsType[*client.RefusedError](err); !ok || refused.Code != mqtt.ServerUnavailable {
		t.Errorf("a new client gets %v", err)
	}
}

// With --quorum-timeout a node that is cut off sends its clients to the majority, and serves again
// when it is back.
func TestQuorumTimeout(t *testing.T) {
	const node = 3
	c := cluster.New(t, cluster.Config{
		Nodes: nodes, Behind: true, Seed: seed(), Flags: []string{"--quorum-timeout", "2s"},
	})
	guest := kit.Dial(t, c.Nodes[node].MQTT, client.Options{})
	c.Network.Partition(node)
	awaitClosed(t, guest)
	expectRefused(t, c.Nodes[node])
	c.Network.Heal()
	c.WaitReady(node)
	kit.Publish(t, kit.Dial(t, c.Nodes[node].MQTT, client.Options{}), "guest", "back", 1, false)
}
