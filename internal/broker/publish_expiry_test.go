package broker_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/broker/expiry"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/fair"
)

func expiring(t *testing.T, rules string) broker.Config {
	setting, err := expiry.Load(rules, "", zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	return broker.Config{Expiry: setting}
}

// getsExpiring checks the topic of each message, and its expiry interval if it has one.
func (p *peer) getsExpiring(want ...string) {
	p.kit.t.Helper()
	var got []string
	for _, line := range p.take() {
		words := strings.Fields(line)
		if words[0] != "PUBLISH" {
			got = append(got, line)
			continue
		}

		shown := words[1]
		if i := slices.IndexFunc(words, func(w string) bool { return strings.HasPrefix(w, "expiry=") }); i >= 0 {
			shown += " " + words[i]
		}
		got = append(got, shown)
	}
	if !slices.Equal(got, want) {
		p.kit.t.Errorf("%s got %q, want %q", p.name, got, want)
	}
}

func TestRulesGiveAnExpiryOnEveryWayIn(t *testing.T) {
	config := expiring(t, "s/#=60,s/config=never,spBv1.0/#=70,$to/#=80,late/#=2")
	config.Sparkplug = true
	config.Hooks.Publish = func(_ context.Context, _ *broker.ClientInfo, m *command.Message) error {
		m.Topic = strings.Replace(m.Topic, "hooked", "s/moved", 1)
		return nil
	}

	playAgreement(t, config, func(k *kit) {
		sub, p, old := k.join("sub", mqtt.V5), k.join("p", mqtt.V5), k.join("old", mqtt.V311, withWill("late/will"))
		sub.subscribe("#", "$sparkplug/#")

		for _, name := range []string{"s/a", "s/config", "other", "hooked", "$foxmq/first/s/bid", "$to/sub"} {
			old.publish(name, "v", 0, 0)
		}
		sub.getsExpiring("s/a expiry=60", "s/config", "other", "s/moved expiry=60",
			"s/bid expiry=60", "$to/sub expiry=80")

		p.send(&mqtt.Publish{Topic: "s/alias", TopicAlias: 1}, &mqtt.Publish{TopicAlias: 1})
		p.publishFor("s/own", "v", 600)
		sub.getsExpiring("s/alias expiry=60", "s/alias expiry=60", "s/own expiry=600")

		old.instruct(topic.Atomic, envelopeOf("", "s/1", "other", "s/2"), 0)
		sub.getsExpiring("s/1 expiry=60", "other", "s/2 expiry=60")

		old.publish("spBv1.0/g/NBIRTH/n", "v", 0, 0)
		sub.getsExpiring("spBv1.0/g/NBIRTH/n expiry=70", "$sparkplug/certificates/spBv1.0/g/NBIRTH/n expiry=70")

		if _, err := k.broker.PublishAs(k.t.Context(), "p", command.Message{Topic: "s/as"}); err != nil {
			t.Fatal(err)
		}
		sub.getsExpiring("s/as expiry=60")

		// Timers and wills wait for longer than their interval.
		old.publish("$foxmq/delay/3/late/timer", "v", 0, 0)
		k.run(3500 * time.Millisecond)
		old.hangUp()
		sub.getsExpiring("late/timer expiry=2", "late/will expiry=2")
	})
}

func TestRulesCoverTheMessagesOfBridges(t *testing.T) {
	playAgreement(t, expiring(t, "s/#=60"), func(k *kit) {
		sub := k.join("sub", mqtt.V5)
		sub.subscribe("#")
		order := func(all ...command.Command) { _, _ = k.broker.Order(k.t.Context(), fair.Key{}, all...) }
		order(&command.SetBridges{Specs: []command.BridgeSpec{{Name: "b", Config: "x"}}})
		order(&command.SteerBridge{Name: "b"})

		var term uint64
		_ = k.stream.Do(func(m *replica.Machine) { term = m.Bridges().All[0].Term })
		order(
			&command.Import{Name: "b", Term: term, Message: command.Message{Topic: "s/in"}},
			&command.Import{
				Name: "b", Term: term, Message: command.Message{Topic: "s/own", HasExpiry: true, Expiry: 9},
			},
		)
		k.broker.PassOn("b", command.Message{Topic: "s/passed"})
		sub.getsExpiring("s/in expiry=60", "s/own expiry=9", "s/passed expiry=60")
	})
}

func TestRulesSpareDeletionsOwnedValuesAndElections(t *testing.T) {
	playAgreement(t, expiring(t, "#=60"), func(k *kit) {
		away := k.join("away", mqtt.V5, resuming)
		away.ask(1, mqtt.Subscription{Filter: "deleted", QoS: 1}, mqtt.Subscription{Filter: "value", QoS: 1})
		away.take()
		away.hangUp()

		const election = "app/durable/orders"
		p := k.join(election, mqtt.V311)
		p.store("value", "v", 1)
		k.settle()
		p.store("deleted", "", 1)
		p.store("$foxmq/until/600/owned", "v", 0)
		p.store(election, "held", 0)
		k.run(2 * time.Minute)

		late := k.join("late", mqtt.V5)
		late.ask(1, mqtt.Subscription{Filter: "#"})
		late.getsExpiring("SUBACK #1 00", election, "owned")

		back := k.dial("away", mqtt.V5)
		back.connect(resuming)
		back.getsUntimed("CONNACK …", `PUBLISH deleted ""…`)
	})
}

func TestNoRuleGetsABidRefused(t *testing.T) {
	playWithTrust(t, expiring(t, "#=60"), func(k *kit) {
		k.agree(robotScope(), deviceScope, everywhere("ops"))
		robot, sub := k.join("robot-0", mqtt.V5, asRobot), k.join("sub", mqtt.V5, as("ops", ""))
		sub.subscribe("#")

		robot.instruct("$foxmq/first/task/7", "mine", 0)
		robot.instruct("$foxmq/first/state/robot-0", "mine", 0)
		sub.getsExpiring("task/7", "state/robot-0 expiry=60")
		k.gateHasRefused(0)
	})
}

func TestAJumpLosesNoMessageThatARuleCovers(t *testing.T) {
	for _, c := range []struct {
		version         mqtt.Version
		qos             byte
		refusal, answer string
	}{
		{mqtt.V5, 1, "PUBACK #1 80…", "PUBACK #1"},
		{mqtt.V311, 1, "closed", "PUBACK #1"},
		{mqtt.V311, 2, "closed", "PUBREC #1"},
	} {
		config := expiring(t, "a=3")
		config.ConnectTimeout = time.Minute
		playAgreement(t, config, func(k *kit) {
			sub, device := k.join("sub", mqtt.V5), k.join("device", c.version, resuming)
			sub.subscribe("a")
			fresh := &mqtt.Publish{Topic: "a", Payload: []byte("fresh"), QoS: c.qos, PacketID: 1}
			_ = k.stream.Do(func(*replica.Machine) { k.stream.behind -= outOfRange })

			device.send(fresh)
			device.getsUntimed(c.refusal)

			device.hangUp()
			device = k.dial("device", c.version)
			device.connect(resuming)
			k.run(time.Second)
			device.getsUntimed("CONNACK …")

			fresh.Dup = true
			device.send(fresh)
			device.gets(c.answer)
			k.getsPayloads(sub, "fresh")
		})
	}
}

func TestARuleDoesNotBreakAChain(t *testing.T) {
	playAgreement(t, expiring(t, "t=3"), func(k *kit) {
		bridge := k.join("bridge", mqtt.V311, asBridge)
		_ = k.stream.Do(func(*replica.Machine) { k.stream.behind -= outOfRange })

		bridge.sendAtOnce(
			&mqtt.Publish{Topic: "t", QoS: 1, PacketID: 1},
			&mqtt.Publish{Topic: "t", QoS: 1, PacketID: 2},
		)
		bridge.gets("PUBACK #1", "PUBACK #2")
	})
}
