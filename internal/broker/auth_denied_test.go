package broker_test

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

var forgiving = broker.Config{
	Logins: &fakeLogins{permissions: reserved}, DropDenied: true, IgnoreDenied: true, StrictText: true,
	MaxPayloadSize: 20, MaxTopicLevels: 3, MaxSessionExpiry: time.Hour,
}

func (k *kit) hasDropped(reason loss.Reason, want uint64) {
	k.t.Helper()
	k.settle()
	if got := k.broker.Losses().Snapshot()[reason]; got.Count != want {
		k.t.Errorf("dropped %+v, want %d", got, want)
	}
}

func TestDroppedPublishesAreAcknowledgedInOrder(t *testing.T) {
	for name, payload := range map[string]string{
		"private": "x", "$SYS/x": "x", "a/b/c/d": "x", "line\r": "x", "long": "more than twenty bytes",
	} {
		for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311} {
			for _, clean := range []bool{true, false} {
				play(t, forgiving, func(k *kit) {
					watcher := k.join("watcher", v)
					watcher.subscribe("#")
					plug := k.join("plug", v, withWill("private"), func(c *mqtt.Connect) { c.CleanStart = clean })
					plug.publish(name, payload, 1, 9)
					plug.gets("PUBACK #9")

					k.stream.freeze()
					plug.publish("public", "first", 1, 1)
					plug.publish(name, payload, 0, 0)
					plug.publish(name, payload, 1, 2)
					plug.publish(name, payload, 2, 3)
					plug.send(&mqtt.Pingreq{})
					plug.gets("PINGRESP")
					k.stream.resume()
					plug.gets("PUBACK #1", "PUBACK #2", "PUBREC #3")

					plug.pubrel(3)
					plug.gets("PUBCOMP #3")
					plug.publish("public", "second", 2, 3)
					plug.gets("PUBREC #3")
					plug.hangUp()
					watcher.gets(`PUBLISH public "first" q1 #1`, `PUBLISH public "second" q2 #2`)
					k.hasDropped(loss.PublishDenied, 4)
				})
			}
		}
	}
}

func TestDenialsStillReachWhoCanTakeThem(t *testing.T) {
	play(t, forgiving, func(k *kit) {
		p := k.join("new", mqtt.V5)
		p.publish("a/b/c/d", "x", 0, 0)
		p.publish("private", "x", 1, 1)
		p.send(&mqtt.Subscribe{
			PacketID: 2, Subscriptions: []mqtt.Subscription{{Filter: "private"}},
			UserProperties: mqtt.UserProperties(nil).Add("foxmq-order", "1"),
		})
		p.gets("PUBACK #1 87", "SUBACK #2 87")
		k.hasDropped(loss.PublishDenied, 1)

		command := k.join("foxmqABCDEFGH234567AB", mqtt.V311)
		command.ask(1, mqtt.Subscription{Filter: "private"})
		command.gets("SUBACK #1 80")
		command.publish("private", "x", 1, 1)
		command.gets("closed")
	})
}

func TestAnIgnoredSubscriptionGetsNothing(t *testing.T) {
	for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311} {
		for _, clean := range []bool{true, false} {
			play(t, forgiving, func(k *kit) {
				p := k.join("plug", v, func(c *mqtt.Connect) { c.CleanStart = clean })
				p.ask(1, mqtt.Subscription{Filter: "private", QoS: 1}, mqtt.Subscription{Filter: "public"},
					mqtt.Subscription{Filter: "$share/g/private"})
				p.gets("SUBACK #1 01 00 80")

				k.retainElsewhere(mqtt.Publish{Topic: "private"}, mqtt.Publish{Topic: "public"})
				p.gets(`PUBLISH public "x"`)
			})
		}
	}
}
