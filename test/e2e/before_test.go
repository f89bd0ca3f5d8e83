package e2e

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestQuickReconnectsLoseNothing: a device with a fixed client id connects, publishes at QoS 0,
// disconnects and comes again at once, to the same node or to the next.
func TestQuickReconnectsLoseNothing(t *testing.T) {
	c := cluster.Start(t, 4)
	var got atomic.Int64
	watch := kit.Dial(t, c.Nodes[0].MQTT, client.Options{OnMessage: func(*mqtt.Publish) { got.Add(1) }})
	kit.Subscribe(t, watch, "device", 0)
	const visits = 100
	for _, nodes := range [][]*cluster.Node{c.Nodes[1:2], c.Nodes} {
		got.Store(0)
		for i := range visits {
			visit(t, nodes[i%len(nodes)].MQTT, &mqtt.Publish{Topic: "device", Payload: fmt.Append(nil, i)})
		}
		kit.Await(t, fmt.Sprintf("all messages through %d nodes", len(nodes)), func() bool {
			return got.Load() >= visits
		})
	}
}

// visit connects as the device, sends a packet and goodbye, and hangs up.
func visit(t *testing.T, addr string, p mqtt.Packet) {
	t.Helper()
	conn := kit.Connect(t, addr, mqtt.Connect{ClientID: "device", CleanStart: true})
	if err := conn.Send(p, &mqtt.Disconnect{}); err != nil {
		t.Fatal(err)
	}
	conn.Close()
}

// TestClientsAreReadInOrderOfArrival: a node gets a SUBSCRIBE and then another client's PUBLISH
// before it reads either. MQTT promises nothing there, and the system may be too busy to tell which
// came first; but by chance half of the messages would be lost.
func TestClientsAreReadInOrderOfArrival(t *testing.T) {
	c := cluster.Start(t, 1)
	var got atomic.Int64
	const questions = 60
	for i := range questions {
		asks := kit.Connect(t, c.Nodes[0].MQTT, mqtt.Connect{ClientID: fmt.Sprint("asks", i), CleanStart: true})
		answers := kit.Dial(t, c.Nodes[0].MQTT, client.Options{OnMessage: func(*mqtt.Publish) { got.Add(1) }})
		topic := fmt.Sprint("question/", i)
		c.Pause(0)
		subscribed := make(chan error, 1)
		go func() { subscribed <- answers.Subscribe(kit.Context(t), topic, 1) }()
		time.Sleep(2 * time.Millisecond)
		if err := asks.Send(&mqtt.Publish{Topic: topic, Payload: []byte("?")}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
		c.Resume(0)
		if err := <-subscribed; err != nil {
			t.Fatal(err)
		}
		visit(t, c.Nodes[0].MQTT, &mqtt.Publish{Topic: "flush"}) // when it is ordered, so is the question
	}
	for range 100 {
		if got.Load() >= questions*3/4 {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Errorf("%d of %d messages come", got.Load(), questions)
}
