package broker_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/unordered"
)

// fromAfar returns a message from another node.
func fromAfar(name, payload string) unordered.Message {
	sender := &replica.Sender{ClientID: "far"}
	return unordered.Message{Message: replica.Message{Topic: name, Payload: []byte(payload), Sender: sender}}
}

func (k *kit) arrive(batch ...unordered.Message) { k.broker.DeliverUnordered(1, batch) }

// inBothKindsOfSession runs a script for a local and for a persistent session, with an empty list.
func inBothKindsOfSession(t *testing.T, script func(k *kit, pub, sub *peer)) {
	for name, session := range map[string][]func(*mqtt.Connect){"local": nil, "persistent": {for1h}} {
		t.Run(name, func(t *testing.T) {
			withHistory(t, 16<<20, func(k *kit, _ *lossCounts) {
				k.stream.rise(k.t)
				script(k, k.join("pub", mqtt.V5), k.join("sub", mqtt.V5, session...))
			})
		})
	}
}

func TestUnorderedIndexFollowsTheListAndUnsubscribe(t *testing.T) {
	inBothKindsOfSession(t, func(k *kit, pub, sub *peer) {
		sub.subscribe("a", "$share/g/b")
		expect := func(want ...string) {
			k.t.Helper()
			for _, name := range []string{"a", "b"} {
				pub.publish(name, "", 0, 0)
				k.settle()
			}
			sub.gets(want...)
		}

		k.setUnordered("a")
		expect(bypassed("a", ""), `PUBLISH b ""`)
		k.setUnordered("b")
		expect(`PUBLISH a ""`, bypassed("b", ""))
		k.setUnordered()
		expect(`PUBLISH a ""`, `PUBLISH b ""`)

		k.setUnordered("+")
		sub.send(&mqtt.Unsubscribe{PacketID: 1, Filters: []string{"a", "$share/g/b"}})
		sub.take()
		expect()
	})
}

func TestUnorderedMessagesSkipHistoryAndSnapshots(t *testing.T) {
	inBothKindsOfSession(t, func(k *kit, _, sub *peer) {
		for _, property := range []string{"order=1", "snapshot=1", "from=0"} {
			filters := []mqtt.Subscription{{Filter: property}}
			sub.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: filters, UserProperties: saying(property)})
			if got := sub.take(); !strings.HasPrefix(got[0], "SUBACK #1 00") {
				k.t.Fatalf("%s is answered with %q", property, got)
			}
		}
		k.run(5 * time.Second)
		k.setUnordered("#")

		k.arrive(fromAfar("order=1", ""), fromAfar("snapshot=1", ""), fromAfar("from=0", ""))
		sub.gets(bypassed("order=1", ""))
	})
}

func TestUnorderedMessagesReachASessionWithABacklog(t *testing.T) {
	withHistory(t, 16<<20, func(k *kit, _ *lossCounts) {
		k.stream.rise(k.t)
		k.setUnordered("#")
		k.leaveInHistory(false)
		k.stream.set(func() { k.stream.slowRecalls = true })
		sub := k.come("client", mqtt.V5)
		sub.gets(present)

		k.arrive(fromAfar("t", "x"))
		sub.gets(bypassed("t", "x"))
	})
}

func TestUnorderedDeliveryHonoursSubscriptionOptions(t *testing.T) {
	inBothKindsOfSession(t, func(k *kit, pub, sub *peer) {
		k.setUnordered("#")
		for i, s := range []mqtt.Subscription{{Filter: "#", NoLocal: true}, {Filter: "t"}, {Filter: "$share/g/t"}} {
			sub.send(&mqtt.Subscribe{PacketID: 1, SubscriptionID: uint32(i + 1), Subscriptions: []mqtt.Subscription{s}})
			sub.take()
		}

		pub.publish("t", "", 0, 0)
		pub.publish("u", "", 0, 0)
		sub.gets(`PUBLISH t "" ids[1 2] unordered=1`, `PUBLISH t "" ids[3] unordered=1`,
			`PUBLISH u "" ids[1] unordered=1`)
		sub.publish("u", "", 0, 0)
		sub.gets()
	})
}

func TestUnorderedDeliveryHonoursAliasesSizeAndExpiry(t *testing.T) {
	playUnordered(t, broker.Config{}, func(k *kit, _, _ *peer) {
		sub := k.join("small", mqtt.V5, func(c *mqtt.Connect) { c.MaximumPacketSize, c.TopicAliasMaximum = 100, 1 })
		sub.subscribe("#")
		aged := func(age time.Duration) unordered.Message {
			m := fromAfar("topic", "")
			m.HasExpiry, m.Expiry, m.Age = true, 10, age
			return m
		}

		k.arrive(fromAfar("topic", strings.Repeat("x", 80)), aged(0), aged(10*time.Second), aged(3*time.Second))
		sub.gets(`PUBLISH topic "" alias=1 expiry=10 unordered=1`, `PUBLISH  "" alias=1 expiry=7 unordered=1`)
		if s := k.broker.Stats(); s.Oversized != 1 || s.Expired != 1 || s.Delivered != 2 {
			k.t.Errorf("%d oversized, %d expired, %d delivered", s.Oversized, s.Expired, s.Delivered)
		}
	})
}

func TestUnorderedDeliveryFollowsPermissionsWithoutAQuorum(t *testing.T) {
	town := newTown("alice", "a")
	playAgreement(t, town.config(), func(k *kit) {
		k.setUnordered("#")
		sub := k.join("sub", mqtt.V5, as("alice", "a"))
		sub.subscribe("#")
		k.stream.stall()
		town.denied = []string{"secret"}
		k.broker.UsersChanged()

		k.arrive(fromAfar("secret", ""), fromAfar("open", ""))
		sub.gets(bypassed("open", ""))
	})
}

func TestUnorderedGroupHasOnlyConnectedMembers(t *testing.T) {
	playUnordered(t, broker.Config{}, func(k *kit, pub, sub *peer) {
		other := k.begin("other", mqtt.V5)
		other.subscribe("$share/g/t")
		sub.subscribe("$share/g/t")
		one := bypassed("t", "")
		publishTwo := func() { pub.send(&mqtt.Publish{Topic: "t"}, &mqtt.Publish{Topic: "t"}) }

		other = k.come("other", mqtt.V5) // takes over, and does not subscribe
		time.Sleep(time.Second)
		other.gets(present)
		publishTwo()
		sub.gets(one)
		other.gets(one)

		k.stream.limit(0)
		other.hangUp()
		k.settle()
		publishTwo()
		sub.gets(one, one)
	})
}

func TestUnorderedFloodCostsNoOrderedMessage(t *testing.T) {
	inBothKindsOfSession(t, func(k *kit, pub, sub *peer) {
		k.setUnordered("flood")
		sub.withSenders(mqtt.Subscription{Filter: "t"}, "from=0")
		k.run(5 * time.Second)
		sub.take()
		sub.subscribe("flood")
		quick := k.join("quick", mqtt.V5)
		quick.subscribe("flood")

		sub.set(func() { sub.deaf = true })
		const count, total = 100, 16 << 20
		for range count {
			k.arrive(fromAfar("flood", strings.Repeat("x", 30_000)))
			k.settle()
		}
		pub.publish("t", "ordered", 0, 0)
		s := k.broker.UnorderedStats()
		if got := len(quick.take()); got != count || s.Dropped == 0 || s.QueuedBytes > total/4 {
			k.t.Errorf("the quick client has got %d messages; the counters are %+v", got, s)
		}

		sub.set(func() { sub.deaf = false })
		got := sub.take()
		if len(got) != count-int(s.Dropped)+1 || !strings.HasPrefix(got[1], `PUBLISH t "ordered"`) {
			k.t.Errorf("the slow client has got %.30q", got)
		}
	})
}

func TestUnorderedQueueIsBoundedAndFreed(t *testing.T) {
	playUnordered(t, broker.Config{MaxQueuedMessages: 300}, func(k *kit, _, sub *peer) {
		sub.subscribe("t")
		sub.set(func() { sub.deaf = true })
		k.arrive(fromAfar("t", strings.Repeat("x", 30_000))) // blocks the writer
		k.settle()
		k.arrive(slices.Repeat([]unordered.Message{fromAfar("t", "")}, 1000)...)
		sub.hangUp()
		k.settle()
		if s := k.broker.UnorderedStats(); s.Dropped != 700 || s.QueuedBytes != 0 {
			k.t.Errorf("the counters are %+v", s)
		}
	})
}

func TestUnorderedMessageOutlivesItsBufferForAHook(t *testing.T) {
	seen := make(chan broker.Delivered, 2)
	hooks := broker.Hooks{Delivered: func(_ context.Context, _ *broker.ClientInfo, m broker.Delivered) { seen <- m }}
	playUnordered(t, broker.Config{Hooks: hooks}, func(k *kit, _, sub *peer) {
		sub.subscribe("t")
		payloads := []string{strings.Repeat("a", 10_000), strings.Repeat("b", 10_000)}
		for _, payload := range payloads {
			k.arrive(fromAfar("t", payload))
			k.settle()
		}
		for _, want := range payloads {
			if got := string((<-seen).Payload()); got != want {
				k.t.Errorf("the hook has %.10q, want %.10q", got, want)
			}
		}
	})
}

func TestUnorderedBufferIsNotReusedWhileAClosingClientIsWritten(t *testing.T) {
	playUnordered(t, broker.Config{}, func(k *kit, _, sub *peer) {
		sub.subscribe("t", "$share/g/t") // the second copy stays in the queue
		sub.set(func() { sub.deaf = true })
		payload := strings.Repeat("x", 200_000)
		sub.publish("t", payload, 0, 0)
		k.settle()
		k.ban(target(replica.BanClient, "sub"), 60)

		sub.set(func() { sub.deaf = false })
		if got := sub.take(); got[0] != bypassed("t", payload) {
			k.t.Error("the payload has changed")
		}
	})
}

func TestUnorderedGroupLosesAForbiddenMemberWithoutAQuorum(t *testing.T) {
	town := newTown("alice", "a")
	playAgreement(t, town.config(), func(k *kit) {
		k.setUnordered("#")
		k.join("alice", mqtt.V5, as("alice", "a")).subscribe("$share/g/t")
		program, _ := k.embed("$foxmq/p")
		program.take()
		program.subscribe("$share/g/t")
		pub := k.attach("$foxmq/pub", mqtt.V5, func(c net.Conn) net.Conn { return unansweredProgram{c} })
		pub.connect()
		k.settle()

		k.stream.stall()
		town.denied = []string{"t"}
		k.broker.UsersChanged()
		k.settle()
		pub.send(&mqtt.Publish{Topic: "t"}, &mqtt.Publish{Topic: "t"})
		program.gets(bypassed("t", ""), bypassed("t", ""))
	})
}

// unansweredProgram needs no permissions, and awaits no positions.
type unansweredProgram struct{ net.Conn }

func (unansweredProgram) Program() string { return "pub" }

// distantMesh is a mesh whose other nodes take a second to confirm.
type distantMesh struct{ *unordered.Mesh }

func (distantMesh) Confirmation() <-chan struct{} {
	confirmed := make(chan struct{})
	time.AfterFunc(time.Second, func() { close(confirmed) })
	return confirmed
}

func TestUnorderedSubscriptionIsConfirmedBeforeItsAnswer(t *testing.T) {
	for _, session := range [][]func(*mqtt.Connect){nil, {for1h}} {
		playAgreement(t, broker.Config{Mesh: distantMesh{unordered.New(unordered.Config{})}}, func(k *kit) {
			k.setUnordered("t")
			sub := k.join("sub", mqtt.V5, session...)
			sub.retain("t", "old")
			sub.subscribe("ordered")

			sub.ask(2, mqtt.Subscription{Filter: "t"})
			sub.ask(3, mqtt.Subscription{Filter: "ordered"})
			sub.send(&mqtt.Pingreq{})
			k.settle()
			k.arrive(fromAfar("t", "new"))
			sub.gets("PINGRESP")
			time.Sleep(time.Second)
			sub.gets("SUBACK #2 00", "SUBACK #3 00", `PUBLISH t "old" retain`, bypassed("t", "new"))
			if session == nil {
				return
			}

			sub.hangUp()
			k.settle()
			k.arrive(fromAfar("t", "missed"))
			sub = k.come("sub", mqtt.V5)
			k.settle()
			k.arrive(fromAfar("t", "resumed"))
			sub.gets()
			time.Sleep(time.Second)
			sub.gets(present, bypassed("t", "resumed"))
		})
	}
}
