package broker_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

// wantOrder subscribes and asks for each message's place.
func (p *peer) wantOrder(id uint16, subscriptions ...mqtt.Subscription) {
	p.send(&mqtt.Subscribe{
		PacketID: id, Subscriptions: subscriptions,
		UserProperties: mqtt.UserProperties(nil).Add("other", "x").Add("foxmq-order", "1"),
	})
}

func TestPositionsAreSentOnRequest(t *testing.T) {
	play(t, usual, func(k *kit) {
		pub, sub, other := k.join("pub", mqtt.V5), k.join("sub", mqtt.V5), k.join("other", mqtt.V5)
		other.subscribe("#")
		sub.ask(1, mqtt.Subscription{Filter: "plain"})
		sub.wantOrder(2, mqtt.Subscription{Filter: "a/#", QoS: 1})
		sub.ask(3, mqtt.Subscription{Filter: "a/b"})
		sub.gets("SUBACK #1 00", "SUBACK #2 01", "SUBACK #3 00")
		pub.publish("a/b", "x", 0, 0)
		pub.publish("plain", "y", 0, 0)
		time.Sleep(1500 * time.Millisecond)
		pub.publish("a/c", "z", 1, 1)
		sub.gets(`PUBLISH a/b "x" index=4 time=2000-01-01T00:00:00.000000000Z`, `PUBLISH plain "y"`,
			`PUBLISH a/c "z" q1 #1 index=6 time=2000-01-01T00:00:01.500000000Z`)
		other.gets(`PUBLISH a/b "x"`, `PUBLISH plain "y"`, `PUBLISH a/c "z" q1 #1`)
		sub.ask(4, mqtt.Subscription{Filter: "a/#"}) // not any more
		k.settle()
		pub.publish("a/b", "x", 0, 0)
		sub.gets("SUBACK #4 00", `PUBLISH a/b "x"`)
	})
}

func TestPositionsCannotBeForged(t *testing.T) {
	play(t, usual, func(k *kit) {
		pub, sub, other := k.join("pub", mqtt.V5), k.join("sub", mqtt.V5), k.join("other", mqtt.V5)
		sub.wantOrder(1, mqtt.Subscription{Filter: "#"})
		other.subscribe("#")
		sub.gets("SUBACK #1 00")
		forward := mqtt.Forwarded{
			ContentType: "text",
			UserProperties: mqtt.UserProperties(nil).Add("foxmq-index", "7").Add("foxmq-else", "1").Add("foxmq-time",
				"8"),
		}
		pub.send(&mqtt.Publish{Topic: "a", Forward: forward.Append(nil)})
		sub.gets(`PUBLISH a "" type=text else=1 index=4 time=2000-01-01T00:00:00.000000000Z`)
		other.gets(`PUBLISH a "" type=text index=7 else=1 time=8`)
	})
}

func TestARetainedMessageHasItsPosition(t *testing.T) {
	play(t, usual, func(k *kit) {
		pub, sub := k.join("pub", mqtt.V5), k.join("sub", mqtt.V5)
		pub.send(&mqtt.Publish{Topic: "a", Payload: []byte("x"), Retain: true})
		k.settle()
		time.Sleep(time.Minute)
		pub.publish("b", "", 0, 0)
		k.settle()
		sub.wantOrder(1, mqtt.Subscription{Filter: "#"})
		sub.gets("SUBACK #1 00", `PUBLISH a "x" retain index=3 time=2000-01-01T00:00:00.000000000Z`)
	})
}

// What is not ordered yet has no place, whatever its publisher says.
func TestNoPositionDuringAStall(t *testing.T) {
	play(t, local, func(k *kit) {
		pub, sub := k.join("pub", mqtt.V5), k.join("sub", mqtt.V5)
		sub.wantOrder(1, mqtt.Subscription{Filter: "#"})
		sub.gets("SUBACK #1 00")
		k.stream.stall()
		pub.send(&mqtt.Publish{Topic: "a", Forward: mqtt.UserProperties(nil).Add("foxmq-index", "7")})
		sub.gets(`PUBLISH a "" unordered=1`)
	})
}

func TestAPersistentSessionIsToldPositionsToo(t *testing.T) {
	config := usual
	config.MaxSessionExpiry = time.Hour
	play(t, config, func(k *kit) {
		k.stream.rise(t)
		pub, sub := k.join("pub", mqtt.V5), k.begin("sub", mqtt.V5)
		for qos := range byte(2) {
			pub.send(&mqtt.Publish{
				Topic: "kept/" + string('0'+qos), Payload: []byte("x"), Retain: true, QoS: qos, PacketID: 1,
			})
		}
		k.settle()
		time.Sleep(time.Second)
		sub.wantOrder(1, mqtt.Subscription{Filter: "#", QoS: 1})
		got := sub.take()
		slices.Sort(got[1:]) // the one is sent by the stream, the other at the reader's pace
		want := []string{
			"SUBACK #1 01", `PUBLISH kept/0 "x" retain index=4 time=2000-01-01T00:00:00.000000000Z`,
			`PUBLISH kept/1 "x" q1 #1 retain index=5 time=2000-01-01T00:00:00.000000000Z`,
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		sub.puback(1)
		k.settle()
		sub.hangUp()
		k.settle()
		pub.publish("a", "y", 1, 2)
		k.settle()
		var place uint64
		_ = k.stream.Do(func(m *replica.Machine) { place = m.Index() })
		time.Sleep(time.Minute)
		sub = k.come("sub", mqtt.V5)
		sub.gets(present, fmt.Sprintf(`PUBLISH a "y" q1 #2 index=%d time=2000-01-01T00:00:01.000000000Z`, place))
	})
}

func TestASharedSubscriptionIsToldPositionsToo(t *testing.T) {
	play(t, usual, func(k *kit) {
		k.stream.rise(t)
		pub, sub := k.join("pub", mqtt.V5), k.join("sub", mqtt.V5)
		sub.wantOrder(1, mqtt.Subscription{Filter: "$share/g/a", QoS: 1})
		sub.gets("SUBACK #1 01")
		pub.publish("a", "x", 1, 1)
		sub.gets(`PUBLISH a "x" q1 #1 index=5 time=2000-01-01T00:00:00.000000000Z`)
	})
}

func TestPositionsOfReplicatedSubscriptionsNeedTheirLevel(t *testing.T) {
	play(t, usual, func(k *kit) {
		pub, sub := k.join("pub", mqtt.V5), k.join("sub", mqtt.V5)
		sub.wantOrder(1, mqtt.Subscription{Filter: "$share/g/a"}, mqtt.Subscription{Filter: "b"})
		sub.gets("SUBACK #1 83 00")
		sub.wantOrder(2, mqtt.Subscription{Filter: "$share/g/a"})
		sub.gets("SUBACK #2 83")
		pub.publish("a", "", 0, 0)
		sub.gets()
		if s := k.broker.Stats(); s.RefusedFilters != 2 {
			t.Errorf("%d filters were refused", s.RefusedFilters)
		}
	})
}
