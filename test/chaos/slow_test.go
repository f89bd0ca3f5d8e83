package chaos

import (
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// Subscribers that hardly read are sent more than a node keeps for one client. Nobody else notices:
// one at QoS 0 loses messages, one at QoS 1 its connection.
func TestSubscribersThatHardlyRead(t *testing.T) {
	s := steady(t, "--max-packet-size", "1048576", "--max-queued-bytes", "4194304")
	subscribeSlowly(t, s.Nodes[1].MQTT, "slow-0", 0)
	subscribeSlowly(t, s.Nodes[1].MQTT, "slow-1", 1)
	var read atomic.Int32 // by a client of each node
	for _, n := range s.Nodes {
		reader := kit.Dial(t, n.MQTT, client.Options{OnMessage: func(*mqtt.Publish) { read.Add(1) }})
		kit.Subscribe(t, reader, "flood", 1)
	}
	flooder, payload := kit.Dial(t, s.Nodes[0].MQTT, client.Options{}), strings.Repeat(" ", 256<<10)
	for i := range 1000 {
		// The node has dropped messages for want of room, and closed a connection.
		if b := s.AwaitStatus(1).Broker; b.QueueDropped > 0 && b.SlowReaders > 0 {
			s.AwaitProgress()
			finish(t, s)
			return
		}
		kit.Publish(t, flooder, "flood", payload, 1, false)
		s.Until("all have read it", func() bool { return int(read.Load()) == (i+1)*nodes }) // or the machine is slow
	}
	t.Fatal("the slow subscribers have lost nothing")
}

// subscribeSlowly connects a client that subscribes to "flood", and reads 4 KiB a second. If it read
// nothing, the write time-out would close it on a slow machine before its queue is full.
func subscribeSlowly(t *testing.T, addr, id string, qos byte) {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.(*net.TCPConn).SetReadBuffer(1 << 12); err != nil {
		t.Fatal(err)
	}
	p, _, err := kit.EnterThrough(conn, &mqtt.Connect{CleanStart: true, ClientID: id, ReceiveMaximum: 65535})
	if err != nil {
		t.Fatal(err)
	}
	subscribe := &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "flood", QoS: qos}}}
	if err := p.Send(subscribe); err != nil {
		t.Fatal(err)
	}

	go func() {
		for range time.Tick(time.Second) {
			if _, err := conn.Read(make([]byte, 4<<10)); err != nil {
				return
			}
		}
	}()
}
