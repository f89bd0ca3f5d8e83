package broker_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/fair"
	nodememory "github.com/foxmq/foxmq/internal/util/memory"
)

// playPass is play on a lone node that passes messages on. Its clients speak MQTT 3.1.1.
func playPass(t *testing.T, script func(k *kit, pub *peer)) {
	config := broker.Config{
		StallDispatchLocal: true, StallDispatchPass: true, Alone: yes, MaxSessionExpiry: time.Hour,
		Level: func() uint64 { return level.Highest },
	}
	play(t, config, func(k *kit) {
		k.stream.rise(t)
		script(k, k.join("pub", mqtt.V311))
	})
}

// withSession connects a client that wants a persistent session, and checks its first packets.
func (k *kit) withSession(name string, want ...string) *peer {
	k.t.Helper()
	p := k.dial(name, mqtt.V311)
	p.connect(func(c *mqtt.Connect) { c.CleanStart = false })
	k.settle()
	time.Sleep(time.Second)
	p.gets(want...)
	return p
}

func TestQoS0IsPassedOnToAllSubscribersAndNeverComesAgain(t *testing.T) {
	playPass(t, func(k *kit, pub *peer) {
		clean, member := k.join("clean", mqtt.V311), k.join("member", mqtt.V311)
		persistent := k.withSession("persistent", "CONNACK 00")
		clean.subscribe("lamp")
		persistent.subscribe("lamp", "+")
		member.subscribe("$share/g/lamp")

		k.stream.freeze()
		pub.publish("lamp", "unnoticed", 0, 0)
		k.settle()
		k.stream.stall()
		pub.publish("lamp", "on", 0, 0)
		for _, p := range []*peer{clean, persistent, member} {
			p.gets(`PUBLISH lamp "unnoticed"`, `PUBLISH lamp "on"`)
		}

		late := k.join("late", mqtt.V311)
		late.subscribe("lamp")
		k.stream.resume()
		for _, p := range []*peer{clean, persistent, member, late} {
			p.gets()
		}
	})
}

func TestPassedMessagesNeedNoRoomInTheStream(t *testing.T) {
	playPass(t, func(k *kit, pub *peer) {
		k.stream.stall()
		k.stream.limit(0)
		sub := k.join("sub", mqtt.V311)
		sub.subscribe("lamp")

		pub.retain("lamp", "on")
		pub.publish("lamp", "off", 0, 0)
		sub.gets(`PUBLISH lamp "on"`, `PUBLISH lamp "off"`)

		k.stream.limit(10)
		k.stream.resume()
		sub.gets()
	})
}

func TestAMessageThatCannotBeRetainedIsPassedOn(t *testing.T) {
	playPass(t, func(k *kit, pub *peer) {
		sub := k.join("sub", mqtt.V311)
		sub.subscribe("lamp")
		k.broker.SetPressure(nodememory.Short)
		pub.retain("lamp", "on")
		sub.gets(`PUBLISH lamp "on"`)
		sub.subscribe("+")
	})
}

func TestANewSubscriberGetsTheRetainedMessageThatWasPassedOn(t *testing.T) {
	playPass(t, func(k *kit, pub *peer) {
		pub.retain("lamp", "old")
		pub.retain("fan", "old")
		k.stream.stall()
		pub.retain("lamp", "replaced")
		pub.retain("lamp", "new")
		pub.retain("fan", "")

		sub := k.join("sub", mqtt.V311)
		sub.ask(1, mqtt.Subscription{Filter: "+"})
		sub.gets("SUBACK #1 00", `PUBLISH lamp "new" retain`)
		k.stream.resume()
		sub.gets()

		sub.ask(2, mqtt.Subscription{Filter: "+"})
		sub.gets("SUBACK #2 00", `PUBLISH lamp "new" retain`)
	})
}

func TestAPersistentSubscriberGetsRetainedValuesOnceAndFirst(t *testing.T) {
	for _, noticed := range []bool{false, true} {
		playPass(t, func(k *kit, pub *peer) {
			pub.send(&mqtt.Publish{Topic: "lamp", Payload: []byte("old"), Retain: true, QoS: 1, PacketID: 1})
			pub.gets("PUBACK #1")
			sub := k.withSession("sub", "CONNACK 00")

			k.stream.freeze()
			if noticed {
				k.stream.stall()
			}
			sub.ask(1, mqtt.Subscription{Filter: "lamp", QoS: 1})
			k.settle()
			k.stream.stall()
			time.Sleep(time.Second)
			sub.gets(`PUBLISH lamp "old" retain`)

			pub.retain("lamp", "on")
			pub.publish("lamp", "off", 0, 0)
			sub.gets(`PUBLISH lamp "on"`, `PUBLISH lamp "off"`)
			k.stream.resume()
			sub.gets("SUBACK #1 01")

			sub.ask(2, mqtt.Subscription{Filter: "lamp"})
			sub.gets("SUBACK #2 00", `PUBLISH lamp "on" retain`)
		})
	}
}

func TestAPersistentSubscriberGetsOnlyTheValuesThatWereNotPassedOnLater(t *testing.T) {
	playPass(t, func(k *kit, pub *peer) {
		sub := k.withSession("sub", "CONNACK 00")
		k.stream.stall()
		pub.retain("fan", "on")
		pub.send(&mqtt.Publish{Topic: "lamp", Payload: []byte("on"), Retain: true, QoS: 1, PacketID: 1})
		k.settle()

		sub.ask(1, mqtt.Subscription{Filter: "+", QoS: 1})
		sub.gets(`PUBLISH fan "on" retain`)
		pub.publish("fan", "off", 0, 0)
		sub.gets(`PUBLISH fan "off"`)

		k.stream.resume()
		sub.gets("SUBACK #1 01", `PUBLISH lamp "on" q1 #1 retain`)
	})
}

func TestManyRetainedValuesComeOnceDespiteAStall(t *testing.T) {
	playPass(t, func(k *kit, pub *peer) {
		const count = 3000
		for i := range count {
			pub.send(&mqtt.Publish{Topic: fmt.Sprint("t/", i), Payload: []byte("v"), Retain: true, QoS: 1, PacketID: 1})
			pub.gets("PUBACK #1")
		}
		sub := k.withSession("sub", "CONNACK 00")

		k.stream.stall()
		sub.ask(1, mqtt.Subscription{Filter: "t/#", QoS: 1})
		if got := len(sub.take()); got != count {
			t.Errorf("%d values come during the stall", got)
		}

		k.stream.resume()
		time.Sleep(time.Second)
		sub.gets("SUBACK #1 01")
		pub.publish("t/0", "new", 1, 1)
		sub.gets(fmt.Sprintf(`PUBLISH t/0 "new" q1 #%d`, count+1))
	})
}

func TestNothingIsPassedOnAfterUnsubscribe(t *testing.T) {
	playPass(t, func(k *kit, pub *peer) {
		sub := k.withSession("sub", "CONNACK 00")
		sub.subscribe("lamp")

		k.stream.stall()
		sub.ask(1, mqtt.Subscription{Filter: "fan"})
		sub.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"lamp", "fan"}})
		k.settle()
		pub.publish("lamp", "on", 0, 0)
		pub.publish("fan", "on", 0, 0)
		sub.gets()

		sub.ask(3, mqtt.Subscription{Filter: "lamp"})
		k.settle()
		pub.publish("lamp", "off", 0, 0)
		sub.gets(`PUBLISH lamp "off"`)
	})
}

func TestAResentMessageIsDeliveredEarlyOnce(t *testing.T) {
	for _, qos := range []byte{1, 2} {
		playPass(t, func(k *kit, _ *peer) {
			sub := k.join("sub", mqtt.V311)
			sub.subscribe("door")
			pub := k.withSession("key", "CONNACK 00")

			k.stream.stall()
			pub.publish("door", "toggle", qos, 1)
			sub.gets(`PUBLISH door "toggle"`)
			pub.hangUp()
			time.Sleep(time.Second)

			pub = k.withSession("key", "CONNACK 00 session present")
			pub.send(&mqtt.Publish{Topic: "door", Payload: []byte("toggle"), QoS: qos, PacketID: 1, Dup: true})
			sub.gets()
			pub.send(&mqtt.Publish{Topic: "door", Payload: []byte("toggle"), QoS: qos, PacketID: 2, Dup: true})
			sub.gets(`PUBLISH door "toggle"`) // its first attempt was lost

			k.stream.resume()
			sub.gets()
		})
	}
}

func TestAMessageThatWasOrderedBeforeTheStallIsNotDeliveredEarlyAgain(t *testing.T) {
	playPass(t, func(k *kit, _ *peer) {
		sub := k.join("sub", mqtt.V311)
		pub := k.withSession("key", "CONNACK 00")
		pub.publish("door", "toggle", 2, 1)
		pub.gets("PUBREC #1")
		pub.hangUp()
		time.Sleep(time.Second)
		sub.subscribe("door")

		k.stream.stall()
		pub = k.withSession("key", "CONNACK 00 session present")
		pub.send(&mqtt.Publish{Topic: "door", Payload: []byte("toggle"), QoS: 2, PacketID: 1, Dup: true})
		sub.gets()
	})
}

func TestOnlyAnEarlierWillHoldsUpItsTopic(t *testing.T) {
	playPass(t, func(k *kit, _ *peer) {
		sub := k.join("sub", mqtt.V311)
		sub.subscribe("state")

		k.stream.stall()
		lamp := k.join("lamp", mqtt.V311, withWill("state"))
		lamp.publish("state", "online", 0, 0)
		sub.gets(`PUBLISH state "online"`)

		lamp.hangUp()
		time.Sleep(time.Second)
		k.join("lamp", mqtt.V311, withWill("state")).publish("state", "back", 0, 0)
		sub.gets()
	})
}

func TestALoneNodeAdmitsPersistentSessionsDuringAStall(t *testing.T) {
	playPass(t, func(k *kit, pub *peer) {
		old := k.withSession("old", "CONNACK 00")
		old.subscribe("lamp")
		old.hangUp()
		time.Sleep(time.Second)

		k.stream.stall()
		old = k.withSession("old", "CONNACK 00 session present")
		fresh, member := k.withSession("fresh", "CONNACK 00"), k.join("member", mqtt.V311)
		fresh.ask(1, mqtt.Subscription{Filter: "lamp", QoS: 1})
		member.ask(1, mqtt.Subscription{Filter: "$share/g/lamp"})
		k.settle()

		pub.publish("lamp", "on", 0, 0)
		for _, p := range []*peer{old, fresh, member} {
			p.gets(`PUBLISH lamp "on"`)
		}

		k.stream.resume()
		fresh.gets("SUBACK #1 01")
		member.gets("SUBACK #1 00")
		pub.publish("lamp", "off", 1, 1)
		old.gets(`PUBLISH lamp "off" q1 #1`)
		fresh.gets(`PUBLISH lamp "off" q1 #1`)
	})
}

func TestASessionThatWasAdmittedEarlyLosesNoWaitingMessage(t *testing.T) {
	playPass(t, func(k *kit, pub *peer) {
		sub := k.withSession("sub", "CONNACK 00")
		sub.subscribe("lamp")
		sub.hangUp()
		time.Sleep(time.Second)
		pub.publish("lamp", "before", 1, 1)
		pub.gets("PUBACK #1")

		k.stream.stall()
		sub = k.withSession("sub", "CONNACK 00 session present")
		pub.publish("lamp", "during", 1, 2)
		pub.gets()
		sub.gets()

		k.stream.resume()
		pub.gets("PUBACK #2")
		sub.gets("closed")
		k.withSession("sub", "CONNACK 00 session present", `PUBLISH lamp "before" q1 #1`, `PUBLISH lamp "during" q1 #2`)
	})
}

func TestASessionThatWaitsToBeCleanedIsNotPresent(t *testing.T) {
	playPass(t, func(k *kit, _ *peer) {
		k.withSession("sub", "CONNACK 00").hangUp()
		time.Sleep(time.Second)

		k.stream.stall()
		k.stream.seal()
		k.join("sub", mqtt.V311)
		k.withSession("sub", "CONNACK 00")
	})
}

func TestAMemberOfAClusterAdmitsNoPersistentSessionDuringAStall(t *testing.T) {
	config := broker.Config{StallDispatchLocal: true, StallDispatchPass: true, MaxSessionExpiry: time.Hour}
	play(t, config, func(k *kit) {
		k.stream.stall()
		k.withSession("sub")
	})
}

func TestAPassedMessageDoesNotOvertakeTheWillThatItRevokes(t *testing.T) {
	playPass(t, func(k *kit, _ *peer) {
		sub := k.join("sub", mqtt.V311)
		sub.ask(1, mqtt.Subscription{Filter: "state"})
		sub.gets("SUBACK #1 00")
		lamp := k.join("lamp", mqtt.V311, withWill("state"))

		k.stream.stall()
		lamp.hangUp()
		time.Sleep(time.Second)
		k.join("lamp", mqtt.V311, withWill("state")).publish("state", "online", 0, 0)
		sub.gets()

		k.stream.resume()
		sub.gets(`PUBLISH state "gone"`, `PUBLISH state "online"`)
	})
}

func TestABridgesMessageIsPassedOnAndNoOvertakenOneFollows(t *testing.T) {
	playPass(t, func(k *kit, _ *peer) {
		clean, persistent := k.join("clean", mqtt.V311), k.withSession("persistent", "CONNACK 00")
		clean.subscribe("lamp")
		persistent.subscribe("lamp")
		overtaken := func(cmd command.Command) bool {
			in, ok := cmd.(*command.Import)
			return ok && string(in.Message.Payload) == "on"
		}
		order := func(all ...command.Command) {
			_, _ = k.broker.OrderImports(context.Background(), fair.Key{}, overtaken, all...)
		}
		lamp := func(payload string) command.Message { return command.Message{Topic: "lamp", Payload: []byte(payload)} }
		order(&command.SetBridges{Specs: []command.BridgeSpec{{Name: "b", Config: "x"}}})
		order(&command.SteerBridge{Name: "b"})

		var term uint64
		_ = k.stream.Do(func(m *replica.Machine) { term = m.Bridges().All[0].Term })
		order(&command.Import{Name: "b", Term: term, Message: lamp("before")})

		k.stream.freeze()
		go order(&command.Import{Name: "b", Term: term, Message: lamp("on")},
			&command.Import{Name: "b", Term: term, Message: lamp("acknowledged")})
		time.Sleep(time.Second)
		k.stream.stall()
		k.broker.PassOn("bridge", lamp("off"))
		k.stream.resume()

		for _, p := range []*peer{clean, persistent} {
			p.gets(`PUBLISH lamp "before"`, `PUBLISH lamp "off"`, `PUBLISH lamp "acknowledged"`)
		}
	})
}

func TestInAClusterAnEarlierWillMayBeUnknown(t *testing.T) {
	play(t, broker.Config{StallDispatchLocal: true, StallDispatchPass: true}, func(k *kit) {
		sub := k.join("sub", mqtt.V311)
		sub.subscribe("state")

		k.stream.stall()
		k.join("lamp", mqtt.V311, withWill("state")).publish("state", "online", 0, 0)
		sub.gets()

		k.stream.resume()
		sub.gets(`PUBLISH state "online"`)
	})
}
