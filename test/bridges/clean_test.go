package bridges_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
)

// cleanBridge takes the server, the version and the value of clean.
const cleanBridge = `[[bridge]]
name = "b"
in = [{ from = "down/#" }]
out = [{ filter = "up/#" }]

[bridge.mqtt]
url = %q
version = %q
clean = %q
birth = { topic = "up/state", payload = "online", qos = 1 }
will = { topic = "up/state", payload = "offline", qos = 1 }
`

func TestACleanBridgePassesOnOnlyRetainedValuesFromAnOutage(t *testing.T) {
	t.Parallel()
	edge, hub := start(t, 1), start(t, 1)
	down, up := edge.listen("down/#"), hub.listen("up/#")
	atEdge := kit.Dial(t, edge.Nodes[0].MQTT, client.Options{})
	atHub := kit.Dial(t, hub.Nodes[0].MQTT, client.Options{})
	edge.awaitCleanBridges()

	for n, c := range []struct{ version, clean string }{{"3.1.1", "in"}, {"5", "both"}, {"5", "out"}} {
		edge.apply(cleanBridge, hub.Nodes[0].MQTT, c.version, c.clean)
		if n > 0 {
			hub.expect(up, "up/state", "offline")
		}
		hub.expect(up, "up/state", "online")

		edge.run("", "pause", "b")
		hub.expect(up, "up/state", "offline")
		edge.say("up/gate", "old")
		hub.say("down/gate", "old")
		if c.clean != "in" {
			edge.await("b", "an empty backlog", func(b *bridge.Bridge) bool { return b.LagMessages == 0 })
		}

		// A retained message keeps the later ones in the backlog.
		kit.Publish(t, atEdge, "up/mode", c.clean, 1, true)
		kit.Publish(t, atHub, "down/mode", c.clean, 1, true)
		edge.say("up/mode", "old")

		edge.run("", "resume", "b")
		hub.expect(up, "up/state", "online")
		if c.clean == "in" {
			hub.expect(up, "up/gate", "old")
		}
		hub.expect(up, "up/mode", c.clean)
		if c.clean == "in" {
			hub.expect(up, "up/mode", "old")
		}
		if c.clean == "out" {
			edge.expect(down, "down/gate", "old")
		}
		edge.expect(down, "down/mode", c.clean)

		edge.say("up/mode", "new")
		hub.expect(up, "up/mode", "new")
		hub.say("down/gate", "new")
		edge.expect(down, "down/gate", "new")
		edge.await("b", "the acknowledgement", idle)
	}
}

func TestABridgeDropsOnlyQoS0InAnOutage(t *testing.T) {
	t.Parallel()
	edge, hub := start(t, 1), start(t, 1)
	up := hub.listen("up/#")
	edge.awaitLevel(level.ImportedBridges)
	edge.apply(`[[bridge]]
		name = "b"
		key = "client"
		out = [{ filter = "up/set", max-qos = 0 }, { filter = "up/#" }]
		[bridge.mqtt]
		url = %q
		queue-qos0 = false
		birth = { topic = "up/state", payload = "online", qos = 1 }
		will = { topic = "up/state", payload = "offline", qos = 1 }`, hub.Nodes[0].MQTT)
	hub.expect(up, "up/state", "online")

	edge.run("", "pause", "b")
	hub.expect(up, "up/state", "offline")
	device := kit.Dial(t, edge.Nodes[0].MQTT, client.Options{ClientID: "device"})
	kit.Publish(t, device, "up/alarm", "kept", 1, false)
	kit.Publish(t, device, "up/alarm", "published at QoS 0", 0, false)
	kit.Publish(t, device, "up/set", "lowered to QoS 0", 1, false)
	kit.Publish(t, device, "up/mode", "replaced", 0, true)
	kit.Publish(t, device, "up/mode", "present", 0, true)
	kit.Publish(t, device, "up/alarm", "last", 1, false)

	edge.Kill(0)
	edge.Restart(0)
	edge.WaitReady(0)
	edge.run("", "resume", "b")
	hub.expect(up, "up/state", "online")
	hub.expect(up, "up/alarm", "kept")
	hub.expect(up, "up/mode", "present")
	hub.expect(up, "up/alarm", "last")

	edge.say("up/set", "new")
	hub.expect(up, "up/set", "new")
}

// Otherwise the next message would find the connection dead, and be lost with it.
func TestAnIdleCleanBridgeReconnects(t *testing.T) {
	t.Parallel()
	edge, hub := start(t, 1), start(t, 1)
	up := hub.listen("up/#")
	edge.apply(`[[bridge]]
		name = "b"
		out = [{ filter = "up/#" }]
		mqtt = { url = %q, client-id = "edge", clean = "out" }`, hub.Nodes[0].MQTT)
	edge.retain("up/mode", "on")
	hub.expect(up, "up/mode", "on")
	edge.await("b", "the acknowledgement", idle)

	rival := kit.Dial(t, hub.Nodes[0].MQTT, client.Options{ClientID: "edge"})
	kit.Await(t, "the bridge to return", func() bool { return pace.Closed(rival.Done()) })
	edge.await("b", "the new connection", idle)
	edge.say("up/gate", "new")
	hub.expect(up, "up/gate", "new")
}

// A node without a quorum admits a client with a clean session, and keeps its messages for later.
func TestACleanBridgeWaitsForTheOtherClustersQuorum(t *testing.T) {
	t.Parallel()
	edge, hub := start(t, 1), start(t, 2)
	up := hub.listen("up/#")
	edge.awaitCleanBridges()
	hub.Kill(1)

	edge.apply(`[[bridge]]
		name = "b"
		out = [{ filter = "up/#" }]
		retry-max = "100ms"
		mqtt = { url = %q, clean = "both", timeout = "1s" }`, hub.Nodes[0].MQTT)
	edge.retain("up/mode", "on")
	edge.await("b", "the cause", func(b *bridge.Bridge) bool { return strings.Contains(b.Problem, "lack a quorum") })
	edge.say("up/gate", "old")

	hub.Restart(1)
	hub.expect(up, "up/mode", "on")
	edge.await("b", "the acknowledgement", func(b *bridge.Bridge) bool { return idle(b) && b.Refused == 0 })
	edge.say("up/gate", "new")
	hub.expect(up, "up/gate", "new")
}

func TestACleanBridgeSetsABadRetainedMessageAside(t *testing.T) {
	b := startClosingBroker(t, "out = [{ filter = '#' }]", "clean = 'out'")
	b.retain("gate", "shut")
	b.passes("shut retained")
	b.say("gate", "open")
	b.passes("open")
	b.await("b", "the acknowledgement", idle)
	b.retain("mode", "private")
	b.setsAside(1)

	// Other bridges would repeat this one, without the retain flag, to see whether the broker works.
	b.retain("gate", "locked")
	b.passes("locked retained")
	b.await("b", "the acknowledgement", idle)
	b.retain("mode", "private")
	b.setsAside(2)

	if got := b.got.all(); !slices.Equal(got, []string{"shut retained", "open", "locked retained"}) {
		t.Errorf("an old command was repeated: %q", got)
	}
}

func (s *location) retain(topic, payload string) {
	s.t.Helper()
	kit.Publish(s.t, kit.Dial(s.t, s.Nodes[s.at].MQTT, client.Options{}), topic, payload, 1, true)
}

func (s *location) awaitCleanBridges() { s.awaitLevel(level.CleanBridges) }

func (s *location) awaitLevel(wanted uint64) {
	s.Nodes[0].Await("the level for the bridge's keys", func() bool {
		status, _ := s.Status(0)
		return status.Node.Level.Level >= wanted
	})
}
