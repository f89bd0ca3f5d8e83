package broker_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// upload publishes numbered readings of 10 bytes each, with the topic.
func (p *peer) upload(n int, qos byte) {
	for i := range n {
		p.publish("a", fmt.Sprintf("%09d", i), qos, uint16(i+1)*uint16(min(qos, 1)))
	}
}

// readings returns what a collector gets of an upload.
func readings(n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf(`PUBLISH a "%09d"`, i))
	}
	return all
}

// collector connects a client that gets all messages at QoS 0.
func (k *kit) collector(change ...func(*mqtt.Connect)) *peer {
	p := k.join("collector", mqtt.V5, append(change, silent)...)
	p.enlist("#")
	return p
}

// getsPings checks how many PINGRESPs the peer has got, among other packets.
func (p *peer) getsPings(want int) {
	p.kit.t.Helper()
	got := slices.DeleteFunc(p.take(), func(packet string) bool { return packet != "PINGRESP" })
	if len(got) != want {
		p.kit.t.Fatalf("%s got %d PINGRESPs, want %d", p.name, len(got), want)
	}
}

// confirm sends a PINGREQ, and waits for its early answer. The keep alive must be 4 s.
func (p *peer) confirm() {
	p.kit.t.Helper()
	p.send(&mqtt.Pingreq{})
	time.Sleep(2 * time.Second)
	p.getsPings(1)
}

// playSlowed runs a script with each limit, version and QoS. The client may send 2 readings a second.
func playSlowed(t *testing.T, script func(k *kit, p, collector *peer, qos byte)) {
	for _, limits := range [][2]broker.UserLimits{
		{{PublishRate: 2}, {}}, {{PublishBytes: 20}, {}}, {{}, {PublishRate: 2}}, {{}, {PublishBytes: 20}},
	} {
		for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5} {
			for qos := range byte(3) {
				config := rich(newTown("alice", "a", "bob", "b"), &limits[1])
				config.MaxPublishRate, config.MaxPublishBytes = limits[0].PublishRate, limits[0].PublishBytes
				play(t, config, func(k *kit) {
					p := k.join("p", v, as("alice", "a"), aliveFor(4), withWill("w"))
					script(k, p, k.collector(as("bob", "b")), qos)
				})
			}
		}
	}
}

func TestASlowedPublisherGetsOneAnswerToEachPing(t *testing.T) {
	playSlowed(t, func(k *kit, p, collector *peer, qos byte) {
		p.upload(70, qos)
		for i := range uint64(8) {
			time.Sleep(4 * time.Second)
			p.getsPings(0)
			p.send(&mqtt.Pingreq{})
			time.Sleep(time.Second)
			p.getsPings(1)
			k.received(min(70, 21+10*i))
		}
		collector.gets(readings(70)...)
	})
}

func TestASlowedUploadOutlastsItsClient(t *testing.T) {
	playSlowed(t, func(k *kit, p, collector *peer, qos byte) {
		p.upload(200, qos)
		p.send(&mqtt.Pingreq{}, &mqtt.Disconnect{})
		k.settle()
		p.hangUp()

		time.Sleep(10 * time.Second)
		k.received(31)
		time.Sleep(time.Minute)
		collector.gets(readings(200)...)
	})
}

func TestAcceptedPublishesPrecedeTheWill(t *testing.T) {
	for name, end := range map[string]func(k *kit, p *peer){
		"hang-up":  func(_ *kit, p *peer) { p.hangUp() },
		"too fast": func(*kit, *peer) {},
		"takeover": func(k *kit, p *peer) { k.dial("p", p.version).connect(as("alice", "a")) },
	} {
		t.Run(name, func(t *testing.T) {
			playSlowed(t, func(k *kit, p, collector *peer, qos byte) {
				p.upload(200, qos)
				p.confirm()
				end(k, p)
				time.Sleep(time.Minute)
				collector.gets(append(readings(200), `PUBLISH w "gone"`)...)
			})
		})
	}
}

func TestASlowedUploadPrecedesTheNextConnection(t *testing.T) {
	playSlowed(t, func(k *kit, p, collector *peer, qos byte) {
		p.upload(70, qos)
		p.send(&mqtt.Disconnect{})
		k.settle()
		p.hangUp()

		p = k.dial("p", p.version)
		p.connect(as("alice", "a"))
		p.publish("a", "next", 0, 0)
		time.Sleep(2 * time.Second)
		collector.gets(append(readings(70), `PUBLISH a "next"`)...)
	})
}

func TestAcceptedPublishesAreAnsweredBeforeAPlannedClose(t *testing.T) {
	for last, end := range map[string]func(k *kit){
		"DISCONNECT 8b": func(k *kit) { k.stop() },
		"DISCONNECT 9c": func(k *kit) { k.shed() },
		"DISCONNECT 96": func(*kit) { time.Sleep(time.Minute) },
	} {
		play(t, broker.Config{MaxPublishRate: 2}, func(k *kit) {
			p := k.join("p", mqtt.V5, aliveFor(4))
			p.upload(200, 1)
			p.confirm()
			end(k)

			var want []string
			for id := 15; id <= 200; id++ {
				want = append(want, "PUBACK #"+strconv.Itoa(id))
			}
			p.gets(append(want, last, "closed")...)
		})
	}
}

func TestAcceptedPublishesWaitForRoomAfterTheClose(t *testing.T) {
	config := asking(func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
		if a.ID != "p" {
			return nil, nil
		}
		return &broker.Grant{Expires: time.Now().Add(3 * time.Second)}, nil
	})
	config.MaxPublishRate = 2
	config.Hooks.Publish = func(ctx context.Context, _ *broker.ClientInfo, _ *command.Message) error {
		return ctx.Err()
	}

	for qos := range byte(3) {
		play(t, config, func(k *kit) {
			p, collector := k.join("p", mqtt.V5, aliveFor(4)), k.collector()
			p.upload(70, qos)
			p.confirm()

			k.stream.limit(5)
			k.stream.freeze()
			time.Sleep(5 * time.Second)
			p.gets("DISCONNECT a0", "closed")
			k.stream.resume()
			collector.gets(readings(70)...)
		})
	}
}

func TestAcceptedPublishesFollowATakeoverOnAnotherNode(t *testing.T) {
	playAgreement(t, broker.Config{MaxPublishRate: 2}, func(k *kit) {
		p, collector := k.join("p", mqtt.V5, aliveFor(4)), k.collector()
		p.upload(70, 0)
		p.confirm()
		k.stream.elsewhere(0, &command.Connect{Connection: 1, ClientID: "p", Clean: true})
		p.gets("DISCONNECT 8e", "closed")
		collector.gets(readings(70)...)
	})
}

func TestARemovedUsersAcceptedPublishesAreDropped(t *testing.T) {
	town := newTown("alice", "a")
	play(t, rich(town, &broker.UserLimits{PublishRate: 2}), func(k *kit) {
		p := k.join("p", mqtt.V5, as("alice", "a"), aliveFor(4))
		p.upload(70, 0)
		p.confirm()
		town.change(k, func() { clear(town.passwords) })
		p.gets("DISCONNECT 87", "closed")
		k.received(15)
	})
}

func TestReconnectingDoesNotEvadeAUsersRate(t *testing.T) {
	reconnectAfterUploads(t, rich(newTown("alice", "a"), &broker.UserLimits{PublishRate: 2}))
}

func TestReconnectingGivesAClientOnlyANewBurst(t *testing.T) {
	config := newTown("alice", "a").config()
	config.MaxPublishRate = 2
	reconnectAfterUploads(t, config)
}

func reconnectAfterUploads(t *testing.T, config broker.Config) {
	play(t, config, func(k *kit) {
		for range 10 {
			p := k.join("p", mqtt.V5, as("alice", "a"))
			p.upload(1000, 0)
			p.send(&mqtt.Disconnect{})
			k.settle()

			p = k.dial("p", mqtt.V5)
			p.connect(as("alice", "a"))
			p.send(&mqtt.Disconnect{})
			time.Sleep(10 * time.Second)
		}
		k.received(1000 + 9*11) // one upload, and then only the bursts
	})
}

func TestASlowedClientsAcknowledgementsPassItsPublishes(t *testing.T) {
	play(t, broker.Config{MaxPublishRate: 2}, func(k *kit) {
		p, other := k.join("p", mqtt.V5, receiveMaximum(1)), k.join("other", mqtt.V5)
		p.subscribe("b")
		p.upload(70, 0)
		for id, qos := range []byte{1, 2, 1} {
			other.publish("b", "x", qos, uint16(id+1))
		}

		p.gets(`PUBLISH b "x" q1 #1`)
		p.puback(1)
		p.gets(`PUBLISH b "x" q2 #2`)
		p.pubrec(2)
		p.gets("PUBREL #2")
		p.pubcomp(2)
		p.gets(`PUBLISH b "x" q1 #3`)

		time.Sleep(40 * time.Second)
		p.gets()
		k.received(73)
	})
}

func TestASlowedWorkerFinishesNoJobBeforeItsResults(t *testing.T) {
	playAgreement(t, broker.Config{MaxPublishRate: 2}, func(k *kit) {
		p := k.join("p", mqtt.V5, receiveMaximum(1)).work("$queue/q/t")
		k.join("other", mqtt.V5).postJobs("1", "2")
		p.gets(`PUBLISH t "1" q1 #1`)

		p.upload(20, 0)
		p.puback(1)
		time.Sleep(4 * time.Second)
		p.gets()
		time.Sleep(2 * time.Second)
		p.gets(`PUBLISH t "2" q1 #2`)
	})
}

func TestNoPingIsAnsweredBehindAPacketThatEndsTheConnection(t *testing.T) {
	for _, c := range []struct {
		version mqtt.Version
		packet  mqtt.Packet
		pings   int
	}{
		{mqtt.V311, &mqtt.Publish{Topic: "private"}, 0},
		{mqtt.V311, &mqtt.Publish{Topic: "$foxmq/delay/1s/private"}, 0},
		{mqtt.V311, &mqtt.Publish{Topic: "$foxmq/atomic", Payload: []byte(envelopeOf("", "a", "private"))}, 0},
		{mqtt.V311, &mqtt.Publish{Topic: "$foxmq/atomic", Payload: []byte(envelopeOf("", "a", "b"))}, 1},
		{mqtt.V5, &mqtt.Publish{Topic: "private"}, 1},
		{mqtt.V5, &mqtt.Publish{Topic: "#"}, 0},
		{mqtt.V5, &mqtt.Publish{Topic: "$queue/q"}, 0},
		{mqtt.V5, &mqtt.Publish{TopicAlias: 1}, 0},
		{mqtt.V5, &mqtt.Publish{Topic: "a", TopicAlias: 1000}, 0},
		{mqtt.V5, &mqtt.Disconnect{}, 0},
	} {
		playAgreement(t, broker.Config{MaxPublishRate: 2, Logins: &fakeLogins{permissions: reserved}}, func(k *kit) {
			p := k.join("p", c.version, aliveFor(4))
			p.upload(30, 0)
			p.send(c.packet, &mqtt.Pingreq{})
			time.Sleep(3 * time.Second)
			p.getsPings(c.pings)
			time.Sleep(10 * time.Second)
			p.getsPings(0)
		})
	}
}

func TestAPingIsAnsweredBehindADroppedPublish(t *testing.T) {
	for _, name := range []string{"private", "a\r"} {
		for drop, pings := range map[bool]int{false: 0, true: 1} {
			config := broker.Config{MaxPublishRate: 2, StrictText: true, DropDenied: drop}
			loginsOf(&config).permissions = reserved
			play(t, config, func(k *kit) {
				p := k.join("p", mqtt.V311, aliveFor(4))
				p.upload(30, 0)
				p.send(&mqtt.Publish{Topic: name}, &mqtt.Pingreq{})
				time.Sleep(3 * time.Second)
				p.getsPings(pings)
			})
		}
	}
}

// uploadLarge publishes messages with payloads of the given size.
func (p *peer) uploadLarge(n uint16, size int, qos byte) {
	for i := range n {
		p.publish("a", strings.Repeat("x", size), qos, (i+1)*uint16(qos))
	}
}

func TestALargeSlowedUploadLosesNothing(t *testing.T) {
	for _, limits := range [][2]broker.UserLimits{
		{{PublishRate: 20}, {}}, {{PublishBytes: 20_000}, {}}, {{}, {PublishRate: 3}}, {{}, {PublishBytes: 80_000}},
	} {
		config := rich(newTown("alice", "a"), &limits[1])
		config.MaxPublishRate, config.MaxPublishBytes = limits[0].PublishRate, limits[0].PublishBytes
		play(t, config, func(k *kit) {
			p := k.join("p", mqtt.V311, as("alice", "a"), aliveFor(4))
			p.uploadLarge(600, 4000, 0)
			p.confirm()

			time.Sleep(time.Minute)
			k.received(600)
			if used := k.broker.PoolUsed(quota.PoolIncomingBytes); used != 0 {
				k.t.Errorf("%d bytes stay charged", used)
			}
		})
	}
}

func TestReadingAheadIsBounded(t *testing.T) {
	for name, c := range map[string]struct {
		config broker.Config
		want   int64
	}{
		"a low rate":     {broker.Config{MaxPublishBytes: 2000}, 1<<20 - 64<<10},
		"minutes' worth": {broker.Config{MaxPublishRate: 1}, 22 * 64 << 10},
		"little memory": {
			broker.Config{MaxPublishRate: 2, MaxIncomingBytes: 8 << 20, MaxPacketSize: 1 << 20}, 2 << 20,
		},
	} {
		play(t, c.config, func(k *kit) {
			p := k.join("p", mqtt.V5, aliveFor(4))
			p.uploadLarge(500, 5000, 0)
			p.send(&mqtt.Pingreq{})

			time.Sleep(5 * time.Second)
			p.gets()
			if used := k.broker.PoolUsed(quota.PoolIncomingBytes); used != c.want {
				k.t.Errorf("%s: %d bytes are charged, want %d", name, used, c.want)
			}
		})
	}
}

func TestAnUploadThatMayBeLostIsNamed(t *testing.T) {
	play(t, broker.Config{MaxPublishRate: 1}, func(k *kit) {
		k.join("small", mqtt.V311).uploadLarge(50, 50_000, 0)
		k.join("large", mqtt.V311).uploadLarge(500, 5000, 0)
		k.join("acknowledged", mqtt.V311).uploadLarge(500, 5000, 1)

		time.Sleep(5 * time.Second)
		if s := k.broker.Stats(); s.UnreadUploads != 1 || s.LastUnreadUpload != `client "large"` {
			k.t.Errorf("%d uploads were reported, the last of %s", s.UnreadUploads, s.LastUnreadUpload)
		}
	})
}

func TestADelayInTheNodeRestartsASlowedClientsMinute(t *testing.T) {
	config := broker.Config{MaxPublishRate: 20}
	config.Hooks.Publish = func(_ context.Context, _ *broker.ClientInfo, m *command.Message) error {
		if string(m.Payload) == "000000800" {
			time.Sleep(100 * time.Millisecond)
		}
		return nil
	}
	play(t, config, func(k *kit) {
		p := k.join("p", mqtt.V5, silent)
		p.upload(1500, 0)
		time.Sleep(80 * time.Second)
		k.received(1500)
		p.gets()
	})
}

// Packets of all sizes, with aliases, arrive in random pieces, so that pauses begin and end anywhere.
func TestReadingAheadChangesNoMessage(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		var input []byte
		var want []string
		aliases, pings := map[uint16]string{}, 0
		for i := range 60 {
			name, alias := "t"+strconv.Itoa(i), uint16(random.IntN(4))
			payload := []byte(strings.Repeat(name, pick(random, 0, 1, 1, 10, 10, 100, 100, 3000, 25_000)))
			packet := &mqtt.Publish{Topic: name, TopicAlias: alias, Payload: payload}
			if alias != 0 && aliases[alias] != "" && random.IntN(3) > 0 {
				name, packet.Topic = aliases[alias], ""
			}
			aliases[alias] = name
			input = packet.Append(input, mqtt.V5)
			want = append(want, describe(&mqtt.Publish{Topic: name, Payload: payload}))

			if random.IntN(4) == 0 {
				input = (&mqtt.Pingreq{}).Append(input, mqtt.V5)
				pings++
			}
		}

		play(t, broker.Config{MaxPublishRate: 2}, func(k *kit) {
			p, collector := k.join("p", mqtt.V5, aliveFor(10)), k.collector()
			for len(input) > 0 {
				n := min(len(input), 1+random.IntN(pick(random, 10, 1000, 30_000)))
				p.raw(input[:n]...)
				input = input[n:]
				time.Sleep(time.Duration(seed) * 15 * time.Millisecond)
			}

			time.Sleep(5 * time.Second)
			p.getsPings(pings)
			time.Sleep(time.Minute)
			p.gets("DISCONNECT 8d", "closed")
			if !slices.Equal(collector.take(), want) {
				k.t.Errorf("seed %d: the messages differ", seed)
			}
		})
	}
}

// With a long keep alive, no PINGREQ has made the node accept the upload before the minute is over.
func TestAnUploadOfSeveralMinutesLosesNothing(t *testing.T) {
	playSlowed(t, func(_ *kit, p, collector *peer, qos byte) {
		p.upload(400, qos)
		time.Sleep(61 * time.Second)
		collector.gets(append(readings(400), `PUBLISH w "gone"`)...)
	})
}

func TestAFloodGetsOnlyItsRate(t *testing.T) {
	play(t, broker.Config{MaxPublishRate: 1}, func(k *kit) {
		p := k.join("p", mqtt.V5)
		p.uploadLarge(500, 4000, 0)
		time.Sleep(62 * time.Second)
		k.received(66)
	})
}

func TestAMovedPublisherWaitsForItsAcceptedPublishes(t *testing.T) {
	playAgreement(t, broker.Config{MaxPublishRate: 2}, func(k *kit) {
		collector, old := k.collector(), k.remotePublisher()
		p := k.dial("publisher", mqtt.V5)
		p.connect()
		time.Sleep(510 * time.Millisecond)
		p.gets("CONNACK 00")
		p.publish("t", "next", 0, 0)

		for range 10 {
			time.Sleep(200 * time.Millisecond)
			old.fill(1, 0)
			collector.gets(`PUBLISH t "1"`)
		}
		time.Sleep(time.Second)
		collector.gets(`PUBLISH t "next"`)
	})
}

func TestAMovedPublisherThatReconnectsAtOnceLosesNothing(t *testing.T) {
	playAgreement(t, broker.Config{MaxPublishRate: 2}, func(k *kit) {
		collector, old := k.collector(), k.remotePublisher()
		p := k.dial("publisher", mqtt.V5)
		p.connect()
		time.Sleep(510 * time.Millisecond)
		old.fill(1, 0)
		p.publish("t", "next", 0, 0)
		p.send(&mqtt.Disconnect{})

		k.dial("publisher", mqtt.V5).connect()
		time.Sleep(time.Second)
		collector.gets(`PUBLISH t "1"`, `PUBLISH t "next"`)
	})
}
