package broker_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
)

// certifiedUser is the account of a cluster user with a certificate.
type certifiedUser struct{ users.Live }

func (certifiedUser) CertifiedUser() bool  { return true }
func (certifiedUser) FollowsCluster() bool { return true }
func (certifiedUser) Stands() bool         { return true }
func (certifiedUser) Leave()               {}

// willsConfig trusts all clients. The first change of any user denies the topic "denied" to them.
// A hook moves every message to another topic.
func willsConfig() broker.Config {
	var changed atomic.Bool
	rules := func(string) *users.Rules {
		return allBut(users.Rule{Publish: true, Filter: "denied", Allow: !changed.Load()}).(*users.Rules)
	}
	config := broker.Config{
		Logins: &fakeLogins{
			clusterRules: rules,
			entries:      func(*effect.KeyValue) bool { return !changed.Swap(true) },
			access:       trustAll,
			accounts: func(context.Context, *broker.Attempt) (*broker.Grant, error) {
				return &broker.Grant{Account: certifiedUser{rules}}, nil
			},
		},
	}
	config.Hooks.Publish = func(_ context.Context, _ *broker.ClientInfo, m *command.Message) error {
		m.Topic = "moved/" + m.Topic
		return nil
	}
	return config
}

// playWills plays with willsConfig, and sub gets all messages.
func playWills(t *testing.T, script func(k *kit, sub *peer)) {
	playAgreement(t, willsConfig(), func(k *kit) {
		sub := k.join("sub", mqtt.V5, as("sub", ""))
		sub.subscribe("#")
		script(k, sub)
	})
}

func changeOfUser(name string) *command.Put {
	return &command.Put{Key: command.UserSpace + name, Value: []byte("{}"), If: command.Always}
}

func (k *kit) changeUser(name string) {
	if outcome, err := k.broker.Put(k.t.Context(), changeOfUser(name)); outcome != effect.Applied {
		k.t.Fatalf("the change has the outcome %v: %v", outcome, err)
	}
}

// The wills' own node never learns of the change.
func TestAChangeOfRulesDropsTheWillsThatItDeniesOnOtherNodes(t *testing.T) {
	ids := []string{"denied", "permitted", "by password"}
	takeOver := func(k *kit) {
		for i, id := range ids {
			k.stream.from(2, uint64(i), &command.Connect{Connection: uint64(i + 1), ClientID: id, User: "other"})
		}
	}
	restart := func(k *kit) { k.stream.applyLate(0, &command.Tick{}) }

	for user, end := range map[string]func(*kit){"device": takeOver, users.Everyone: restart} {
		playWills(t, func(k *kit, sub *peer) {
			for i, id := range ids {
				will := &command.Message{Topic: "denied", Payload: []byte(id)}
				c := &command.Connect{Connection: uint64(i + 1), ClientID: id, User: "device", Will: will}
				if id != "by password" {
					c.WillCheck = &command.WillCheck{Topic: id}
				}
				k.stream.elsewhere(uint64(i), c)
			}

			k.changeUser(user)
			end(k)
			k.getsPayloads(sub, ids[1:]...)
		})
	}
}

func TestAChangeOfRulesDropsADelayedWill(t *testing.T) {
	playWills(t, func(k *kit, sub *peer) {
		for _, name := range []string{"denied", "permitted"} {
			k.join(name, mqtt.V5, as("device", ""), func(c *mqtt.Connect) {
				c.Will = &mqtt.Will{Topic: name, Delay: 5}
				c.SessionExpiry = 60
			}).hangUp()
		}
		time.Sleep(time.Second)
		k.changeUser("device")

		k.stream.idle(10 * time.Second)
		sub.gets(`PUBLISH moved/permitted ""`)
	})
}

func TestAClientIsClosedOnlyWhenItsDeniedWillIsGone(t *testing.T) {
	for _, ordered := range []bool{true, false} {
		playWills(t, func(k *kit, sub *peer) {
			if !ordered {
				k.stream.stall()
			}
			device := k.join("d", mqtt.V5, as("device", ""), withWill("denied"))
			k.stream.stall()
			k.stream.elsewhere(0, changeOfUser("device"))
			device.gets()

			k.stream.resume()
			device.gets("DISCONNECT 87", "closed")
			sub.gets()
		})
	}
}

// The node that has changed the rules has not dropped the will yet, and may have died.
func TestATakeoverDropsAWillThatItsUserMayNoLongerPublish(t *testing.T) {
	playWills(t, func(k *kit, sub *peer) {
		k.stream.elsewhere(0, changeOfUser("device"))
		for i, id := range []string{"denied", "permitted"} {
			number := uint64(i + 1)
			k.stream.elsewhere(number, &command.Connect{
				Connection: number, ClientID: id, User: "device",
				Will: &command.Message{Topic: id}, WillCheck: &command.WillCheck{},
			})

			k.dial(id, mqtt.V5).connect(as("device", ""))
			time.Sleep(time.Second)
		}
		sub.gets(`PUBLISH permitted ""`)
	})
}

// The change was confirmed while the will's node was cut off, and its client has left since.
func TestAWillThatIsOrderedAfterAChangeFollowsTheNewRules(t *testing.T) {
	for _, id := range []string{"d", ""} {
		for name, want := range map[string][]string{"denied": {"last"}, "permitted": {"last", "will"}} {
			playWills(t, func(k *kit, sub *peer) {
				k.stream.stall()
				device := k.dial("d", mqtt.V5)
				device.connect(as("device", ""), func(c *mqtt.Connect) {
					c.ClientID = id
					c.Will = &mqtt.Will{Topic: name, Payload: []byte("will")}
				})
				device.publish("state", "last", 0, 0)
				time.Sleep(time.Second)
				device.hangUp()
				time.Sleep(time.Second)

				k.stream.elsewhere(0, changeOfUser("device"))
				k.stream.resume()
				k.getsPayloads(sub, want...)
			})
		}
	}
}

// Otherwise each visit of a long stall would need a round of its own.
func TestAVisitWhoseWillIsDiscardedAwaitsNoVerdict(t *testing.T) {
	playWills(t, func(k *kit, sub *peer) {
		k.stream.stall()
		device := k.dial("d", mqtt.V5)
		device.connect(as("device", ""), func(c *mqtt.Connect) { c.Will = &mqtt.Will{Topic: "permitted"} })
		device.publish("state", "last", 0, 0)
		time.Sleep(time.Second)
		device.send(&mqtt.Disconnect{})
		time.Sleep(time.Second)

		k.stream.set(func() {
			for _, waiting := range k.stream.waiting {
				if waiting.awaitsVerdict {
					t.Error("the CONNECT awaits a verdict")
				}
			}
		})
		k.stream.resume()
		k.getsPayloads(sub, "last")
	})
}

func TestAChangeIsNotConfirmedBeforeItsWillsAreGone(t *testing.T) {
	var stream *fakeStream
	config := broker.Config{Logins: &fakeLogins{clusterRules: func(string) *users.Rules {
		stream.freeze()
		return &users.Rules{}
	}}}
	playAgreement(t, config, func(k *kit) {
		stream = k.stream
		defer stream.resume()
		stream.elsewhere(0, &command.Connect{
			Connection: 1, ClientID: "d", User: "device",
			Will: &command.Message{Topic: "t"}, WillCheck: &command.WillCheck{},
		})

		ctx, cancel := context.WithTimeout(k.t.Context(), time.Second)
		defer cancel()
		if _, err := k.broker.Put(ctx, changeOfUser("device")); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the change ends with %v", err)
		}
	})
}

func TestAConnectWhoseFragmentsWereDroppedIsSubmittedAgain(t *testing.T) {
	will := strings.Repeat("w", command.LongestWhole)
	for _, id := range []string{"d", ""} {
		playAgreement(t, broker.Config{}, func(k *kit) {
			sub := k.join("sub", mqtt.V5)
			sub.subscribe("#")
			k.stream.stall()
			device := k.dial("d", mqtt.V5)
			device.connect(func(c *mqtt.Connect) {
				c.ClientID = id
				c.Will = &mqtt.Will{Topic: will, Payload: []byte("will")}
			})
			device.publish("state", "last", 0, 0)
			time.Sleep(time.Second)
			device.hangUp()
			time.Sleep(time.Second)

			k.stream.set(func() { k.stream.dropsFragments = true })
			k.stream.resume()
			k.getsPayloads(sub, "last", "will")
		})
	}
}

func TestAnOldLevelWithholdsAWillWhileItIsDenied(t *testing.T) {
	var denied atomic.Bool
	rules := func(string) *users.Rules {
		return allBut(users.Rule{Publish: true, Filter: "w", Allow: !denied.Load()}).(*users.Rules)
	}
	will := func(c *mqtt.Connect) { c.Will = &mqtt.Will{Topic: "w"} }

	play(t, broker.Config{Logins: &fakeLogins{permissions: users.Live(rules)}}, func(k *kit) {
		sub := k.join("sub", mqtt.V5)
		sub.subscribe("#")
		early := k.join("early", mqtt.V5, will)
		late := k.join("late", mqtt.V5, will)

		denied.Store(true)
		k.broker.UsersChanged()
		early.hangUp()
		sub.gets()

		denied.Store(false)
		k.broker.UsersChanged()
		late.gets()
		late.hangUp()
		sub.gets(`PUBLISH w ""`)
	})
}
