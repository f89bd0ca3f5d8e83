package broker_test

import (
	"context"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
)

func TestOwnedValuesEndInSightOfSubscribers(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p := k.join("p", mqtt.V5, willIf("will"))
		old := k.join("old", mqtt.V311)
		sub := k.join("sub", mqtt.V5)
		sub.ask(1, mqtt.Subscription{Filter: "#", RetainAsPublished: true, NoLocal: true})
		sub.take()

		p.store("a", "1", 0, "until=connection", "other=kept")
		k.settle()
		old.instruct("$foxmq/until/session/b/c", "2", 0)
		k.settle()
		old.instruct("$foxmq/until/2/d", "3", 0)
		k.settle()
		sub.store("own", "4", 0, "until=1500ms")
		sub.gets(`PUBLISH a "1" retain other=kept`, `PUBLISH b/c "2" retain`, `PUBLISH d "3" retain`)

		p.hangUp()
		k.run(time.Second)
		sub.gets(`PUBLISH will "offline" retain`, `PUBLISH a "" retain`)
		old.send(&mqtt.Disconnect{})
		k.run(200 * time.Millisecond)
		sub.gets(`PUBLISH b/c "" retain`)
		k.run(time.Second)
		sub.gets(`PUBLISH own "" retain`, `PUBLISH d "" retain`)
	})
}

func TestOwnedValuesThatMakeNoSenseAreRefused(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p := k.join("p", mqtt.V5)
		for _, properties := range [][]string{
			{"until="},
			{"until=30"},
			{"until=time"},
			{"until=0s"},
			{"until=-1s"},
			{"until=100000h"},
			{"until=session", "until=session"},
			{"until=session", "delay=1s"},
			{"until=session", "cancel=x"},
		} {
			p.store("k", "v", 1, properties...)
			p.getsUntimed("PUBACK #1 83 …")
		}
		for _, rest := range []string{"", "session", "session/", "/k", "0/k", "1s/k", "99999999999/k", "1/$to/p"} {
			p.instruct("$foxmq/until/"+rest, "v", 1)
			p.getsUntimed("PUBACK #1 83 …")
		}

		p.instruct("$foxmq/delay/1/$foxmq/until/1/k", "v", 1)
		p.getsUntimed("PUBACK #1 83 an owned value or an atomic publish cannot be delayed")
		p.instruct("k", "v", 1, "until=session")
		p.getsUntimed("PUBACK #1 83 an owned value needs the RETAIN flag")
		p.store("k", "", 1, "until=session")
		p.getsUntimed("PUBACK #1 83 an owned value needs a payload")
		p.send(&mqtt.Publish{
			Topic: "$foxmq/until/1/k", Payload: []byte("v"), QoS: 1, PacketID: 1, HasExpiry: true, Expiry: 1,
		})
		p.getsUntimed("PUBACK #1 83 an owned value cannot have a Message Expiry Interval")

		for _, name := range []string{"$foxmq/until/session/k", "$foxmq/atomic"} {
			will := k.dial("will", mqtt.V5)
			will.connect(willIf(name))
			will.getsUntimed("CONNACK 83 a will cannot be an owned value…", "closed")
		}
		if n := k.stream.count(); n != 2 {
			t.Errorf("%d transactions, want only the rise and the client's start", n)
		}
	})
}

func TestAnOwnedValueTakesItsTopicsPermissionsAndHooks(t *testing.T) {
	hook := func(_ context.Context, _ *broker.ClientInfo, m *command.Message) error {
		m.Retain = m.Topic != "k/fleeting"
		m.Topic = "tenant/" + m.Topic
		return nil
	}
	rules := only(reads("#"), users.Rule{Allow: true, Publish: true, Filter: "k/#"})

	config := broker.Config{Logins: &fakeLogins{permissions: rules}, Hooks: broker.Hooks{Publish: hook}}
	playAgreement(t, config, func(k *kit) {
		p := k.join("p", mqtt.V5)
		p.subscribe("#")
		p.instruct("$foxmq/until/1/secret", "v", 1)
		p.gets("PUBACK #1 87")
		p.instruct("$foxmq/until/1/k/fleeting", "v", 1)
		p.getsUntimed("PUBACK #1 83 after a hook: an owned value needs the RETAIN flag")

		p.instruct("$foxmq/until/1/k/a", "v", 0)
		k.run(2 * time.Second)
		p.gets(`PUBLISH tenant/k/a "v"`, `PUBLISH tenant/k/a ""`)
	})
}

func TestOwnedValuesAndAtomicPublishesAreRefusedBelowTheirLevel(t *testing.T) {
	play(t, broker.Config{Level: func() uint64 { return level.Shares }}, func(k *kit) {
		p, old := k.join("p", mqtt.V5), k.join("old", mqtt.V311)
		p.store("k", "v", 1, "until=1s")
		p.getsUntimed("PUBACK #1 83 foxmq-until needs machine level 8…")
		p.instruct("$foxmq/atomic", `{"messages": [{"topic": "k"}]}`, 1)
		p.getsUntimed("PUBACK #1 83 $foxmq/atomic needs machine level 8…")
		old.instruct("$foxmq/until/1/k", "v", 1)
		old.gets("closed")
	})
}

func TestAPassSparesOwnersOfValuesThatEndWithTheConnection(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		k.join("connection", mqtt.V5, resuming).store("a", "v", 0, "until=connection")
		k.join("clean session", mqtt.V5).store("b", "v", 0, "until=session")
		k.join("persistent session", mqtt.V5, resuming).store("c", "v", 0, "until=session")
		k.join("time", mqtt.V5).store("d", "v", 0, "until=1h")
		k.settle()

		if movable, spared := k.newPass(true).Count(); movable != 2 || spared != 2 {
			t.Errorf("%d clients may move and %d are spared, want 2 each", movable, spared)
		}
	})
}
