package broker_test

import (
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
)

// run lets time pass, with the ticks that a node would submit.
func (k *kit) run(d time.Duration) {
	const step = 100 * time.Millisecond
	for k.settle(); d > 0; d -= step {
		time.Sleep(step)
		k.stream.tick()
		k.settle()
	}
}

// instruct publishes a message with instructions and packet identifier 1.
func (p *peer) instruct(topic, payload string, qos byte, properties ...string) {
	p.send(&mqtt.Publish{Topic: topic, Payload: []byte(payload), QoS: qos, PacketID: 1, Forward: saying(properties...)})
}

func TestDelayedMessages(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p, old, sub := k.join("p", mqtt.V5), k.join("old", mqtt.V311), k.join("sub", mqtt.V5)
		sub.subscribe("#", "$foxmq/#")
		p.instruct("t", "delay", 0, "delay=1.5s", "other=kept")
		p.instruct("t", "at", 1, "at="+time.Now().Add(3*time.Second).In(time.FixedZone("", 3600)).Format(time.RFC3339))
		p.instruct("t", "past", 2, "at=1999-01-01t00:00:00z")
		p.getsUntimed("PUBACK #1 foxmq-index=6", "PUBREC #1 foxmq-index=7")
		old.store("$foxmq/delay/2/a/b", "form", 1)
		old.gets("PUBACK #1")
		old.hangUp()
		k.run(1400 * time.Millisecond)
		sub.gets(`PUBLISH t "past" q2 #1`)
		k.run(200 * time.Millisecond)
		sub.gets(`PUBLISH t "delay" other=kept`)
		p.subscribe("a/b") // nothing is retained yet
		k.run(1300 * time.Millisecond)
		sub.gets(`PUBLISH a/b "form" q1 #2`)
		k.run(time.Minute)
		sub.gets(`PUBLISH t "at" q1 #3`)
		sub.ask(1, mqtt.Subscription{Filter: "a/b"})
		sub.gets("SUBACK #1 00", `PUBLISH a/b "form" retain`)
	})
}

func TestNamedTimers(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p, other, sub := k.join("p", mqtt.V5), k.join("other", mqtt.V5), k.join("sub", mqtt.V5)
		sub.subscribe("#")
		for _, payload := range []string{"1", "2", "3"} {
			p.instruct("$foxmq/delay/2/silent", payload, 0, "timer=robot")
			k.run(time.Second)
		}
		other.instruct("silent", "x", 1, "cancel=robot") // another anonymous client has names of its own
		other.getsUntimed("PUBACK #1 foxmq-cancelled=0…")
		sub.gets()
		k.run(2 * time.Second)
		sub.gets(`PUBLISH silent "3"`)

		p.instruct("silent", "4", 0, "timer=robot", "delay=1s")
		p.instruct("silent", "x", 1, "cancel=robot", "reply=1")
		got := strings.Join(p.take(), "\n")
		if !strings.Contains(got, "foxmq-cancelled=1") || !strings.Contains(got, `\"cancelled\":true`) {
			t.Errorf("the answer is %s", got)
		}
		k.run(2 * time.Second)
		sub.gets()
	})
}

func TestAFullBridgeLetsATimerBeReplacedOnlyOnItsTopic(t *testing.T) {
	admit := func(m *command.Message) (mqtt.ReasonCode, bool) {
		return mqtt.QuotaExceeded, string(m.Payload) != "full"
	}
	playAgreement(t, broker.Config{Admit: admit}, func(k *kit) {
		p := k.join("p", mqtt.V5)
		for _, payload := range []string{"room", "full"} {
			p.instruct("$foxmq/delay/9/a", payload, 1, "timer=w")
			p.getsUntimed("PUBACK #1 foxmq-index=…")
		}
		p.instruct("$foxmq/delay/0/b", "full", 1, "timer=w")
		p.gets("PUBACK #1 97")
	})
}

func TestTimersAreCheckedWhenTheyAreSet(t *testing.T) {
	rules := only(reads("#"), users.Rule{Allow: true, Publish: true, Filter: "k"})
	playAgreement(t, broker.Config{Logins: &fakeLogins{permissions: rules}}, func(k *kit) {
		p := k.join("p", mqtt.V5)
		p.subscribe("#")
		for _, name := range []string{"secret", "$SYS/x", "$foxmq/result", "$to/p"} {
			p.instruct("$foxmq/delay/1/"+name, "v", 1)
			p.gets("PUBACK #1 87")
		}
		for _, repeated := range []string{"", " foxmq-repeated=1"} {
			p.instruct("$foxmq/delay/1/k", "once", 1, "if=absent k", "once=a")
			p.getsUntimed("PUBACK #1 foxmq-index=3" + repeated)
		}
		p.retain("k", "now")
		p.take()
		p.instruct("k", "too late", 1, "if=absent k", "delay=1s")
		p.getsUntimed("PUBACK #1 83 the condition…")
		k.run(2 * time.Second)
		p.gets(`PUBLISH k "once" q1 #1`)
	})
}

func TestTimersThatDoNotParseAreRefused(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p := k.join("p", mqtt.V5)
		for _, properties := range [][]string{
			{"delay="},
			{"delay=90"},
			{"delay=-1s"},
			{"delay=soon"},
			{"delay=100000h"},
			{"delay=1s", "delay=1s"},
			{"delay=0s", "at=2000-01-01T00:00:00Z"},
			{"at=2000-01-01"},
			{"at=9999-01-01T00:00:00Z"},
			{"timer=x"},
			{"delay=1s", "timer="},
			{"delay=1s", "timer=" + strings.Repeat("x", 257)},
			{"delay=1s", "timer=x", "timer=y"},
			{"cancel="},
			{"cancel=x", "delay=1s"},
			{"cancel=x", "timer=x"},
		} {
			p.instruct("k", "v", 1, properties...)
			p.getsUntimed("PUBACK #1 83 …")
		}
		for _, rest := range []string{
			"", "1", "1/", "/k", "x/k", "-1/k", "1s/k", "999999999/k", "99999999999/k",
			"1/$foxmq/first/k", "1/$foxmq/delay/1/k",
		} {
			p.instruct("$foxmq/delay/"+rest, "v", 1)
			p.getsUntimed("PUBACK #1 83 …")
		}
		for _, name := range []string{"$foxmq/first/k", "$foxmq/delay/1/k"} {
			p.instruct(name, "v", 1, "delay=1s")
			p.getsUntimed("PUBACK #1 83 …")
		}
		if n := k.stream.count(); n != 2 {
			t.Errorf("%d transactions, want only the rise and the client's start", n)
		}
	})
}

func TestTimersAndSendersAreRefusedBelowTheirLevel(t *testing.T) {
	play(t, withQueues(broker.Config{}), func(k *kit) {
		p, old := k.join("p", mqtt.V5), k.join("old", mqtt.V311)
		p.instruct("k", "v", 1, "delay=1s")
		p.getsUntimed("PUBACK #1 83 foxmq-delay needs machine level 7…")
		p.withSenders(mqtt.Subscription{Filter: "k"})
		p.getsUntimed("SUBACK #1 83 foxmq-sender needs machine level 7…")
		old.instruct("$foxmq/delay/1/k", "v", 1)
		old.gets("closed")
	})
}

func TestAWillSetsATimer(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		sub := k.join("sub", mqtt.V5)
		sub.subscribe("#")
		k.join("old", mqtt.V311, willIf("$foxmq/delay/2/old")).hangUp()
		k.join("back", mqtt.V5, willIf("back", "delay=2s", "timer=gone")).hangUp()
		k.run(time.Second)
		sub.gets()
		k.join("back", mqtt.V5).instruct("back", "", 0, "cancel=gone")
		k.run(2 * time.Second)
		sub.gets(`PUBLISH old "offline"`)

		p := k.dial("p", mqtt.V5)
		p.connect(willIf("state", "at=2000-01-01T00:00:00Z"))
		p.getsUntimed("CONNACK 83 a will cannot have foxmq-at…", "closed")
	})
}

func TestADelayedMessageToOneClient(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p, to := k.join("p", mqtt.V5), k.join("to", mqtt.V5)
		p.instruct("$foxmq/delay/0/$to/nobody", "v", 0)
		p.instruct("$foxmq/delay/1/$to/to/x", "v", 1) // the first one falls due at this index, and must not cause 0x10
		p.getsUntimed("PUBACK #1 foxmq-index=5")
		to.gets()
		k.run(2 * time.Second)
		to.gets(`PUBLISH $to/to/x "v" q1 #1`)
	})
}

func (p *peer) withSenders(s mqtt.Subscription, more ...string) {
	p.send(&mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{s}, UserProperties: saying(append(more, "sender=1")...),
	})
}

func TestAnEarlyMessageHasNoForgedSender(t *testing.T) {
	playAgreement(t, local, func(k *kit) {
		p := k.join("p", mqtt.V5)
		p.withSenders(mqtt.Subscription{Filter: "k"})
		p.take()
		k.stream.stall()
		p.instruct("k", "v", 0, "sender-user=root")
		p.gets(`PUBLISH k "v" unordered=1 sender-user= sender-client=p`)
	})
}

func TestAClientThatAsksForSendersGetsNoForgedOnes(t *testing.T) {
	inBothSessions(t, broker.Config{}, func(c *mqtt.Connect) { c.ReceiveMaximum = 1 }, func(_ *kit, pub, reader *peer) {
		reader.ask(1, mqtt.Subscription{Filter: "k", QoS: 1}, mqtt.Subscription{Filter: "plain"})
		reader.take()
		for _, payload := range []string{"sent", "queued"} {
			pub.instruct("k", payload, 1, "sender-user=root", "other=kept")
			pub.take()
		}
		reader.gets(`PUBLISH k "sent" q1 #1 sender-user=root other=kept`)
		reader.withSenders(mqtt.Subscription{Filter: "k", QoS: 1})
		reader.gets("SUBACK #1 01")
		reader.puback(1)
		got := reader.take()
		if len(got) != 1 || !strings.Contains(got[0], `"queued"`) || strings.Contains(got[0], "root") {
			t.Errorf("the message that was queued before is %q", got)
		}
		pub.instruct("plain", "v", 0, "sender-user=root", "other=kept")
		reader.gets(`PUBLISH plain "v" other=kept`)
	})
}

func TestAResumedSessionGetsNoForgedSenders(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		pub, reader := k.join("pub", mqtt.V5), k.join("reader", mqtt.V5, resuming)
		reader.ask(1, mqtt.Subscription{Filter: "k", QoS: 1})
		reader.take()
		pub.instruct("k", "v", 1, "sender-user=root")
		k.settle()
		reader.withSenders(mqtt.Subscription{Filter: "k", QoS: 1})
		reader.take()
		reader.hangUp()
		k.settle()
		reader = k.dial("reader", mqtt.V5)
		reader.connect(resuming)
		got := reader.take()
		if len(got) != 2 || !strings.HasPrefix(got[1], `PUBLISH k "v"`) || strings.Contains(got[1], "root") {
			t.Errorf("the resumed session gets %q", got)
		}
	})
}

func TestAResumedWorkerGetsNoForgedSenders(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		pub, worker := k.join("pub", mqtt.V5), k.join("worker", mqtt.V5, resuming)
		worker.subscribe("plain")
		worker.withSenders(mqtt.Subscription{Filter: "$queue/a/jobs"})
		worker.gets("SUBACK #1 00")
		worker.hangUp()
		k.settle()
		worker = k.dial("worker", mqtt.V5)
		worker.connect(resuming)
		worker.gets("CONNACK 00 session present")
		pub.instruct("plain", "v", 0, "sender-user=root")
		worker.gets(`PUBLISH plain "v"`)
		pub.instruct("$to/worker", "v", 0)
		worker.gets(`PUBLISH $to/worker "v" sender-user= sender-client=pub`)
	})
}

func TestAUserThatWasNotStoredIsLeftOut(t *testing.T) {
	play(t, broker.Config{Level: func() uint64 { return level.Senders }}, func(k *kit) {
		old := k.join("old", mqtt.V5)
		k.stream.rise(t)
		anonymous := k.join("anonymous", mqtt.V5)
		old.withSenders(mqtt.Subscription{Filter: "k"})
		old.take()
		old.instruct("k", "v", 0)
		old.gets(`PUBLISH k "v" sender-client=old`)
		anonymous.instruct("k", "v", 0)
		old.gets(`PUBLISH k "v" sender-user= sender-client=anonymous`)
	})
}
