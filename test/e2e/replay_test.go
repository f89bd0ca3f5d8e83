package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestReplayContinuesOnAnotherNode kills the node of a lasting session that has got a part of its
// retained messages.
func TestReplayContinuesOnAnotherNode(t *testing.T) {
	const retained = 4000
	c := cluster.Start(t, 4)
	kit.Await(t, "the highest machine level", func() bool {
		s, err := c.Status(0)
		return err == nil && s.Node.Level.Level == s.Node.Level.Speaks
	})
	pub := kit.Dial(t, c.Nodes[0].MQTT, client.Options{Inflight: 1000})
	name := func(i int) string { return fmt.Sprintf("%04d", i) }
	for i := range retained {
		err := pub.Send(&mqtt.Publish{Topic: name(i), Payload: []byte("old"), QoS: 1, Retain: true}, nil)
		if err != nil {
			t.Fatal(err)
		}
	}
	kit.Publish(t, pub, "ready", "", 1, false)

	got, ctx := make(chan mqtt.Publish, 2*retained), kit.Context(t)
	options := client.Options{
		ClientID:      "reader",
		Resume:        true,
		SessionExpiry: 600,
		ManualAck:     true,
		OnMessage: func(p *mqtt.Publish) {
			got <- mqtt.Publish{Topic: strings.Clone(p.Topic), PacketID: p.PacketID, Retain: p.Retain, Dup: p.Dup}
		},
	}
	next := 0
	readUpTo := func(sub *client.Client, end int) {
		for next < end {
			select {
			case p := <-got:
				if sub.Ack(p.PacketID, 1); p.Dup && p.Topic < name(next) {
					continue
				}
				if p.Topic != name(next) || p.Retain != (next < retained-1) {
					t.Fatalf("got %s with RETAIN %v as message %d", p.Topic, p.Retain, next)
				}
				next++
			case <-ctx.Done():
				t.Fatalf("message %d does not arrive", next)
			}
		}
	}
	sub := kit.Dial(t, c.Nodes[3].MQTT, options)
	kit.Subscribe(t, sub, "#", 1)
	kit.Publish(t, pub, name(retained-1), "new", 1, true)
	readUpTo(sub, 1500)
	c.Kill(3)
	for sub.Close(); len(got) > 0; {
		<-got
	}
	readUpTo(kit.Dial(t, c.Nodes[2].MQTT, options), retained)
}
