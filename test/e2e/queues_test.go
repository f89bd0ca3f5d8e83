package e2e

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/cluster"
	"github.com/foxmq/foxmq/test/kit"
)

const queueRules = `[permissions."*"]
topic = [{filter = "$to/+/orders", allowed = ["publish"]}, {filter = "secret/#", allowed = ["publish"]}]
`

// talker is a client that expects each packet.
type talker struct {
	*kit.Peer
	t *testing.T
}

func talk(t *testing.T, n *cluster.Node, id string, expiry uint32) talker {
	t.Helper()
	p, ack, err := kit.Enter(n.MQTT, &mqtt.Connect{ClientID: id, SessionExpiry: expiry})
	if err != nil || ack.Code.Failed() {
		t.Fatal(ack, err)
	}
	t.Cleanup(func() { p.Close() })
	return talker{p, t}
}

// gets sends packets, checks the next one that comes, and returns its identifier if it is a PUBLISH.
func (p talker) gets(want string, after ...mqtt.Packet) uint16 {
	p.t.Helper()
	_ = p.Send(after...) // the answer tells
	got, err := p.Next()
	if err != nil || strings.TrimSuffix(kit.Describe(got), " dup") != want {
		p.t.Fatalf("got %s, %v; want %s", kit.Describe(got), err, want)
	}
	if m, ok := got.(*mqtt.Publish); ok {
		return m.PacketID
	}
	return 0
}

func messageOn(topic string) mqtt.Packet {
	return &mqtt.Publish{Topic: topic, Payload: []byte("x"), QoS: 1, PacketID: 1}
}

func subscriptionTo(filter string) *mqtt.Subscribe {
	return &mqtt.Subscribe{PacketID: 2, Subscriptions: []mqtt.Subscription{{Filter: filter, QoS: 1}}}
}

func TestQueuesAndDirectMessages(t *testing.T) {
	c := cluster.New(t, cluster.Config{Nodes: 4, Files: map[string]string{"permissions.toml": queueRules}})
	kit.Await(t, "the level that has queues", func() bool {
		s, err := c.Status(0)
		return err == nil && s.Node.Level.Level >= 6
	})
	t.Run("direct", func(t *testing.T) { testDirect(t, c) })
	t.Run("queue", func(t *testing.T) { testQueue(t, c) })
}

// failsWith runs a client command of foxmq that must fail.
func failsWith(t *testing.T, c *cluster.Cluster, want string, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(kit.Context(t), cluster.Binary(t), append(args, "--server", c.Nodes[0].MQTT)...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), want) {
		t.Errorf("foxmq %v: %v: %s; want %q", args, err, out, want)
	}
}

func testDirect(t *testing.T, c *cluster.Cluster) {
	sender := talk(t, c.Nodes[0], "sender", 0)
	sender.gets("SUBACK 01", subscriptionTo("$to/#"))
	sender.gets("PUBACK 10", messageOn("$to/truck%2F7/orders"))
	for _, qos := range []string{"1", "2"} {
		failsWith(t, c, `client "truck/7" is not connected`, "pub", "$to/truck%2F7/orders", "x", "-q", qos)
	}
	talk(t, c.Nodes[1], "truck/7", 600).Close()
	sender.gets("PUBACK", messageOn("$to/truck%2F7/orders"))
	sender.gets("PUBACK 87", messageOn("$to/truck%2F7/other"))
	sender.gets("PUBACK 90", messageOn("$to/truck%2f7/orders"))
	talk(t, c.Nodes[2], "truck/7", 600).gets(`PUBLISH $to/truck%2F7/orders "x" q1`)
}

func testQueue(t *testing.T, c *cluster.Cluster) {
	queue := func(args ...string) string {
		out, err := exec.Command(cluster.Binary(t), append([]string{"queue"}, append(args, "--admin-addr", c.Nodes[0].Admin)...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("foxmq queue %v: %v\n%s", args, err, out)
		}
		return strings.Join(strings.Fields(string(out)), " ")
	}
	const job = `PUBLISH jobs/1 "x" q1`
	pub, first := talk(t, c.Nodes[0], "pub", 0), talk(t, c.Nodes[3], "first", 0)
	queue("set", "closed", "secret/#", "--expiry", "never", "--max-bytes", "1MiB")
	first.gets("SUBACK 87", subscriptionTo("$queue/closed"))
	first.gets("SUBACK 8f", subscriptionTo("$queue/closed/open"))
	first.gets("SUBACK 8f", subscriptionTo("$queue/work"))
	failsWith(t, c, "there is no such queue", "sub", "$queue/work")
	create := subscriptionTo("$queue/work/jobs/#")
	create.UserProperties = create.UserProperties.Add("foxmq-queue-max-attempts", "2")
	first.gets("SUBACK 01", create)
	pub.gets("PUBACK", messageOn("jobs/1"))
	first.gets(job)

	c.Kill(3) // the end of a node is no failure
	c.Restart(3)
	c.WaitReady(3)
	second := talk(t, c.Nodes[2], "second", 600)
	second.gets("SUBACK 01", subscriptionTo("$queue/work"))
	second.gets(job)
	c.Terminate(2)
	second = talk(t, c.Nodes[3], "second", 600)
	second.gets(job, &mqtt.Puback{PacketID: second.gets(job), Code: mqtt.UnspecifiedError})
	second.Close()

	pub.gets("SUBACK 01", subscriptionTo("$queue/work.dead"))
	pub.gets(job)
	queue("remove", "closed")
	if got := queue("list"); !strings.HasSuffix(got, "EXPIRES work jobs/# 1 0 0 100000 1 0 -") {
		t.Errorf("the list is %s", got)
	}
}
