package broker_test

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
)

func asBridge(c *mqtt.Connect) { c.Bridge = true }

// withState is the will of a bridge, whose client id is its name.
func withState(c *mqtt.Connect) {
	c.Will = &mqtt.Will{
		Topic: "$SYS/broker/connection/" + c.ClientID + "/state", Payload: []byte("0"), QoS: 1, Retain: true,
	}
}

// A bridge gets nothing back that it has sent, and RETAIN as it was published.
func TestABridgeGetsWhatOthersSend(t *testing.T) {
	for name, says := range map[string]func(*mqtt.Connect){"by its level": asBridge, "by its will": withState} {
		t.Run(name, func(t *testing.T) {
			for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311} {
				for _, clean := range []bool{true, false} {
					play(t, broker.Config{MaxSessionExpiry: time.Hour}, func(k *kit) {
						other := k.join("other", v)
						bridge := k.join("bridge", v, says, func(c *mqtt.Connect) { c.CleanStart = clean })
						bridge.ask(1, mqtt.Subscription{Filter: "#"}, mqtt.Subscription{Filter: "$share/group/none"})
						bridge.gets("SUBACK #1 00 00")
						bridge.publish("a", "mine", 0, 0)
						other.retain("a", "kept")
						other.publish("a", "passing", 0, 0)
						bridge.gets(`PUBLISH a "kept" retain`, `PUBLISH a "passing"`)
					})
				}
			}
		})
	}
}

// A bridge says under its own client id whether it is connected, and nothing else about the system.
func TestABridgesState(t *testing.T) {
	inVersions(t, func(k *kit, v mqtt.Version) {
		watcher := k.join("watcher", v)
		watcher.subscribe("$SYS/broker/connection/#")
		bridge := k.join("bridge", v, withState)
		bridge.publish("$SYS/broker/connection/bridge/state", "1", 1, 1)
		bridge.gets("PUBACK #1")
		bridge.hangUp()
		watcher.gets(`PUBLISH $SYS/broker/connection/bridge/state "1" q1 #1`,
			`PUBLISH $SYS/broker/connection/bridge/state "0" q1 #2`)
		liar := k.dial("liar", v)
		liar.connect(withWill("$SYS/broker/connection/bridge/state"))
		liar.gets("CONNACK 87", "closed")
	})
}

// What a bridge may not publish does not keep back what comes behind it.
func TestADeniedPublishDoesNotDisconnectABridge(t *testing.T) {
	config := generous
	loginsOf(&config).permissions = reserved
	for _, clean := range []bool{true, false} {
		play(t, config, func(k *kit) {
			watcher := k.join("watcher", mqtt.V311)
			watcher.subscribe("+")
			bridge := k.join("bridge", mqtt.V311, asBridge, func(c *mqtt.Connect) { c.CleanStart = clean })
			for qos := range byte(3) {
				bridge.publish("private", "x", qos, uint16(qos))
			}
			bridge.gets("PUBACK #1", "PUBREC #2")
			bridge.pubrel(2)
			bridge.gets("PUBCOMP #2")
			bridge.publish("public", "y", 2, 2)
			bridge.gets("PUBREC #2")
			watcher.gets(`PUBLISH public "y" q2 #1`)
		})
	}
}
