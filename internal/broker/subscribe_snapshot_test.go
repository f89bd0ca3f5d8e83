package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// snapshot asks for snapshots. It also asks for no retained messages, which must not count.
func (p *peer) snapshot(qos byte, filters ...string) {
	s := &mqtt.Subscribe{PacketID: 1, UserProperties: saying("snapshot=1")}
	for _, f := range filters {
		s.Subscriptions = append(s.Subscriptions, mqtt.Subscription{Filter: f, QoS: qos, RetainHandling: 2})
	}
	p.send(s)
}

func marker(filter string, index int) string {
	return fmt.Sprintf("PUBLISH $foxmq/snapshot %q index=%d",
		fmt.Sprintf(`{"filter":%q,"index":%d}`, filter, index), index)
}

// inBothSessions plays a script for a reader with a local session, and for one with a
// persistent session.
func inBothSessions(
	t *testing.T, config broker.Config, change func(*mqtt.Connect), script func(k *kit, pub, reader *peer),
) {
	for name, session := range map[string]func(*mqtt.Connect){"local": func(*mqtt.Connect) {}, "persistent": resuming} {
		t.Run(name, func(t *testing.T) {
			playAgreement(t, config, func(k *kit) {
				script(k, k.join("pub", mqtt.V5), k.join("reader", mqtt.V5, session, change))
			})
		})
	}
}

func TestASnapshotIsOrdered(t *testing.T) {
	inBothSessions(t, broker.Config{}, func(*mqtt.Connect) {}, func(k *kit, pub, reader *peer) {
		pub.retain("a/1", "old")
		k.stream.stall()
		pub.retain("a/1", "new")
		reader.snapshot(0, "a/#", "empty", "$share/g/a", "$SYS/#")
		reader.send(&mqtt.Pingreq{})
		reader.gets("PINGRESP")
		k.stream.resume()
		reader.getsUntimed("SUBACK #1 00 00 83 83 …", `PUBLISH a/1 "new" retain index=5`,
			marker("a/#", 6), marker("empty", 6))

		reader.send(&mqtt.Subscribe{
			PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "a"}}, UserProperties: saying("snapshot=yes"),
		})
		reader.gets("SUBACK #1 83 foxmq-snapshot has a value other than 1; set it to 1 or leave it out")
	})
}

func TestAnUnsubscribeDoesNotOvertakeASnapshot(t *testing.T) {
	inBothSessions(t, broker.Config{}, func(*mqtt.Connect) {}, func(k *kit, pub, reader *peer) {
		k.stream.stall()
		reader.snapshot(0, "a")
		reader.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"a"}})
		reader.gets()
		reader.send(&mqtt.Pingreq{})
		reader.gets("PINGRESP")
		k.stream.resume()
		reader.take()
		pub.retain("a", "1")
		reader.gets()
	})
}

// The reader takes one message at a time, while messages that it has not reached are replaced
// and deleted.
func TestTheMarkerFollowsReplacements(t *testing.T) {
	const topics = 1500 // more than one batch of the state machine
	inBothSessions(t, broker.Config{}, func(c *mqtt.Connect) { c.ReceiveMaximum = 1 }, func(k *kit, pub, reader *peer) {
		want, got := map[string]string{}, map[string]string{}
		set := func(i int, payload string) {
			pub.store(fmt.Sprintf("t/%04d", i), payload, 1)
			pub.take()
			want[fmt.Sprintf("t/%04d", i)] = fmt.Sprintf("%q", payload)
		}
		for i := range topics {
			set(i, "old")
		}
		reader.snapshot(1, "t/#")
		for step, done := 0, false; !done; step++ {
			if step == 3 {
				set(topics-1, "new")
				set(topics-2, "")
				set(0, "new")
			}
			packets := reader.take()
			if len(packets) == 0 {
				t.Fatalf("no marker after %d topics", len(got))
			}
			for _, line := range packets {
				var id uint16
				switch f := strings.Fields(line); {
				case done:
					t.Fatalf("%s follows the marker", line)
				case f[1] == "$foxmq/snapshot":
					done = true
				case f[0] == "PUBLISH":
					got[f[1]] = f[2]
					_, _ = fmt.Sscanf(f[4], "#%d", &id)
					reader.puback(id)
				}
			}
		}
		for name := range want {
			if got[name] != want[name] {
				t.Errorf("%s is %s at the marker, want %s", name, got[name], want[name])
			}
		}
	})
}

func TestTheMarkerWaitsForPUBREL(t *testing.T) {
	inBothSessions(t, broker.Config{}, func(*mqtt.Connect) {}, func(_ *kit, pub, reader *peer) {
		pub.store("a", "1", 2)
		pub.take()
		reader.snapshot(2, "a")
		reader.getsUntimed("SUBACK #1 02", `PUBLISH a "1" q2 #1 retain index=4`)
		reader.pubrec(1)
		reader.getsUntimed("PUBREL #1", marker("a", 5))
	})
}

func TestASnapshotThatLacksAMessageHasNoMarker(t *testing.T) {
	t.Run("too large", func(t *testing.T) {
		inBothSessions(t, broker.Config{}, func(c *mqtt.Connect) { c.MaximumPacketSize = 200 },
			func(_ *kit, pub, reader *peer) {
				pub.retain("a", strings.Repeat("x", 200))
				reader.snapshot(0, "a")
				got := strings.Join(reader.take(), ", ")
				if !strings.HasSuffix(got, "DISCONNECT 95, closed") || strings.Contains(got, "PUBLISH") {
					t.Errorf("the reader got %s", got)
				}
			})
	})
	t.Run("queue full", func(t *testing.T) {
		inBothSessions(t, broker.Config{MaxQueuedMessages: 4}, func(c *mqtt.Connect) { c.ReceiveMaximum = 1 },
			func(_ *kit, pub, reader *peer) {
				pub.store("a/1", "1", 1)
				pub.store("a/2", "2", 1)
				pub.take()
				reader.snapshot(1, "a/#")
				reader.take()
				for range 5 {
					pub.retain("a/3", "at QoS 0")
				}
				reader.gets("DISCONNECT 97", "closed")
			})
	})
}

func TestNoRetainedMessageIsDroppedInSilenceAfterASnapshot(t *testing.T) {
	inBothSessions(t, broker.Config{MaxQueuedMessages: 4}, func(c *mqtt.Connect) { c.ReceiveMaximum = 1 },
		func(_ *kit, pub, reader *peer) {
			reader.send(&mqtt.Subscribe{
				PacketID:       1,
				Subscriptions:  []mqtt.Subscription{{Filter: "a/#", QoS: 1, RetainAsPublished: true}},
				UserProperties: saying("snapshot=1"),
			})
			plain := []mqtt.Subscription{{Filter: "b", RetainAsPublished: true}}
			reader.send(&mqtt.Subscribe{PacketID: 2, Subscriptions: plain})
			reader.take()
			pub.store("a/1", "1", 1)
			pub.store("a/2", "2", 1)
			pub.take()
			reader.take()

			for range 5 {
				pub.publish("a/3", "may be dropped", 0, 0)
			}
			pub.retain("b", "is in no snapshot")
			reader.gets()
			pub.retain("a/1", "")
			reader.gets("DISCONNECT 97", "closed")
		})
}

// The reader unsubscribes while its snapshots wait behind a message, so it gets none of
// their values.
func TestAnUnsubscribedSnapshotHasNoMarker(t *testing.T) {
	inBothSessions(t, broker.Config{}, func(c *mqtt.Connect) { c.ReceiveMaximum, c.KeepAlive = 1, 3000 },
		func(_ *kit, pub, reader *peer) {
			reader.ask(1, mqtt.Subscription{Filter: "t", QoS: 1})
			reader.gets("SUBACK #1 01")
			pub.retain("a", "1")
			pub.publish("t", "sent", 1, 1)
			pub.publish("t", "queued", 1, 2)
			reader.gets(`PUBLISH t "sent" q1 #1`)
			filters := []string{"a", "$foxmq/presence/#", "$foxmq/claim/x"}
			reader.snapshot(0, append(filters, "$foxmq/claim/y")...)
			reader.gets("SUBACK #1 00 00 00 00")
			reader.send(&mqtt.Unsubscribe{PacketID: 2, Filters: filters})
			reader.gets("UNSUBACK #2 00 00 00")
			reader.puback(1)
			reader.getsUntimed(`PUBLISH t "queued" q1 #2`, "PUBLISH $foxmq/claim/y …",
				`PUBLISH $foxmq/snapshot "{\"filter\":\"$foxmq/claim/y\"…`)
		})
}

func TestARequestBehindASnapshotCountsItsWholePacket(t *testing.T) {
	long := strings.Repeat("#", 40_000)
	for _, request := range []mqtt.Packet{
		&mqtt.Subscribe{
			PacketID: 2, Subscriptions: []mqtt.Subscription{{Filter: "b"}}, UserProperties: saying("other=" + long),
		},
		&mqtt.Subscribe{PacketID: 2, Subscriptions: []mqtt.Subscription{{Filter: "b"}, {Filter: long}}},
		&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"b"}, UserProperties: saying("other=" + long)},
		&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"b", long}},
	} {
		playAgreement(t, broker.Config{}, func(k *kit) {
			p := k.join("p", mqtt.V5)
			k.stream.stall()
			p.snapshot(0, "a")
			p.send(request, request, request, &mqtt.Pingreq{})
			p.gets()
			k.stream.resume()
			if got := p.take(); len(got) != 6 {
				k.t.Errorf("got %q, want five answers and the marker", got)
			}
		})
	}
}

func TestASnapshotWaitsForTheUnsubscribeFromTheHistory(t *testing.T) {
	playAgreement(t, broker.Config{History: history.Open(history.Config{Dir: t.TempDir(), Age: time.Hour})},
		func(k *kit) {
			p := k.join("p", mqtt.V5)
			p.send(&mqtt.Subscribe{
				PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "a"}}, UserProperties: saying("from=1000"),
			})
			p.getsUntimed("SUBACK #1 00…")
			k.stream.stall()
			p.snapshot(0, "other")
			p.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"a"}})
			p.snapshot(0, "a")
			k.settle()
			k.stream.resume()
			if got := strings.Join(p.take(), ", "); strings.Count(got, "$foxmq/snapshot") != 2 {
				k.t.Errorf("got %s, want two markers", got)
			}
		})
}

func TestAPersistentSnapshotCountsItsRefusedFilters(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p := k.join("p", mqtt.V5, resuming)
		k.stream.stall()
		for range 3 {
			p.snapshot(0, "a", strings.Repeat("#", 40_000))
		}
		p.send(&mqtt.Pingreq{})
		p.gets()
		k.stream.resume()
		if got := p.take(); len(got) != 7 {
			k.t.Errorf("got %q, want four answers and three markers", got)
		}
	})
}

func TestAPersistentSnapshotWaitsForTheUnsubscribeFromTheHistory(t *testing.T) {
	playAgreement(t, broker.Config{History: history.Open(history.Config{Dir: t.TempDir(), Age: time.Hour})},
		func(k *kit) {
			p := k.join("p", mqtt.V5, resuming)
			p.send(&mqtt.Subscribe{
				PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "a"}}, UserProperties: saying("from=1000"),
			})
			p.getsUntimed("SUBACK #1 00…")
			k.stream.stall()
			p.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"a"}})
			p.snapshot(0, "a")
			k.settle()
			k.stream.resume()
			if got := strings.Join(p.take(), ", "); !strings.Contains(got, "$foxmq/snapshot") {
				k.t.Errorf("got %s, want a marker", got)
			}
		})
}
