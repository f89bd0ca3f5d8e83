package bridges_test

import (
	"bytes"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/sides"
)

// Each cluster sends everything to the next one. An echo would come before the message from the cluster behind.
func TestRingOfClusters(t *testing.T) {
	t.Parallel()
	ring := []*site{start(t, 1), start(t, 1), start(t, 1)}
	for i, s := range ring {
		s.apply(`bridge = [{ name = "next", out = [{ filter = "#" }], mqtt.url = "mqtt://%s" }]`, ring[(i+1)%len(ring)].Nodes[0].MQTT)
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
		s, broker := start(t, 1), sides.Mosquitto(t)
		kit.Publish(t, kit.Dial(t, s.Nodes[0].MQTT, client.Options{}), "both/kept", "ours", 1, true)
		kit.Publish(t, broker.Client, "both/kept", "theirs", 1, true)
		kit.Publish(t, broker.Client, "both/new", "theirs", 1, true)
		next := s.listen("both/#")
		s.expect(next, "both/kept", "ours")
		s.apply(`bridge = [{ name = "b", out = [{ filter = "both/#" }], in = [{ from = "both/#" }], mqtt = { url = "mqtt://%s", version = %q } }]`,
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
	s, redis := start(t, 1), sides.Redis(t)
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
