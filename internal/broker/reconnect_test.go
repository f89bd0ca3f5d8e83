package broker_test

import (
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

const (
	ownKey = "resume=0123456789abcdef"
	ended  = `PUBLISH $foxmq/claim/x {state:ended,name:x}`
)

// returns closes the client's socket, and resumes its session on a new one.
func (p *peer) returns(change ...func(*mqtt.Connect)) *peer {
	p.kit.t.Helper()
	p.hangUp()
	p.kit.settle()

	back := p.kit.dial(p.name, p.version)
	back.connect(append(change, resuming)...)
	back.gets("CONNACK 00 session present")
	return back
}

// closedHolder has the node close a holder of x that has a key, and returns the next in line.
func (k *kit) closedHolder() *peer {
	holder, next := k.inLine(mqtt.V5)
	holder.claim("x", ownKey)
	holder.hears("SUBACK #1 01", held)
	holder.connect()
	holder.hears("DISCONNECT 82", "closed")
	return next
}

func TestAHolderResumesAheadOfTheLine(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		watcher := k.join("watcher", mqtt.V5)
		watcher.subscribe("$foxmq/holder/x")
		next := k.closedHolder()

		twin := k.join("holder", mqtt.V5)
		twin.claim("x", "resume=the key of a twin")
		twin.hears("SUBACK #1 01", waiting)

		back := k.join("holder", mqtt.V5)
		back.claim("x", ownKey)
		back.hears("SUBACK #1 01", held)
		watcher.hears(holderIs("holder"), "PUBLISH $foxmq/holder/x", holderIs("holder"))
		next.hears()

		back.hangUp()
		next.hears(held)
	})
}

func TestASubscribeBeforeTheOrderedConnectShortensNoLease(t *testing.T) {
	for name, ask := range map[string]func(k *kit) *peer{
		"without a quorum": func(k *kit) *peer {
			k.stream.stall()
			p := k.join("holder", mqtt.V5)
			p.claim("x", ownKey)
			k.settle()
			k.stream.resume()
			p.hears("SUBACK #1 01", held)
			return p
		},
		"before CONNACK": func(k *kit) *peer {
			p := k.dial("holder", mqtt.V5)
			connect := mqtt.Connect{Version: mqtt.V5, ClientID: "holder", KeepAlive: 10, ReceiveMaximum: 10}
			claim := mqtt.Subscribe{
				PacketID:       1,
				Subscriptions:  []mqtt.Subscription{{Filter: "$foxmq/claim/x"}},
				UserProperties: saying(ownKey),
			}
			p.raw(claim.Append(connect.Append(nil, mqtt.V5), mqtt.V5)...)
			p.hears("CONNACK 00", "SUBACK #1 00", held)
			return p
		},
	} {
		t.Run(name, func(t *testing.T) {
			playAgreement(t, broker.Config{}, func(k *kit) {
				next := k.closedHolder()
				ask(k).hangUp()
				next.holdsAfter(defaultLease)
			})
		})
	}
}

func TestKeysThatAreRefused(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p := k.join("p", mqtt.V5)
		for _, length := range []int{0, 15, 65} {
			p.claim("x", "resume="+strings.Repeat("k", length))
			p.getsUntimed("SUBACK #1 83 foxmq-resume: want a random key of 16 to 64 bytes…")
		}
		p.claim("x", ownKey, ownKey)
		p.getsUntimed("SUBACK #1 83 a SUBSCRIBE may have only one foxmq-resume…")
	})
}

func TestAKeyIsIgnoredBelowItsLevel(t *testing.T) {
	play(t, broker.Config{Level: func() uint64 { return level.Claims }}, func(k *kit) {
		k.stream.rise(t)
		k.closedHolder()
		back := k.join("holder", mqtt.V5)
		back.claim("x", ownKey)
		back.hears("SUBACK #1 01", waiting)
	})
}

func TestAResumedSessionIsToldOfItsEndedClaimsOnce(t *testing.T) {
	for _, v := range versions {
		playAgreement(t, broker.Config{}, func(k *kit) {
			holder, next := k.inLine(v, resuming)
			holder = holder.returns().returns() // the second connection is too short to be told
			next.hears(held)
			next.unclaim()

			k.pass(1900 * time.Millisecond)
			holder.hears()
			k.pass(time.Second)
			holder.hears(ended)

			holder = holder.returns()
			k.pass(5 * time.Second)
			holder.hears()
		})
	}
}

func TestAClaimThatIsMadeAgainOrGivenUpHasNotEnded(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		holder, _ := k.inLine(mqtt.V5, resuming)
		holder = holder.returns()

		k.stream.freeze()
		holder.claim("x")
		time.Sleep(2500 * time.Millisecond)
		k.stream.resume()
		holder.hears("SUBACK #1 01", waiting)

		holder.unclaim()
		holder.hears("UNSUBACK #2 00")
		holder = holder.returns()
		k.pass(5 * time.Second)
		holder.hears()
	})
}

func TestWatchesContinueInAResumedSession(t *testing.T) {
	users := newTown()
	users.guests = true
	playAgreement(t, users.config(), func(k *kit) {
		reader := k.join("reader", mqtt.V5, resuming)
		k.stream.stall() // SUBACK does not wait for the watches to be stored
		reader.subscribe("$foxmq/presence/holder", "$foxmq/holder/x")
		k.stream.resume()
		k.settle()

		reader = reader.returns()
		holder, _ := k.inLine(mqtt.V5)
		reader.hears(online("holder", "holder", 0), holderIs("holder"))

		ifNew := mqtt.Subscription{Filter: "$foxmq/holder/x", RetainHandling: 1}
		reader.ask(1, ifNew)
		reader.hears("SUBACK #1 00", holderIs("holder")+" retain")
		reader.ask(1, ifNew)
		reader.hears("SUBACK #1 00")

		_ = k.stream.Do(func(m *replica.Machine) {
			local, _ := k.broker.View("reader")
			stored, _ := m.ViewSession("reader")
			if n := local.SubscriptionCount() + stored.Subscriptions; n != 2 {
				t.Errorf("operators see %d subscriptions", n)
			}
		})

		reader.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"$foxmq/holder/x"}})
		reader.hears("UNSUBACK #2 00")
		users.change(k, func() { users.denied = []string{"$foxmq/presence/holder"} })
		reader = reader.returns()
		holder.hangUp()
		reader.hears()
	})
}

func TestARefusedWatchDoesNotContinue(t *testing.T) {
	playAgreement(t, broker.Config{MaxSubscriptions: 1}, func(k *kit) {
		reader := k.join("reader", mqtt.V5, resuming)
		reader.ask(1, mqtt.Subscription{Filter: "$foxmq/presence/a"}, mqtt.Subscription{Filter: "$foxmq/presence/b"})
		reader.hears("SUBACK #1 00 97")

		reader = reader.returns()
		k.join("a", mqtt.V5)
		k.join("b", mqtt.V5)
		reader.hears(online("a", "a", 0))
	})
}

func bid(payload string, qos byte, id uint16, dup bool) *mqtt.Publish {
	return &mqtt.Publish{Topic: "$foxmq/first/task", Payload: []byte(payload), QoS: qos, PacketID: id, Dup: dup}
}

func TestAResentWinningBidIsToldThatItWon(t *testing.T) {
	for qos, answer := range map[byte]string{1: "PUBACK #7 foxmq-index=4", 2: "PUBREC #7 foxmq-index=4"} {
		users := newTown()
		users.guests = true
		playAgreement(t, users.config(), func(k *kit) {
			ann, sub := k.join("ann", mqtt.V5, resuming), k.join("sub", mqtt.V5)
			sub.ask(1, mqtt.Subscription{Filter: "task"})
			sub.hears("SUBACK #1 00")
			ann.send(bid("ann", qos, 7, false))
			ann.getsUntimed(answer)

			for _, denied := range []string{"other", "task"} {
				users.change(k, func() { users.denied = []string{denied} })
				ann = ann.returns()
				ann.send(bid("ann", qos, 7, true))
				ann.getsUntimed(answer + " foxmq-repeated=1")
			}
			sub.hears("PUBLISH task ann")
		})
	}
}

func TestOnlyTheSamePacketRepeatsABid(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		loses := func(p *peer, again *mqtt.Publish) {
			t.Helper()
			p.send(again)
			if got := p.take(); len(got) != 1 || !strings.Contains(got[0], "foxmq-failed=absent") {
				t.Errorf("%+v gets %q", again, got)
			}
		}

		ann, ben := k.join("ann", mqtt.V5, resuming), k.join("ben", mqtt.V5, resuming)
		ann.send(bid("me", 1, 7, false))
		ann.getsUntimed("PUBACK #7 foxmq-index=4")
		loses(ann, bid("me", 1, 7, true))

		ann = ann.returns()
		loses(ann, bid("me", 1, 7, false))
		loses(ann, bid("me", 1, 8, true))
		loses(ann, bid("other", 1, 7, true))
		loses(ben.returns(), bid("me", 1, 7, true))

		ann.hangUp()
		k.settle()
		newSession := k.join("ann", mqtt.V5, resuming, func(c *mqtt.Connect) { c.CleanStart = true })
		loses(newSession.returns(), bid("me", 1, 7, true))
	})
}

func TestARepeatedCancelLearnsWhatTheFirstFound(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		p := k.join("p", mqtt.V5)
		p.instruct("alarm", "!", 1, "delay=1h", "timer=dog")
		p.take()

		for _, repeated := range []string{"", " foxmq-repeated=1"} {
			p.instruct("alarm", "", 1, "cancel=dog", "once=a")
			p.getsUntimed("PUBACK #1 foxmq-cancelled=1 foxmq-index=4" + repeated)
			p.instruct("alarm", "", 1, "cancel=dog", "once=b")
			p.getsUntimed("PUBACK #1 foxmq-cancelled=0 foxmq-index=5" + repeated)
		}
	})
}

func TestAskingForSendersInConnectCoversWaitingMessages(t *testing.T) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		pub, reader := k.join("pub", mqtt.V5), k.join("reader", mqtt.V5, resuming)
		reader.ask(1, mqtt.Subscription{Filter: "k", QoS: 1})
		reader.take()
		reader.hangUp()
		k.settle()
		pub.instruct("k", "v", 1, "sender-user=root")
		k.settle()

		reader = k.dial("reader", mqtt.V5)
		reader.connect(resuming, func(c *mqtt.Connect) { c.UserProperties = saying("sender=1") })
		reader.hears("CONNACK 00 session present", "PUBLISH k v q1 #1")
	})
}
