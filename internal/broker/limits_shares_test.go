package broker_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/history/receipt"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

var asEve, asBob = as("eve", "e"), as("bob", "b")

func eveAndBob() broker.Config { return newTown("eve", "e", "bob", "b").config() }

// holds returns what a user holds of a pool.
func (k *kit) holds(user string, p quota.Pool) int64 {
	k.settle()
	all, err := k.broker.Holdings()
	if err != nil {
		k.t.Fatal(err)
	}
	for _, h := range all {
		if h.Name == user {
			return h.Held[p]
		}
	}
	return 0
}

// expectRefusals checks that refusals of a pool were recorded for Eve, and none for anybody else.
func (k *kit) expectRefusals(p quota.Pool) {
	k.t.Helper()
	owners := k.broker.Losses().Snapshot()[loss.ShareRefused].Owners
	if len(owners) != 1 || owners[0].Owner != (loss.Owner{Kind: loss.Pool, Name: p.String(), User: "eve"}) {
		k.t.Errorf("refusals: %+v", owners)
	}
}

// Eve logs in until she is refused, leaves the refused connections open, and fills the rest with
// connections that say nothing.
func TestAGreedyUserLeavesConnections(t *testing.T) {
	const limit = 256
	config := eveAndBob()
	config.MaxConnections = limit
	play(t, config, func(k *kit) {
		for i := range limit - limit/64 {
			k.join(fmt.Sprint("eve-", i), mqtt.V5, asEve)
		}
		p := k.dial("one more", mqtt.V5)
		p.connect(asEve)
		p.gets("CONNACK 97", "closed")
		k.expectRefusals(quota.PoolConnections)
		k.join("eve-0", mqtt.V5, asEve) // takes her own over
		for range limit / 64 {
			p = k.dial("deaf", mqtt.V5)
			p.set(func() { p.deaf = true })
			p.connect(asEve)
			k.settle()
		}
		k.join("bob-1", mqtt.V5, asBob)
		for range limit / 64 {
			k.dial("silent", mqtt.V5)
		}
		time.Sleep(5 * time.Second)
		k.join("bob-2", mqtt.V5, asBob)
		eve, bob := k.holds("eve", quota.PoolConnections), k.holds("bob", quota.PoolConnections)
		if eve != limit-limit/64 || bob != 2 {
			t.Errorf("Eve has %d connections, Bob %d", eve, bob)
		}
	})
}

// Eve has her whole share, and opens further connections that hold their places for a while.
func TestPassingConnectionsLeaveTheReserve(t *testing.T) {
	const limit, reserve = 256, 256 / 64
	for name, way := range map[string]func(k *kit, old *peer){
		"takeovers that wait to be ordered": func(k *kit, old *peer) {
			k.stream.freeze()
			k.dial(old.name, mqtt.V5).connect(asEve)
		},
		"connections that are closing": func(k *kit, old *peer) {
			old.set(func() { old.deaf = true })
			old.send(&mqtt.Pingreq{})
			k.settle()
			old.send(&mqtt.Pingreq{}, &mqtt.Disconnect{})
			k.settle()
			k.dial("after "+old.name, mqtt.V5).connect(asEve)
		},
	} {
		t.Run(name, func(t *testing.T) {
			config := eveAndBob()
			config.MaxConnections = limit
			play(t, config, func(k *kit) {
				for i := range limit - reserve {
					k.join(fmt.Sprint("eve-", i), mqtt.V5, asEve)
				}
				for _, old := range k.peers[:2*reserve] {
					way(k, old)
					k.settle()
				}
				bob := k.dial("bob", mqtt.V5)
				bob.connect(asBob)
				k.settle()
				k.stream.resume()
				bob.gets("CONNACK 00")
			})
		})
	}
}

func TestANodeWithoutUsersKeepsNoConnections(t *testing.T) {
	play(t, broker.Config{MaxConnections: 100, Logins: &fakeLogins{ignoresNames: yes}}, func(k *kit) {
		for i := range 100 {
			k.join(fmt.Sprint(i), mqtt.V5)
		}
	})
}

// Eve subscribes to long filters, deep ones and short ones, on several connections.
func TestAGreedyUserLeavesSubscriptions(t *testing.T) {
	const limit = 8 << 20
	config := eveAndBob()
	config.MaxSubscriptionBytes = limit
	play(t, config, func(k *kit) {
		var eves []*peer
		for n, tail := range []string{strings.Repeat("x", 60_000), strings.Repeat("/x", 190), ""} {
			p := k.join(fmt.Sprint("eve-", n), mqtt.V5, asEve)
			eves = append(eves, p)
			for i := 0; ; i++ {
				if p.ask(1, mqtt.Subscription{Filter: fmt.Sprint("eve/", i, tail)}); p.take()[0] == "SUBACK #1 97" {
					break
				}
			}
		}
		if held := k.holds("eve", quota.PoolSubscriptionBytes); held > limit/8*7 || held < limit/8*7-1024 {
			t.Errorf("Eve holds %d bytes", held)
		}
		bob := k.join("bob", mqtt.V5, asBob)
		for i := range 100 {
			bob.subscribe(fmt.Sprint("bob/", i))
		}
		k.expectRefusals(quota.PoolSubscriptionBytes)
		eves[0].hangUp()
		eves[1].hangUp()
		k.settle()
		eves[2].subscribe("eve/again")
	})
}

// Eve's clients never read. Each way would take several times the total.
func TestAGreedyUserLeavesRoomInTheQueues(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}

	const total = 8 << 20
	small, large := strings.Repeat("x", 10_000), strings.Repeat("x", 400_000)
	for name, way := range map[string]struct {
		clients, messages int
		payload           string
		pairs, retained   bool
		persistent        bool
	}{
		"long queues":         {clients: 20, messages: 100, payload: small},
		"short queues":        {clients: 200, messages: 10, payload: small},
		"large messages":      {clients: 80, messages: 1, payload: large},
		"shared messages":     {clients: 80, messages: 1, payload: large, pairs: true},
		"persistent sessions": {clients: 80, messages: 1, payload: large, pairs: true, persistent: true},
		"retained":            {clients: 80, messages: 1, payload: large, retained: true},
	} {
		t.Run(name, func(t *testing.T) {
			config := eveAndBob()
			config.MaxQueuedBytesTotal = total
			play(t, config, func(k *kit) {
				eve, bob := k.join("eve", mqtt.V5, asEve), k.join("bob", mqtt.V5, asBob)
				bob.subscribe("bob")
				deafen := func(topic string) {
					p := k.join(fmt.Sprint(len(k.peers)), mqtt.V5, asEve, func(c *mqtt.Connect) {
						if way.persistent {
							c.SessionExpiry = 60
						}
					})
					p.set(func() { p.deaf = true })
					p.ask(1, mqtt.Subscription{Filter: topic})
					k.settle()
				}
				for i := range way.clients {
					topic := fmt.Sprint("eve/", i)
					if way.retained {
						eve.retain(topic, way.payload)
					}
					if deafen(topic); way.pairs {
						deafen(topic)
					}
					if way.retained {
						eve.retain(topic, "")
						continue
					}
					for range way.messages {
						eve.publish(topic, way.payload, 0, 0)
					}
					k.settle()
				}
				most := int64(total + 2*len(large))
				if way.payload == small {
					most += int64(way.clients) * 80_000 // short queues are always allowed
				}
				if s := k.broker.Stats(); s.QueueTotalFull == 0 || s.QueuedBytes < total/2 || s.QueuedBytes > most {
					t.Fatalf("%d bytes are queued, %d messages refused", s.QueuedBytes, s.QueueTotalFull)
				}

				bob.set(func() { bob.deaf = true }) // for a moment
				for range 10 {
					bob.publish("bob", small, 0, 0)
				}
				bob.publish("bob", large[:100_000], 0, 0)
				k.settle()
				bob.set(func() { bob.deaf = false })
				if got := bob.take(); len(got) != 11 {
					t.Errorf("Bob got %d of 11 messages", len(got))
				}

				for _, p := range k.peers[2:] {
					p.hangUp()
				}
				if held, s := k.holds("eve", quota.PoolQueuedBytes), k.broker.Stats(); held != 0 || s.QueuedBytes != 0 {
					t.Errorf("in the end Eve holds %d bytes of %d", held, s.QueuedBytes)
				}
			})
		})
	}
}

// A large message for many slow clients counts once and is in memory once, in whatever way it comes
// to them.
func TestALargeMessageIsNotCopiedForSlowClients(t *testing.T) {
	const clients, size = 50, 4 << 20
	for _, way := range []string{"local", "lasting", "retained", "properties"} {
		play(t, broker.Config{MaxQueuedBytesTotal: 4 * size, MaxSessionExpiry: time.Hour}, func(k *kit) {
			var before, after runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&before)
			p, payload := k.join("pub", mqtt.V5), strings.Repeat("x", size)
			if way == "retained" {
				p.retain("all", payload)
			}
			for i := range clients {
				deaf := k.join(fmt.Sprint(i), mqtt.V5, func(c *mqtt.Connect) {
					if way == "lasting" {
						c.SessionExpiry = 60
					}
				})
				deaf.ask(1, mqtt.Subscription{Filter: "nothing"})
				deaf.gets("SUBACK #1 00")
				deaf.set(func() { deaf.deaf = true })
				deaf.ask(1, mqtt.Subscription{Filter: "all"})
				k.settle()
			}
			if way == "properties" {
				p.send(withProperties("all", size))
			} else if way != "retained" {
				p.publish("all", payload, 0, 0)
			}
			k.settle()
			runtime.GC()
			runtime.ReadMemStats(&after)
			grown, s := int64(after.HeapAlloc)-int64(before.HeapAlloc), k.broker.Stats()
			if s.QueueTotalFull > 0 || s.QueuedBytes < size || s.QueuedBytes > 2*size || grown > clients*size/4 {
				t.Errorf("%s: %d refused, %d bytes counted, %d in use", way, s.QueueTotalFull, s.QueuedBytes, grown)
			}
		})
	}
}

// withProperties returns a message with user properties of about that size.
func withProperties(topic string, size int) *mqtt.Publish {
	var properties mqtt.UserProperties
	for len(properties) < size {
		properties = properties.Add("name", strings.Repeat("x", 30_000))
	}
	return &mqtt.Publish{Topic: topic, Forward: properties, Payload: []byte("end")}
}

func TestLargePropertiesArriveWhole(t *testing.T) {
	play(t, broker.Config{}, func(k *kit) {
		p, m := k.join("client", mqtt.V5), withProperties("all", 200_000)
		p.subscribe("all")
		p.send(m, m)
		p.gets(describe(m), describe(m))
	})
}

// slowVotes has a message of Eve's at index 1, whose certificate never comes, and one of Bob's at
// index 2.
type slowVotes struct{ receipt.History }

func (slowVotes) Reach(context.Context, uint64) error { return nil }

func (slowVotes) Withholds(uint64, *leaf.Item) bool { return false }

func (slowVotes) Entry(index uint64) (*leaf.Entry, error) {
	user := []string{1: "eve", 2: "bob"}[index]
	return &leaf.Entry{Items: []leaf.Item{{Kind: leaf.Message, User: user, Topic: user}}}, nil
}

func (slowVotes) Certify(ctx context.Context, index uint64) (*receipt.Certificate, error) {
	if index == 2 {
		return nil, errors.New("served")
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestAGreedyUserLeavesRoomForReceipts(t *testing.T) {
	config := eveAndBob()
	config.Receipts = receipt.NewIssuer(slowVotes{}, slowVotes{})
	play(t, config, func(k *kit) {
		for i := range 100 {
			k.join(fmt.Sprint("eve-", i), mqtt.V5, asEve).ask(1, mqtt.Subscription{Filter: receipt.Topics + "1"})
		}
		if held := k.holds("eve", quota.PoolReceipts); held != 28 {
			t.Errorf("%d of Eve's requests are served", held)
		}
		bob := k.join("bob", mqtt.V5, asBob)
		bob.ask(1, mqtt.Subscription{Filter: receipt.Topics + "2"})
		if got := bob.take(); len(got) != 1 || !strings.Contains(got[0], "served") {
			t.Errorf("Bob got %q", got)
		}
		time.Sleep(time.Minute)
		for _, eve := range k.peers[:100] {
			if got := eve.take(); len(got) != 1 || !strings.HasPrefix(got[0], "SUBACK #1 80") {
				t.Fatalf("%s got %q", eve.name, got)
			}
		}
		k.expectRefusals(quota.PoolReceipts)
	})
}
