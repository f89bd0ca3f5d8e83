package interop

import (
	"io"
	"net"
	"testing"

	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

func TestExamplesRecover(t *testing.T) {
	t.Parallel()
	for _, l := range languages(t, thisCheckout, "") {
		t.Run(l.name, func(t *testing.T) {
			addr := foxmqtest.Start(t, 1).Addr(0)
			t.Run("lost answer", func(t *testing.T) { testLostAnswer(t, l, addr) })
			t.Run("bad job", func(t *testing.T) { testBadJob(t, l, addr) })
			t.Run("dead agent", func(t *testing.T) { testDeadAgent(t, l, addr) })
		})
	}
}

// A bid wins, but its answer never arrives. The next server is down.
func testLostAnswer(t *testing.T, l language, addr string) {
	watcher := kit.Connect(t, addr, mqtt.Connect{CleanStart: true})
	watcher.Subscribe("task/1/winner", 0)
	proxy, cut := proxyUntilAnswer(t, addr)

	bidder := l.launch(t, "bidder", "bidder", proxy+","+kit.FreeAddr(t, "tcp")+","+addr, "1")
	watcher.Expect("PUBLISH")
	cut()

	if got := bidder.until("task"); got != "won task 1" {
		t.Errorf("the only bidder says %q", got)
	}
}

// proxyUntilAnswer relays one connection, but none of the node's packets from the answer to a
// conditional publish on.
func proxyUntilAnswer(t *testing.T, addr string) (proxy string, cut func()) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	t.Cleanup(func() { listener.Close() })

	accepted := make(chan net.Conn, 1)
	go func() {
		agent, err := listener.Accept()
		if err != nil {
			return
		}
		accepted <- agent

		node, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		defer node.Close()
		go io.Copy(node, agent)

		from, to := kit.NewPeer(node, mqtt.V5), kit.NewPeer(agent, mqtt.V5)
		for {
			packet, err := from.Next()
			if err != nil || isAnswer(packet) || to.Send(packet) != nil {
				return
			}
		}
	}()
	return listener.Addr().String(), func() { receive(t, accepted).Close() }
}

func isAnswer(packet mqtt.Packet) bool {
	if m, ok := packet.(*mqtt.Publish); ok {
		return m.Topic == "$foxmq/result"
	}
	_, ok := packet.(*mqtt.Puback)
	return ok
}

// A job that cannot be done becomes a dead letter, and the worker goes on.
func testBadJob(t *testing.T, l language, addr string) {
	operator := kit.Connect(t, addr, mqtt.Connect{CleanStart: true})
	operator.MustSend(&mqtt.Subscribe{
		PacketID:       1,
		Subscriptions:  []mqtt.Subscription{{Filter: "$queue/jobs/jobs/#", QoS: 1}},
		UserProperties: mqtt.UserProperties(nil).Add("foxmq-queue-max-attempts", "2"),
	})
	operator.MustNext()
	operator.Expect("UNSUBACK 00", &mqtt.Unsubscribe{PacketID: 2, Filters: []string{"$queue/jobs/jobs/#"}})
	operator.Subscribe("$queue/jobs.dead", 1)

	publisher := kit.Dial(t, addr, client.Options{})
	kit.Publish(t, publisher, "jobs/bad", "seven", 1, false)
	kit.Publish(t, publisher, "jobs/good", "7", 1, false)

	l.launch(t, "worker", "worker", addr).until("finished jobs/good")
	kit.ExpectRetained(t, addr, "results/good", "49")
	if dead := operator.Expect("PUBLISH").(*mqtt.Publish); dead.Topic != "jobs/bad" {
		t.Errorf("%s is a dead letter", dead.Topic)
	}
}

// The watchdog fires when its agent dies.
func testDeadAgent(t *testing.T, l language, addr string) {
	watcher := kit.Connect(t, addr, mqtt.Connect{CleanStart: true})
	watcher.Subscribe("alarm", 0)

	robot := l.launch(t, "watchdog", "robot", addr, "1")
	robot.until("alive")
	robot.kill()

	if alarm := watcher.Expect("PUBLISH").(*mqtt.Publish); string(alarm.Payload) != "robot is silent" {
		t.Errorf("the alarm is %q", alarm.Payload)
	}
}
