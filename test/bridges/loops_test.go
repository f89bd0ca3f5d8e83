package bridges_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// Each cluster sends everything to the next one. An echo would come before the message from the
// cluster behind.
func TestRingOfClusters(t *testing.T) {
	t.Parallel()
	ring := []*location{start(t, 1), start(t, 1), start(t, 1)}
	for i, s := range ring {
		s.apply(`bridge = [{ name = "next", out = [{ filter = "#" }], mqtt.url = "mqtt://%s" }]`,
			ring[(i+1)%len(ring)].Nodes[0].MQTT)
	}
	first, last := ring[0], ring[2]
	atFirst, atLast := first.listen("#"), last.listen("#")
	first.say("a", "around")
	last.expect(atLast, "a", "around")
	last.say("a", "behind")
	first.expect(atFirst, "a", "around")
	first.expect(atFirst, "a", "behind")
}

func TestBothWaysOnOneTopic(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"5", "3.1.1"} {
		s, broker := start(t, 1), remotes.Mosquitto(t)
		kit.Publish(t, kit.Dial(t, s.Nodes[0].MQTT, client.Options{}), "both/kept", "ours", 1, true)
		kit.Publish(t, broker.Client, "both/kept", "theirs", 1, true)
		kit.Publish(t, broker.Client, "both/new", "theirs", 1, true)
		next := s.listen("both/#")
		s.expect(next, "both/kept", "ours")
		s.apply(
			`bridge = [{ name = "b", out = [{ filter = "both/#" }], in = [{ from = "both/#" }], mqtt = { url = "mqtt://%s", version = %q } }]`,
			broker.Addr, version)
		s.expect(next, "both/new", "theirs")
		s.say("both/new", "out")
		arrives(t, broker, "both/new", "out")
		broker.Put("both/new", "in")
		s.expect(next, "both/new", "out")
		s.expect(next, "both/new", "in")
		if has(broker, "both/new", "theirs") {
			t.Errorf("MQTT %s: a message went back", version)
		}
	}
}

func TestInvalidTopicIsSetAside(t *testing.T) {
	t.Parallel()
	s, redis := start(t, 1), remotes.Redis(t)
	good, aside := s.listen("#"), s.listen("$foxmq/refused/b/+")
	topics := []string{"wild/#", "$SYS/x", "fine"}
	for _, topic := range topics {
		s.check(redis.Client.Do(t.Context(), "XADD", "stream", "*", "mqtt-topic", topic, "payload", topic).Err())
	}
	s.apply(`bridge = [{ name = "b", in = [{ from = "stream" }], redis.server = %q }]`, redis.Addr)
	s.expect(good, "fine", "fine")
	for _, topic := range topics[:2] {
		if p := aside(); string(p.Payload) != topic || !bytes.Contains(p.Forward, []byte("the topic")) {
			t.Errorf("set aside %q with %q, want %q", p.Payload, p.Forward, topic)
		}
	}
}

// exchange has each of two locations publish twice, in turns, and fails unless both get each
// message as often as they should.
func exchange(t *testing.T, a, b embedded, echoes int) {
	watchers := []*watcher{watch(t, a.Addr(0), "t/#"), watch(t, b.Addr(0), "t/#")}
	for n := range 4 {
		kit.Publish(t, watchers[n%2].Client, "t/x", fmt.Sprint(n), 1, false)
		watchers[0].await(fmt.Sprint("t/x=", n))
		watchers[1].await(fmt.Sprint("t/x=", n))
	}
	for _, w := range watchers {
		for message, n := range w.counts() {
			if n > 1+echoes {
				t.Errorf("%s came %d times", message, n)
			}
		}
	}
}

// Each cluster writes and reads with bridges of their own, so only the marks can end the circle.
func TestClustersShareAStream(t *testing.T) {
	t.Parallel()
	for kind, settings := range map[string]func(*testing.T) string{
		"kafka": func(t *testing.T) string {
			return fmt.Sprintf("kafka.brokers = [%q]", remotes.Kafka(t, kfake.SeedTopics(1, "shared")).Addr)
		},
		"redis": func(t *testing.T) string { return fmt.Sprintf("redis.server = %q", remotes.Redis(t).Addr) },
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			a, b, server := embed(t), embed(t), settings(t)
			for _, c := range []embedded{a, b} {
				c.apply(
					`bridge = [{ name = "o", out = [{ filter = "t/#", to = "shared" }], %s }, { name = "i", in = [{ from = "shared" }], %[1]s }]`,
					server,
				)
			}
			exchange(t, a, b, 0)
		})
	}
}

// The receiver knows the sender's cluster from its client ID. The other way, the first cluster's
// mark is lost, and it gets one echo.
func TestRingWithOneUnmarkedLink(t *testing.T) {
	t.Parallel()
	a, b := embed(t), embed(t)
	const config = `bridge = [{ name = "next", out = [{ filter = "t/#" }], mqtt = { url = "mqtt://%s", version = %q } }]`
	a.apply(config, b.Addr(0), "5")
	b.apply(config, a.Addr(0), "3.1.1")
	exchange(t, a, b, 1)
}

func TestMarksThatPublishersWrite(t *testing.T) {
	t.Parallel()
	s, broker := embed(t), remotes.Mosquitto(t)
	retain(t, broker.Client, "t/ready=1")
	s.apply(`bridge = [{ name = "b", in = [{ from = "t/#" }], mqtt.url = "mqtt://%s" }]`, broker.Addr)
	here, aside := watch(t, s.Addr(0), "t/#"), watch(t, s.Addr(0), "$foxmq/refused/b/+")
	here.await("t/ready=1")
	send := func(c *client.Client, name string, properties []byte) error {
		answer := make(chan error, 1)
		err := c.Send(&mqtt.Publish{Topic: "t/" + name, Payload: []byte(name), QoS: 1, Forward: properties},
			func(err error) { answer <- err })
		if err != nil {
			return err
		}
		return <-answer
	}
	route := func(n int) (via mqtt.UserProperties) {
		for i := range n {
			via = via.Add(connector.ViaMark, fmt.Sprintf("%016x", i))
		}
		return via
	}
	for name, marks := range map[string][]byte{
		"far": route(connector.MaxRoute - 1), "too-far": route(connector.MaxRoute), "back": here.properties("t/ready"),
		"junk": mqtt.UserProperties(nil).Add(connector.ViaMark, strings.Repeat("x", 5000)+strings.Repeat(",a", 5000)),
	} {
		if err := send(broker.Client, name, marks); err != nil {
			t.Fatal(err)
		}
	}
	broker.Put("t/last", "1")
	if err := send(here.Client, "answer", here.properties("t/ready")); err != nil {
		t.Error(err)
	}
	if err := send(here.Client, "too-far", route(connector.MaxRoute)); err == nil {
		t.Error("a message that has passed too many clusters was taken")
	}
	here.once("t/ready=1", "t/far=far", "t/junk=junk", "t/last=1", "t/answer=answer")
	kit.Await(t, "one message to be set aside", func() bool { return len(aside.counts()) == 1 })
}
