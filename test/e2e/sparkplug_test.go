package e2e

import (
	"maps"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestSparkplugBirthsAreRetainedAtTheirOwnIndex(t *testing.T) {
	t.Parallel()
	const (
		prefix      = "$sparkplug/certificates/"
		node, dev   = "spBv1.0/plant/NBIRTH/edge", "spBv1.0/plant/DBIRTH/edge/pump"
		permissions = "default = 'allow'\n[permissions.'*']\ntopic = [{ filter = 'spBv1.0/secret/#', allowed = ['publish'] },\n" +
			"{ filter = 'spBv1.0/closed/#', allowed = ['subscribe'] }]\n"
	)
	c := startRisen(t, cluster.Config{
		Nodes: 4, Flags: []string{"--sparkplug"}, Files: map[string]string{"permissions.toml": permissions},
	})
	ordered := mqtt.UserProperties(nil).Add("foxmq-order", "1")
	live := kit.Connect(t, c.Nodes[1].MQTT, mqtt.Connect{CleanStart: true, UserProperties: ordered})
	live.Expect("SUBACK 00 00", &mqtt.Subscribe{
		PacketID:       1,
		Subscriptions:  []mqtt.Subscription{{Filter: node}, {Filter: prefix + node}},
		UserProperties: ordered,
	})
	live.MustSend(&mqtt.Publish{Topic: node, Payload: []byte("old"), QoS: 1, PacketID: 1})
	positions := map[string]map[string]string{}
	for range 3 {
		switch p := live.MustNext().(type) {
		case *mqtt.Publish:
			positions[p.Topic] = maps.Collect(mqtt.UserProperties(p.Forward).All())
		case *mqtt.Puback:
			positions["ack"] = maps.Collect(p.UserProperties.All())
		}
	}
	birth := positions[node]
	if birth["foxmq-index"] == "" || birth["foxmq-index"] != positions[prefix+node]["foxmq-index"] ||
		!maps.Equal(birth, positions["ack"]) {
		t.Errorf("the positions are %v", positions)
	}

	edge := connectPaho(t, c.Nodes[0], "edge", true)
	for _, topic := range []string{
		node, dev, "spBv1.0/secret/NBIRTH/edge", node + "/x", "spBv1.0//NBIRTH/edge", "spBv1.0/plant/NDATA/edge",
	} {
		edge.await(edge.Publish(topic, 0, false, "new"))
	}
	edge.publish("spBv1.0/plant/NDEATH/edge", "x")
	c.Kill(0)

	host := connectPaho(t, c.Nodes[2], "host", true)
	host.publish("caught/up", "x")
	host.granted(prefix + "#")
	host.granted("end")
	for _, birth := range []string{dev, node} {
		if m := host.expect(prefix + birth); string(m.Payload()) != "new" || !m.Retained() {
			t.Errorf("the certificate of %s is %q, retained %t", birth, m.Payload(), m.Retained())
		}
	}
	host.publish("end", "x")
	host.expect("end")
	forger := kit.Connect(t, c.Nodes[3].MQTT, mqtt.Connect{CleanStart: true})
	forger.Expect("PUBACK 87", &mqtt.Publish{
		Topic: prefix + node, Payload: []byte("forged"), Retain: true, QoS: 1, PacketID: 1,
	})
	forger.Expect("PUBACK 87", &mqtt.Publish{Topic: prefix + node, QoS: 1, PacketID: 1})
	forger.Expect("PUBACK", &mqtt.Publish{Topic: prefix + node, Retain: true, QoS: 1, PacketID: 1})

	// All that concerns a certificate needs the same right to its birth.
	forger.Expect("PUBACK 87", &mqtt.Publish{
		Topic: prefix + "spBv1.0/closed/NBIRTH/edge", Retain: true, QoS: 1, PacketID: 1,
	})
	probe := mqtt.UserProperties(nil).Add("foxmq-if", "absent "+prefix+"spBv1.0/secret/NBIRTH/edge")
	forger.Expect("PUBACK 87", &mqtt.Publish{Topic: "probe", Forward: probe, QoS: 1, PacketID: 1})
	forger.Expect("SUBACK 87 87 00", &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
		{Filter: "$share/g/" + prefix + "#"},
		{Filter: "$share/g/$sparkplug/#"},
		{Filter: "$share/g/" + prefix + "spBv1.0/plant/#"},
	}})
}
