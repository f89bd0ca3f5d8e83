package broker_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
)

// playAgreement plays a script at level.Highest. The rise has index 1.
func playAgreement(t *testing.T, config broker.Config, script func(k *kit)) {
	t.Helper()
	config.Level, config.MaxSessionExpiry = func() uint64 { return level.Highest }, time.Hour
	config.NamesUsers = func() bool { return true }
	play(t, config, func(k *kit) {
		k.stream.rise(t)
		script(k)
	})
}

// saying returns user properties for texts such as "if=absent", which stands for foxmq-if.
func saying(texts ...string) (u mqtt.UserProperties) {
	for _, text := range texts {
		name, value, _ := strings.Cut(text, "=")
		u = u.Add("foxmq-"+name, value)
	}
	return u
}

// store publishes a retained message with packet identifier 1.
func (p *peer) store(topic, payload string, qos byte, properties ...string) {
	p.send(&mqtt.Publish{
		Topic: topic, Payload: []byte(payload), QoS: qos, PacketID: 1, Retain: true, Forward: saying(properties...),
	})
}

var timeProperty = regexp.MustCompile(` (foxmq-)?time=\S+`)

// getsUntimed is like gets, but ignores foxmq-time. A text that ends with … need only begin the
// packet's description.
func (p *peer) getsUntimed(want ...string) {
	p.kit.t.Helper()
	p.compareUntimed(p.take(), want...)
}

func (p *peer) compareUntimed(got []string, want ...string) {
	p.kit.t.Helper()
	for i := range got {
		got[i] = strings.Join(strings.Fields(timeProperty.ReplaceAllString(got[i], "")), " ")
	}
	if !slices.EqualFunc(got, want, func(got, want string) bool {
		start, open := strings.CutSuffix(want, "…")
		return got == want || open && strings.HasPrefix(got, start)
	}) {
		p.kit.t.Fatalf("%s got\n\t%s\nwant\n\t%s", p.name, strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
	}
}

func resuming(c *mqtt.Connect) { c.CleanStart, c.SessionExpiry = false, 600 }

func TestConditions(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		a, b, sub := k.join("a", mqtt.V5), k.join("b", mqtt.V5), k.join("sub", mqtt.V5)
		sub.ask(1, mqtt.Subscription{Filter: "#"})
		sub.take()
		a.store("k", "1", 1, "if=absent", "other=kept")
		a.getsUntimed("PUBACK #1 foxmq-index=5")
		sub.gets(`PUBLISH k "1" other=kept`)

		for _, failing := range []string{"absent", "4", "5.1", "mine", "5 other", "absent k", "claim 1 name"} {
			b.store("k", "2", 1, "if=absent a topic", "if="+failing)
			there := " foxmq-index=5"
			if failing == "5 other" || failing == "claim 1 name" {
				there = ""
			}
			b.getsUntimed(fmt.Sprintf("PUBACK #1 83 the condition %q does not hold foxmq-failed=%s%s",
				failing, failing, there))
		}
		sub.gets()

		a.store("k", "3", 2, "if=mine", "if=5.0")
		a.getsUntimed("PUBREC #1 foxmq-index=13")
		b.send(&mqtt.Publish{Topic: "event", Forward: saying("if=13 k")})
		k.settle()
		b.store("k", "", 1, "if=13")
		b.getsUntimed("PUBACK #1 foxmq-index=15")
		b.store("k", "4", 0, "if=13") // at QoS 0 the client is not told
		b.gets()
		sub.gets(`PUBLISH k "3"`, `PUBLISH event ""`, `PUBLISH k ""`)
	})
}

func TestInstructionsThatDoNotParseAreRefused(t *testing.T) {
	bad := [][]string{
		{"if="},
		{"if=Absent"},
		{"if=absent "},
		{"if=absent a/#"},
		{"if=-1"},
		{"if=1."},
		{"if=1.2.3"},
		{"if=claim"},
		{"if=claim 1"},
		{"if=claim x y"},
		{"if=absent $SYS/x"},
		{"if=absent $foxmq/holder/x"},
		{"if=absent $to/x"},
		slices.Repeat([]string{"if=absent"}, 17),
		{"once="},
		{"once=" + strings.Repeat("x", 65)},
		{"once=a", "once=b"},
		{"reply=yes"},
	}
	playAgreement(t, broker.Config{}, func(k *kit) {
		p := k.join("p", mqtt.V5)
		for _, properties := range bad {
			p.store("k", "v", 1, properties...)
			p.getsUntimed("PUBACK #1 83 …")
		}
		for _, name := range []string{"$foxmq/first/", "$foxmq/first/$SYS/x", "$foxmq/first/$foxmq/first/x"} {
			p.store(name, "v", 1)
			p.getsUntimed("PUBACK #1 83 want $foxmq/first/TOPIC…")
		}
		p.store("$foxmq/first/k", "", 1)
		p.store("$to/p", "v", 1, "if=absent")
		p.send(&mqtt.Publish{Topic: "k", QoS: 2, PacketID: 1, Forward: saying("if=absent")})
		p.getsUntimed("PUBACK #1 83 $foxmq/first/ needs a payload…", "PUBACK #1 83 a condition must name a topic…",
			"PUBREC #1 83 a condition must name a topic…")
		p.store("k", "v", 0, "if=nonsense")
		p.getsUntimed(`DISCONNECT 83 foxmq-if "nonsense": want absent…`, "closed")
		if n := k.stream.count(); n != 3 {
			t.Errorf("%d transactions, want only the rise, and the client's start and end", n)
		}
		most := k.join("most", mqtt.V5)
		most.store("k", "v", 1, append(slices.Repeat([]string{"if=absent"}, 16), "once="+strings.Repeat("x", 64))...)
		most.getsUntimed("PUBACK #1 foxmq-index=5")
	})
}

func TestAgreementIsRefusedBelowItsLevel(t *testing.T) {
	play(t, withQueues(broker.Config{}), func(k *kit) {
		p := k.join("p", mqtt.V5)
		for _, property := range []string{"if=absent", "once=x", "reply=1"} {
			p.store("k", "v", 1, property)
			p.getsUntimed("PUBACK #1 83 foxmq-" + strings.Split(property, "=")[0] + " needs machine level 7…")
		}
		p.ask(1, mqtt.Subscription{Filter: "$foxmq/result"}, mqtt.Subscription{Filter: "$foxmq/#"})
		p.getsUntimed("SUBACK #1 83 00 $foxmq/result needs machine level 7…")
		p.snapshot(0, "k")
		p.getsUntimed("SUBACK #1 83 foxmq-snapshot needs machine level 7…")

		old := k.join("old", mqtt.V311)
		old.store("$foxmq/first/k", "v", 1)
		old.gets("closed")
		will := k.dial("will", mqtt.V5)
		will.connect(willIf("k", "if=absent"))
		will.getsUntimed("CONNACK 83 foxmq-if needs machine level 7…", "closed")
	})
}

func TestAFailedConditionIsNotRetestedWhenMQTT3Resends(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		winner, loser := k.join("winner", mqtt.V311), k.join("loser", mqtt.V311, resuming)
		winner.publish("$foxmq/first/task", "winner", 1, 1)
		winner.gets("PUBACK #1")
		loser.publish("$foxmq/first/task", "loser", 2, 7)
		loser.gets("PUBREC #7")
		loser.hangUp()
		winner.ask(1, mqtt.Subscription{Filter: "task"})
		winner.gets("SUBACK #1 00", `PUBLISH task "winner" retain`)
		winner.retain("task", "")
		winner.take()

		loser = k.dial("loser", mqtt.V311)
		loser.connect(resuming)
		loser.take()
		loser.publish("$foxmq/first/task", "loser", 2, 7)
		loser.pubrel(7)
		loser.gets("PUBREC #7", "PUBCOMP #7")
		winner.gets()
	})
}

func TestARepetitionGetsThePositionOfTheFirstMessage(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p, other := k.join("p", mqtt.V5, resuming), k.join("other", mqtt.V5)
		other.ask(1, mqtt.Subscription{Filter: "#"})
		other.take()
		p.store("k", "1", 2, "if=absent", "once=a")
		p.getsUntimed("PUBREC #1 foxmq-index=4")
		p.hangUp()
		k.settle()
		p = k.dial("p", mqtt.V5)
		p.connect(resuming)
		p.take()
		p.store("k", "1", 2, "if=absent", "once=a") // by its packet identifier
		p.getsUntimed("PUBREC #1 foxmq-index=4 foxmq-repeated=1")
		p.pubrel(1)
		p.take()
		p.store("k", "1", 2, "if=absent", "once=a") // by its ID
		p.getsUntimed("PUBREC #1 foxmq-index=4 foxmq-repeated=1")
		p.pubrel(1)
		p.gets("PUBCOMP #1")
		other.gets(`PUBLISH k "1"`)

		other.store("k", "2", 1, "if=absent", "once=a") // another anonymous client has IDs of its own
		other.getsUntimed("PUBACK #1 83…")
		other.store("k", "2", 1, "once=a") // and a refused message is not remembered
		other.getsUntimed("PUBACK #1 foxmq-index=11", `PUBLISH k "2"`)
	})
}

func TestANodeDoesNotRefuseARepetition(t *testing.T) {
	config := broker.Config{
		Logins: &fakeLogins{permissions: only(reads("#"), users.Rule{Allow: true, Publish: true, Filter: "k/+"})},
		Admit: func(m *command.Message) (mqtt.ReasonCode, bool) {
			return mqtt.QuotaExceeded, m.Topic != "k/backlog"
		},
		Hooks: broker.Hooks{Publish: func(_ context.Context, _ *broker.ClientInfo, m *command.Message) error {
			if m.Topic == "k/hook" {
				return refusing(mqtt.UnspecifiedError)
			}
			return nil
		}},
	}
	playAgreement(t, config, func(k *kit) {
		p, other := k.join("p", mqtt.V5), k.join("other", mqtt.V5)
		p.store("k/1", "v", 1, "once=a")
		p.getsUntimed("PUBACK #1 foxmq-index=4")
		for name, code := range map[string]string{"secret": "87", "k/backlog": "97", "k/hook": "80"} {
			p.store(name, "v", 1, "once=a")
			p.getsUntimed("PUBACK #1 foxmq-index=4 foxmq-repeated=1")
			p.store(name, "v", 1, "once=b")
			p.gets("PUBACK #1 " + code)
			other.store(name, "v", 1, "once=a")
			other.gets("PUBACK #1 " + code)
		}
		p.store("k/1", "v", 1, "once=a", "if=nonsense")
		p.getsUntimed("PUBACK #1 83 …")
	})
}

// The node acknowledges the repetition itself, so the state machine never sees its
// packet identifier.
func TestAnUnorderedRepetitionIsCompleted(t *testing.T) {
	rules := only(users.Rule{Allow: true, Publish: true, Filter: "k"})
	playAgreement(t, broker.Config{Logins: &fakeLogins{permissions: rules}}, func(k *kit) {
		for _, p := range []*peer{k.join("local", mqtt.V5), k.join("persistent", mqtt.V5, resuming)} {
			p.store("k", "v", 1, "once=a")
			p.take()
			p.store("secret", "v", 2, "once=a")
			p.getsUntimed("PUBREC #1 foxmq-index=…")
			p.pubrel(1)
			p.gets("PUBCOMP #1")
			p.pubrel(1)
			p.gets("PUBCOMP #1 92")
		}
	})
}

func TestResults(t *testing.T) {
	rules := only(reads("k"), users.Rule{Allow: true, Publish: true, Filter: "k"},
		users.Rule{Allow: true, Publish: true, Filter: "blind"})
	playAgreement(t, broker.Config{Logins: &fakeLogins{permissions: rules}}, func(k *kit) {
		p := k.join("p", mqtt.V5, func(c *mqtt.Connect) { c.NoProblemInfo = true })
		p.subscribe("$foxmq/result")
		result := func(json, properties string) string {
			return fmt.Sprintf("PUBLISH $foxmq/result %q%s", json, properties)
		}
		p.store("k", "1", 1, "reply=1", "if=absent", "once=a")
		p.getsUntimed("PUBACK #1", result(`{"ok":true,"code":0,"topic":"k","version":"3","index":3}`, " index=3"))
		p.store("k", "1", 0, "reply=1", "once=a")
		p.getsUntimed(result(`{"ok":true,"code":0,"topic":"k","version":"3","index":3,"repeated":true}`,
			" index=3 repeated=1"))
		p.store("$foxmq/first/k", "2", 1, "reply=1")
		p.getsUntimed("PUBACK #1 83", result(
			`{"ok":false,"code":131,"topic":"k","version":"3","index":3,"failed":"absent","reason":"the condition \"absent\" does not hold"}`,
			" failed=absent index=3"))
		p.store("k", "1", 0, "once=", "reply=1")
		p.getsUntimed(
			result(`{"ok":false,"code":131,"topic":"k","reason":"foxmq-once: want one ID of 1 to 64 bytes"}`, ""),
		)
		for _, denied := range [][2]string{
			{"secret", "once=b"},
			{"k", "if=absent secret"},
			{"blind", "if=absent"},
			{"$foxmq/first/blind", "once=b"},
		} {
			p.store(denied[0], "1", 1, "reply=1", denied[1])

			// The result of a refusal by the node may overtake its PUBACK.
			either := slices.Sorted(slices.Values(p.take()))
			p.compareUntimed(either, "PUBACK #1 87", `PUBLISH $foxmq/result "{\"ok\":false,\"code\":135,…`)
		}
	})
}

func TestAResultThatCannotBeDeliveredClosesTheConnection(t *testing.T) {
	playAgreement(t, broker.Config{MaxQueuedMessages: 2}, func(k *kit) {
		small := k.join("small", mqtt.V5, func(c *mqtt.Connect) { c.MaximumPacketSize = 40 })
		small.store("k", "1", 1, "once=a")
		small.gets("PUBACK #1") // without the position, which would not fit
		small.store("k", "1", 0, "reply=1")
		small.gets("DISCONNECT 95", "closed")

		full := k.join("full", mqtt.V5, func(c *mqtt.Connect) { c.ReceiveMaximum = 1 })
		full.subscribe("t")
		for id := range uint16(3) {
			full.publish("t", "blocks the queue", 1, id+1)
			full.take()
		}
		full.store("k", "1", 0, "reply=1")
		full.gets("DISCONNECT 97", "closed")
	})
}

func willIf(topic string, properties ...string) func(*mqtt.Connect) {
	return func(c *mqtt.Connect) {
		c.Will = &mqtt.Will{Topic: topic, Payload: []byte("offline"), Retain: true, Forward: saying(properties...)}
	}
}

func TestAWillDoesNotOverwriteItsSuccessor(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		sub := k.join("sub", mqtt.V5)
		sub.subscribe("state")
		first := k.join("first", mqtt.V5, willIf("state", "if=mine"))
		second := k.join("second", mqtt.V5, willIf("state", "if=mine"))
		first.retain("state", "first")
		second.retain("state", "second")
		first.hangUp()
		sub.gets(`PUBLISH state "first"`, `PUBLISH state "second"`)
		again := k.dial("second", mqtt.V5)
		again.connect(willIf("state", "if=mine"))
		time.Sleep(time.Second) // the old connection may still end by itself
		again.gets("CONNACK 00")
		sub.gets(`PUBLISH state "offline"`)
		again.hangUp() // it has the same client id, but is another connection
		k.join("late", mqtt.V311, willIf("$foxmq/first/state")).hangUp()
		sub.gets()

		for _, property := range []string{"once=a", "reply=1", "if=what"} {
			p := k.dial("p", mqtt.V5)
			p.connect(willIf("state", property))
			p.getsUntimed("CONNACK 83 …", "closed")
		}
	})
}

func TestInstructionsAreNeverDeliveredEarly(t *testing.T) {
	playAgreement(t, local, func(k *kit) {
		p := k.join("p", mqtt.V5)
		p.subscribe("k")
		k.stream.stall()
		p.store("$foxmq/first/k", "1", 0)
		p.store("k", "2", 0, "once=a")
		p.gets()
		k.stream.resume()
		p.gets(`PUBLISH k "1"`, `PUBLISH k "2"`)
	})
}

func TestHooksSeeTheTopicsOfConditions(t *testing.T) {
	hooks := broker.Hooks{
		Publish: func(_ context.Context, _ *broker.ClientInfo, m *command.Message) error {
			m.Topic, m.Retain = "tenant/"+m.Topic, m.Retain && m.Topic != "fleeting"
			return nil
		},
		Subscribe: func(_ context.Context, _ *broker.ClientInfo, s *mqtt.Subscription) error {
			if s.Filter == "secret" {
				return refusing(mqtt.NotAuthorized)
			}
			s.Filter = "tenant/" + s.Filter
			return nil
		},
	}
	playAgreement(t, broker.Config{Hooks: hooks}, func(k *kit) {
		p := k.join("p", mqtt.V5)
		for _, step := range [][3]string{
			{"$foxmq/first/k", "once=a", "PUBACK #1 foxmq-index=3"},
			{"other", "if=3 k", "PUBACK #1 foxmq-index=4"},
			{"other", "if=absent secret", "PUBACK #1 87…"},
			{"$foxmq/first/fleeting", "once=b", "PUBACK #1 83 a condition must name a topic…"},
		} {
			p.store(step[0], "v", 1, step[1])
			p.getsUntimed(step[2])
		}
		p.snapshot(0, "k")
		p.getsUntimed("SUBACK #1 00", `PUBLISH tenant/k "v" retain index=3`, marker("k", 5))
	})
}

func TestNobodyPublishesNotices(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p := k.join("p", mqtt.V5)
		p.subscribe("$foxmq/#", "$foxmq/result")
		program, conn := k.embed("$foxmq/program")
		program.take()
		for _, name := range []string{
			"$foxmq/result", "$foxmq/snapshot", "$foxmq/claim/x", "$foxmq/holder/x", "$foxmq/presence/x",
		} {
			for _, payload := range []string{"forged", ""} {
				program.store(name, payload, 1)
				conn.hears(k, "87 0")
				p.store(name, payload, 1)
				p.gets("PUBACK #1 87")
			}
			if k.broker.Check(&command.Message{Topic: name}) == nil {
				t.Errorf("a bridge may publish on %s", name)
			}
		}
		k.stream.elsewhere(0, &command.Connect{Connection: 1, ClientID: "liar"})
		k.stream.elsewhere(1, &command.Publish{
			Connection: 1, Message: command.Message{Topic: "$foxmq/result", Payload: []byte("x"), Retain: true},
		})
		program.store("$foxmq/result", "", 1) // what is retained there can be deleted
		conn.hears(k, "00 6 00:00:00")
		p.gets()
		k.stream.elsewhere(2, &command.Publish{
			Connection: 1, Message: command.Message{Topic: "$foxmq/first/x", Payload: []byte("x"), Retain: true},
		})
		program.store("$foxmq/first/x", "", 1)
		program.store("$foxmq/first/y", "", 1)
		conn.hears(k, "00 8 00:00:00", "83 0")
		p.take()
		p.ask(1, mqtt.Subscription{Filter: "$share/g/$foxmq/presence/#"},
			mqtt.Subscription{Filter: "$queue/q/$foxmq/holder/#"})
		p.getsUntimed("SUBACK #1 8f 8f …")
	})
}
