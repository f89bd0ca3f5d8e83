package broker_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus"
	members "github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/trace/graph"
)

// traced plays a script while all topics are traced, and compares the broker's steps, a line for
// each message in any order.
func traced(t *testing.T, config broker.Config, script func(k *kit), want ...string) {
	t.Helper()
	var g *graph.Recorder
	g = graph.NewRecorder(0, func() { go g.Record(consensus.New(consensus.Config{Members: 1}), nil, nil) })
	config.Tracer = trace.New(members.New(members.Config{Numbers: func() []int { return []int{0} }}),
		g, func() (int, uint64) { return 0, 0 })
	var got []string
	play(t, config, func(k *kit) {
		if _, err := config.Tracer.Start(k.t.Context(), trace.Spec{Name: "t", Type: "topic", Topic: "#"}); err != nil {
			k.t.Fatal(err)
		}
		script(k)
		k.settle()
		log, _ := config.Tracer.Read(k.t.Context(), "t", false)
		for _, m := range log.Messages {
			line := m.Topic
			for _, s := range m.Steps {
				line += ", " + strings.Join(strings.Fields(s.ClientID+" "+string(s.Kind)+" "+s.Detail), " ")
			}
			got = append(got, line)
		}
	})
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("got\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
	}
}

func TestTraceOfEachQoS(t *testing.T) {
	for filter, session := range map[string][]func(*mqtt.Connect){"#": nil, "+": {for1h}, "$share/g/#": nil} {
		traced(t, generous, func(k *kit) {
			pub, sub := k.join("pub", mqtt.V5), k.join("sub", mqtt.V5, session...)
			sub.subscribe(filter)
			pub.send(&mqtt.Publish{Topic: "a", TopicAlias: 1}, &mqtt.Publish{TopicAlias: 1, QoS: 1, PacketID: 1})
			pub.publish("b", "", 2, 2)
			k.settle()
			sub.puback(1)
			sub.pubrec(2)
			sub.pubrec(2)
			k.settle()
			sub.pubcomp(2)
		},
			"a, received, answered PUBACK, sub queued QoS 1, sub written, sub acknowledged PUBACK",
			"a, received, sub queued QoS 0, sub written",
			"b, received, answered PUBREC, sub queued QoS 2, sub written, sub acknowledged PUBREC, sub completed PUBCOMP")
	}
}

func TestTraceOfRefusals(t *testing.T) {
	traced(t, broker.Config{Logins: &fakeLogins{permissions: reserved}}, func(k *kit) {
		pub := k.join("new", mqtt.V5)
		pub.publish("private", "", 1, 1)
		k.join("old", mqtt.V311).publish("private", "", 0, 0)
		pub.publish("twice", "", 2, 2)
		pub.publish("twice", "", 2, 2)
	},
		"private, received, refused not authorized", "private, received, refused not authorized",
		"twice, received, answered PUBREC",
		"twice, received, refused it repeats a PUBLISH with the same packet identifier")
}

func TestTraceOfARepeatedID(t *testing.T) {
	traced(t, broker.Config{Level: func() uint64 { return level.Highest }}, func(k *kit) {
		k.stream.rise(k.t)
		pub := k.join("pub", mqtt.V5)
		for id := range uint16(2) {
			pub.send(&mqtt.Publish{
				Topic:    "a",
				QoS:      1,
				PacketID: id + 1,
				Forward:  (&mqtt.Forwarded{UserProperties: saying("once=id")}).Append(nil),
			})
		}
	}, "a, received, answered PUBACK", "a, received, refused it repeats a PUBLISH with the same foxmq-once")
}

func TestTraceOfDrops(t *testing.T) {
	traced(t, broker.Config{MaxQueuedMessages: 2}, func(k *kit) {
		pub := k.join("pub", mqtt.V5)
		sub := k.join("sub", mqtt.V5, func(c *mqtt.Connect) { c.MaximumPacketSize, c.ReceiveMaximum = 50, 1 })
		sub.subscribe("#")
		for _, p := range []*mqtt.Publish{
			{Topic: "a", Payload: make([]byte, 50)},
			{Topic: "b", QoS: 1, PacketID: 1},
			{Topic: "c", QoS: 1, PacketID: 2, HasExpiry: true, Expiry: 1},
			{Topic: "d", QoS: 1, PacketID: 3},
			{Topic: "e"},
		} {
			pub.send(p)
			k.settle()
		}
		time.Sleep(2 * time.Second)
		sub.send(&mqtt.Pingreq{})
		k.settle()
		sub.hangUp()
	},
		"a, received, sub dropped it exceeds the client's Maximum Packet Size",
		"b, received, answered PUBACK, sub queued QoS 1, sub written",
		"c, received, answered PUBACK, sub queued QoS 1, sub dropped it has expired",
		"d, received, answered PUBACK, sub queued QoS 1, sub dropped the connection has ended",
		"e, received, sub dropped the queue is full")
}

func TestTraceOfRetainedMessagesAndWills(t *testing.T) {
	traced(t, usual, func(k *kit) {
		pub := k.join("pub", mqtt.V5, func(c *mqtt.Connect) { c.Will = &mqtt.Will{Topic: "will"} })
		pub.retain("kept", "x")
		k.join("sub", mqtt.V5).ask(1, mqtt.Subscription{Filter: "#"})
		k.settle()
		pub.hangUp()
	}, "kept, received, sub queued QoS 0, retained, sub written", "will, sub queued QoS 0, sub written")
}

func TestDeliveryLatency(t *testing.T) {
	play(t, usual, func(k *kit) {
		pub, sub := k.join("pub", mqtt.V5), k.join("sub", mqtt.V5, func(c *mqtt.Connect) { c.ReceiveMaximum = 1 })
		pub.retain("a", "does not count")
		sub.ask(1, mqtt.Subscription{Filter: "a", QoS: 1})
		k.settle()
		pub.publish("a", "at once", 1, 1)
		pub.publish("a", "waits", 1, 2)
		time.Sleep(2 * time.Second)
		sub.puback(1)
		k.settle()
		if h := k.broker.Stats().DeliveryLatency; h.Count() != 2 || h.Seconds != 2 {
			k.t.Errorf("%+v", h)
		}
	})
}
