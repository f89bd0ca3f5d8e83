package broker_test

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

func withQueues(c broker.Config) broker.Config {
	c.Level = func() uint64 { return replica.LevelWithQueues }
	return c
}

func TestReservedTopicsWarnBelowTheirLevel(t *testing.T) {
	for _, name := range []string{"$to/other", "$queue/a/t"} {
		core, logs := observer.New(zap.WarnLevel)
		play(t, broker.Config{Log: zap.New(core)}, func(k *kit) {
			p := k.join("p", mqtt.V5)
			p.subscribe(name)
			p.publish(name, "x", 0, 0)
			p.gets("PUBLISH " + name + ` "x"`)
		})
		if logs.FilterMessageSnippet("machine level 6").Len() == 0 {
			t.Errorf("no warning about %s", name)
		}
	}
}

func TestAStallDoesNotLeakDirectMessages(t *testing.T) {
	play(t, withQueues(local), func(k *kit) {
		k.stream.rise(t)
		pub, to, other := k.join("pub", mqtt.V5), k.join("to", mqtt.V311), k.join("other", mqtt.V5)
		other.subscribe("$to/#")
		k.stream.stall()
		pub.publish("$to/to/x", "x", 0, 0)
		to.gets()
		k.stream.resume()
		to.gets(`PUBLISH $to/to/x "x"`)
		other.gets()
	})
}

func TestAMemberAtQoS0GetsMoreThanItsPrefetch(t *testing.T) {
	play(t, withQueues(broker.Config{}), func(k *kit) {
		k.stream.rise(t)
		pub, member := k.join("pub", mqtt.V5), k.join("member", mqtt.V311)
		member.ask(1, mqtt.Subscription{Filter: "$queue/a/t"})
		member.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"$queue/a"}})
		member.take()
		for range 100 {
			pub.publish("t", "x", 0, 0)
		}
		member.gets()
		member.ask(1, mqtt.Subscription{Filter: "$queue/a"})
		if got := member.take(); len(got) != 1+100 || k.queued() != 0 {
			t.Errorf("%d packets, and %d messages left", len(got), k.queued())
		}
	})
}
