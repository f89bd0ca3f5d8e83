package bridges_test

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// closingBroker closes the connection for topics, payloads and filters with "private" in them. It
// keeps no sessions, and answers a subscription with one message whose topic is the filter.
type closingBroker struct {
	*location
	got    payloadList
	closes atomic.Int64
	all    atomic.Bool // it closes for every message
	open   atomic.Bool // it closes for nothing
}

func startClosingBroker(t *testing.T, rules, settings string) *closingBroker {
	t.Parallel()
	b := &closingBroker{location: start(t, 1)}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	b.check(err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go b.serve(conn)
		}
	}()
	b.apply("[[bridge]]\nname = 'b'\nretry-min = '20ms'\nretry-max = '100ms'\n%s\n[bridge.mqtt]\nurl = 'mqtt://%s'\n%s",
		rules, listener.Addr(), settings)
	return b
}

func (b *closingBroker) refuses(text string) bool {
	refused := !b.open.Load() && (b.all.Load() || strings.Contains(text, "private"))
	if refused {
		b.closes.Add(1)
	}
	return refused
}

func (b *closingBroker) serve(conn net.Conn) {
	defer conn.Close()
	packets := mqtt.NewReader(bufio.NewReader(conn), 0, 1<<20)

	// The next read notices a failure.
	answer := func(p mqtt.Packet) { _, _ = conn.Write(p.Append(nil, packets.Version())) }
	for p, err := packets.Next(); err == nil; p, err = packets.Next() {
		switch p := p.(type) {
		case *mqtt.Connect:
			answer(&mqtt.Connack{})
		case *mqtt.Pingreq:
			answer(&mqtt.Pingresp{})
		case *mqtt.Subscribe:
			if b.refuses(p.Subscriptions[0].Filter) {
				return
			}
			answer(&mqtt.Suback{PacketID: p.PacketID, Codes: []mqtt.ReasonCode{mqtt.GrantedQoS1}})
			answer(&mqtt.Publish{
				Topic: p.Subscriptions[0].Filter, Payload: []byte("hello"), Forward: []byte("\x08\x00\x00"),
			})
		case *mqtt.Publish:
			if b.refuses(p.Topic + string(p.Payload)) {
				return
			}
			if b.got.add(fmt.Sprintf("%s%s", p.Payload, map[bool]string{true: " retained"}[p.Retain])); p.QoS > 0 {
				answer(&mqtt.Puback{PacketID: p.PacketID})
			}
		}
	}
}

// passes waits for the payloads, and checks that they first came in this order.
func (b *closingBroker) passes(payloads ...string) {
	b.t.Helper()
	var positions []int
	for _, payload := range payloads {
		kit.Await(b.t, payload, func() bool { return slices.Contains(b.got.all(), payload) })
		positions = append(positions, slices.Index(b.got.all(), payload))
	}
	if !slices.IsSorted(positions) {
		b.t.Errorf("got %q, want %q", b.got.all(), payloads)
	}
}

func (b *closingBroker) setsAside(n int) {
	b.t.Helper()
	b.await("b", fmt.Sprint(n, " refusals"), func(got *bridge.Bridge) bool { return idle(got) && got.Refused == n })
}

func TestMessageThatClosesTheConnectionIsSetAside(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"5", "3.1.1"} {
		for qos := range 2 {
			t.Run(fmt.Sprint(version, " QoS ", qos), func(t *testing.T) {
				b := startClosingBroker(t, fmt.Sprintf("out = [{ filter = '#', max-qos = %d }]", qos),
					fmt.Sprintf("version = %q", version))
				refused := b.listen("$foxmq/refused/#")
				b.say("one", "first")
				b.passes("first")
				b.say("one", "a", "private", "b", "c") // only a repeated message can be the witness
				b.passes("a", "b", "c")
				if p := refused(); string(p.Payload) != "private" {
					t.Errorf("%q was set aside", p.Payload)
				}
				b.setsAside(1)
			})
		}
	}
}

func TestBrokerThatClosesForAllGetsAllLater(t *testing.T) {
	b := startClosingBroker(t, "out = [{ filter = '#' }]", "")
	b.say("one", "first")
	b.passes("first")
	b.all.Store(true)
	b.say("one", "a", "b")
	b.say("two", "c", "d")
	kit.Await(t, "many attempts", func() bool { return b.closes.Load() > 30 })
	b.all.Store(false)
	b.passes("a", "b")
	b.passes("c", "d")
	b.setsAside(0)
}

func TestForbiddenMessagesDoNotStarveOthers(t *testing.T) {
	t.Parallel()
	const flood = 5000
	for name, topics := range map[string]int{"one topic": 1, "a topic each": flood} {
		t.Run(name, func(t *testing.T) {
			b := startClosingBroker(t, "out = [{ filter = '#' }]", "")
			b.say("public", "first")
			b.passes("first")
			b.publish(0, flood, func(n int) (string, string) { return fmt.Sprint("private/", n%topics), "x" })
			b.say("public", "a", "b")
			b.passes("a", "b")
			if n := b.closes.Load(); n > flood/2 {
				t.Errorf("they have waited for %d attempts", n)
			}
		})
	}
}

func TestFilterThatClosesTheConnectionWaitsAlone(t *testing.T) {
	b := startClosingBroker(t, "in = [{ from = 'private' }, { from = 'public' }]", "")
	public, private := b.listen("public"), b.listen("private")
	b.expect(public, "public", "hello") // again on each connection, and without its empty response topic
	b.await("b", "the cause", func(got *bridge.Bridge) bool {
		return strings.Contains(got.Problem, "filter private: ")
	})
	b.open.Store(true)
	b.expect(private, "private", "hello")
	b.setsAside(0)
}

func TestRuleClearsTheRetainFlag(t *testing.T) {
	b := startClosingBroker(t, "out = [{ filter = 'plain', retain = false }, { filter = '#' }]", "")
	c := kit.Dial(t, b.Nodes[0].MQTT, client.Options{})
	kit.Publish(t, c, "plain", "a", 1, true)
	kit.Publish(t, c, "other", "b", 1, true)
	b.passes("a")
	b.passes("b retained")
}
