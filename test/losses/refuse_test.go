package losses

import (
	"errors"
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// says runs a command, and checks that its output has the text, whatever the spaces.
func (n *node) says(want string, fails bool, args ...string) {
	n.t.Helper()
	out, err := n.run(args...)
	if (err != nil) != fails || !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
		n.t.Fatalf("foxmq %v: %v: %s; want %q", args, err, out, want)
	}
}

func TestAQueueRefuses(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.says("want drop, drop-oldest or refuse", true, "queue", "set", "jobs", "t", "--at-limit", "block")
	n.says("", false, "queue", "set", "jobs", "t", "--at-limit", "refuse", "--max-messages", "1")
	n.says("", false, "queue", "set", "jobs", "--expiry", "never")
	n.publish(1, message("t"))
	n.Restart(0)
	n.says("AT LIMIT jobs t 0 1 0 1 0 0 - refusing now", false, "queue", "list")

	watcher, sender := n.connect(oneAtATime).subscribe("#", 0), n.connect(mqtt.Connect{ClientID: "sender"})
	sender.Expect("PUBACK 97", message("t"))
	sender.Expect("PUBREC 97", &mqtt.Publish{Topic: "t", QoS: 2, PacketID: 1})
	sender.Expect("SUBACK 83", &mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "$queue/mine/#"}},
		UserProperties: mqtt.UserProperties(nil).Add("foxmq-queue-at-limit", "refuse"),
	})
	sender.Expect("DISCONNECT 97", &mqtt.Publish{Topic: "t"})
	n.connect(mqtt.Connect{Version: mqtt.V311, CleanStart: true}).Expect("closed", message("t"))
	_, err := n.Client(0).Publish(t.Context(), foxmq.Message{Topic: "t"})
	if refusal, ok := errors.AsType[*foxmq.ReasonError](err); !ok || refusal.Code != 0x97 {
		t.Errorf("the program's publish ends with %v", err)
	}
	n.publish(1, message("other"))
	watcher.Expect(`PUBLISH other "x"`)

	n.connect(mqtt.Connect{ClientID: "worker"}).subscribe("$queue/jobs", 0).takes()
	kit.Await(t, "room in the queue", func() bool { return n.status().Node.Machine.WorkRefusing == 0 })
	n.publish(1, message("t"))
	if got := n.lost(); len(got) > 0 {
		t.Errorf("the node reports %+v", got)
	}
}

func TestABridgeWaitsForAQueueThatRefuses(t *testing.T) {
	t.Parallel()
	n, other := start(t), start(t)
	n.queue(admin.QueueSettings{MaxMessages: 1, AtLimit: "refuse"})
	n.publish(1, message("t"))
	n.bridge("in = [{from = 't'}]\n[bridge.mqtt]\nurl = 'mqtt://%s'", other.Addr(0))
	kit.Await(t, "the bridge's subscription", func() bool { return other.status().Node.Machine.Subscriptions > 0 })
	other.publish(1, &mqtt.Publish{Topic: "t", Payload: []byte("bridged"), QoS: 1, PacketID: 1})
	n.passSecond()
	if got := n.status().Node.Machine.WorkMessages; got != 1 {
		t.Errorf("the full queue has %d messages", got)
	}
	worker := n.connect(persistent).subscribe("$queue/jobs", 1)
	worker.Expect(`PUBLISH t "bridged" q1`, &mqtt.Puback{PacketID: worker.takes()})
}
