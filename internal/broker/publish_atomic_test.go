package broker_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// envelopeOf returns an envelope with the given fields, that retains "v" on each topic.
func envelopeOf(fields string, topics ...string) string {
	var messages []string
	for _, name := range topics {
		messages = append(messages, `{"topic": "`+name+`", "retain": true, "payload": "v"}`)
	}
	return `{` + fields + `"messages": [` + strings.Join(messages, ",") + `]}`
}

func TestAnAtomicPublishIsAnsweredLikeAConditionalOne(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p, old, sub := k.join("p", mqtt.V5), k.join("old", mqtt.V311), k.join("sub", mqtt.V5)
		sub.subscribe("#", "$foxmq/#")

		first := envelopeOf(`"if": ["absent a"], "once": "x",`, "a", "b")
		p.instruct(topic.Atomic, first, 1)
		p.getsUntimed("PUBACK #1 foxmq-index=5")
		sub.gets(`PUBLISH a "v" q1 #1`, `PUBLISH b "v" q1 #2`)
		p.instruct(topic.Atomic, first, 1)
		p.getsUntimed("PUBACK #1 foxmq-index=5 foxmq-repeated=1")

		p.instruct(topic.Atomic, envelopeOf(`"if": ["5 a", "5 b"],`, "c", "d"), 1)
		p.getsUntimed(`PUBACK #1 83 the condition "5 b" does not hold foxmq-failed=5 b foxmq-number=1 foxmq-index=5`)

		old.instruct(topic.Atomic, envelopeOf(`"if": ["absent a"], "once": "y", "reply": true,`, "c"), 1)
		got := strings.Join(old.take(), "\n")
		for _, want := range []string{"PUBACK #1\n", `\"ok\":false`, `\"once\":\"y\"`, `\"failed\":\"absent a\"`} {
			if !strings.Contains(got, want) {
				t.Errorf("the answer lacks %s: %s", want, got)
			}
		}
		sub.gets()

		old.instruct(topic.Atomic, envelopeOf(`"if": ["5 a", "5.1 b"],`, "c"), 0)
		sub.gets(`PUBLISH c "v"`)
	})
}

func TestOnePacketIdentifierCoversAnAtomicPublish(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		sub := k.join("sub", mqtt.V5)
		sub.ask(1, mqtt.Subscription{Filter: "#"})
		sub.take()
		for range 2 {
			p := k.dial("p", mqtt.V5)
			p.connect(resuming)
			p.getsUntimed("CONNACK 00…")
			p.instruct(topic.Atomic, envelopeOf("", "a", "b"), 2)
			p.getsUntimed("PUBREC #1…")
			p.hangUp()
			k.settle()
		}
		sub.gets(`PUBLISH a "v"`, `PUBLISH b "v"`)
	})
}

func TestOneRefusalRefusesAWholeAtomicPublish(t *testing.T) {
	hook := func(_ context.Context, _ *broker.ClientInfo, m *command.Message) error {
		switch m.Topic {
		case "k/hook":
			return errors.New("no")
		case "k/alias":
			m.Topic = "k/a"
		case "k/direct":
			m.Topic = "$to/p"
		case "k/large":
			m.Payload = make([]byte, 128<<10)
		}
		return nil
	}
	admit := func(m *command.Message) (mqtt.ReasonCode, bool) {
		if m.Topic == "k/full" {
			return mqtt.QuotaExceeded, false
		}
		return mqtt.Success, m.Topic != "k/loop"
	}
	rules := only(reads("k/#"),
		users.Rule{Allow: true, Publish: true, Filter: "k/#"},
		users.Rule{Allow: true, Publish: true, Filter: "spBv1.0/#"})
	config := broker.Config{Hooks: broker.Hooks{Publish: hook}, Admit: admit, Sparkplug: true}
	loginsOf(&config).permissions = rules

	playAgreement(t, config, func(k *kit) {
		p := k.join("p", mqtt.V5)
		for name, want := range map[string]string{
			"secret":             "87 %s: the topic is not permitted",
			"k/hook":             "83 %s: a hook refuses it",
			"k/alias":            "83 %s: an earlier message is retained on the same topic",
			"k/direct":           "83 %s: its topic begins with $",
			"k/large":            "83 %s: the messages exceed 131072 bytes together",
			"k/full":             "97 %s: a bridge's backlog is full",
			"k/loop":             "83 %s: its route over bridges has a loop",
			"spBv1.0/g/NBIRTH/n": "83 %s: with --sparkplug, a birth…",
		} {
			p.instruct(topic.Atomic, envelopeOf("", "k/a", name), 1)
			p.getsUntimed("PUBACK #1 " + strings.Replace(want, "%s", `messages[1] on "`+name+`"`, 1))
		}

		instruction := `{"messages": [{"topic": "k/a", "properties": {"user_properties": {"foxmq-until": "1s"}}}]}`
		for payload, want := range map[string]string{
			envelopeOf(`"if": ["absent secret"],`, "k/a"):               `87 if[0] "absent secret": a condition…`,
			envelopeOf(`"if": ["absent k/a", "absent"],`, "k/a"):        `83 if[1] "absent": a condition of…`,
			envelopeOf(`"if": ["soon k/a"],`, "k/a"):                    `83 if[0] "soon k/a": want absent…`,
			envelopeOf(`"once": "`+strings.Repeat("x", 65)+`",`, "k/a"): "83 once: want at most 64 bytes",
			envelopeOf(`"else": [],`, "k/a"):                            "83 …",
			instruction:                                                 "83 messages[0].properties: a message of…",
			"":                                                          "83 …",
		} {
			p.instruct(topic.Atomic, payload, 1)
			p.getsUntimed("PUBACK #1 " + want)
		}

		p.instruct(topic.Atomic, envelopeOf("", "k/a"), 1, "once=x")
		p.getsUntimed("PUBACK #1 83 an atomic publish takes its instructions from the payload…")
		p.store(topic.Atomic, envelopeOf("", "k/a"), 1)
		p.getsUntimed("PUBACK #1 83 an atomic publish cannot have the RETAIN flag…")
		p.send(&mqtt.Publish{
			Topic: topic.Atomic, Payload: []byte(envelopeOf("", "k/a")), QoS: 1, PacketID: 1, HasExpiry: true,
		})
		p.getsUntimed("PUBACK #1 83 an atomic publish cannot expire…")
		if n := k.stream.count(); n != 2 {
			t.Errorf("%d transactions, want only the rise and the client's start", n)
		}
	})
}

func TestAnAtomicPublishWithoutRoomNamesTheMessage(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p := k.join("p", mqtt.V5)
		quota := command.SetQuota{Limits: limit.AllAmounts(command.SameQuota)}
		quota.Limits[limit.PoolRetained] = 1
		if err := k.stream.TrySubmit(fair.Key{}, &quota, effect.Token{}); err != nil {
			t.Fatal(err)
		}

		p.instruct(topic.Atomic, envelopeOf("", "a", "b"), 1)
		p.getsUntimed("PUBACK #1 97 messages[1]: a limit or quota leaves no room to retain it")
		p.instruct(topic.Atomic, envelopeOf("", "b"), 1)
		p.getsUntimed("PUBACK #1 foxmq-index=…")
	})
}

func TestARateCountsEveryMessageOfAnAtomicPublish(t *testing.T) {
	playAgreement(t, broker.Config{MaxPublishRate: 1}, func(k *kit) {
		p := k.join("p", mqtt.V5)
		p.instruct(topic.Atomic, envelopeOf("", "1", "2", "3", "4", "5", "6", "7", "8"), 1)
		time.Sleep(2500 * time.Millisecond) // five messages are free
		p.gets()
		time.Sleep(time.Second)
		p.getsUntimed("PUBACK #1 foxmq-index=…")
	})
}
