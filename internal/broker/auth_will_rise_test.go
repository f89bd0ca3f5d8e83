package broker_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
)

// After a rolling upgrade, every connection is older than the level.
func TestAWillFromBeforeTheRiseIsDroppedIfItIsDenied(t *testing.T) {
	for _, beforeRise := range []bool{true, false} {
		var denied atomic.Bool
		var present atomic.Uint64
		rules := func(string) *users.Rules {
			return allBut(users.Rule{Publish: true, Filter: "denied", Allow: !denied.Load()}).(*users.Rules)
		}

		play(t, broker.Config{Logins: &fakeLogins{permissions: users.Live(rules)}, Level: present.Load}, func(k *kit) {
			sub := k.join("sub", mqtt.V5)
			sub.subscribe("#")
			ids := []string{"denied", "permitted"}
			for _, id := range ids {
				k.join(id, mqtt.V5, func(c *mqtt.Connect) { c.Will = &mqtt.Will{Topic: id} })
			}

			denied.Store(beforeRise)
			k.broker.UsersChanged()
			present.Store(level.Highest)
			k.stream.rise(k.t)
			if !beforeRise {
				denied.Store(true)
				k.broker.UsersChanged()
			}
			k.settle()

			for i, id := range ids {
				k.stream.elsewhere(uint64(i), &command.Connect{Connection: uint64(i + 1), ClientID: id})
			}
			sub.gets(`PUBLISH permitted ""`)
		})
	}
}

// No connection is left that could drop the will, as if its node were down.
func TestAWillFromBeforeTheRiseIsJudgedWithoutItsConnection(t *testing.T) {
	for _, orderedBefore := range []bool{true, false} {
		var present atomic.Uint64
		config := willsConfig()
		config.Level = present.Load
		config.MaxSessionExpiry = time.Hour

		play(t, config, func(k *kit) {
			sub := k.join("sub", mqtt.V5, as("sub", ""))
			sub.subscribe("#")
			if !orderedBefore {
				k.stream.rise(k.t)
			}

			var devices []*peer
			for _, name := range []string{"denied", "permitted"} {
				devices = append(devices, k.join(name, mqtt.V5, as("device", ""), func(c *mqtt.Connect) {
					c.Will = &mqtt.Will{Topic: name, Delay: 5}
					c.SessionExpiry = 60
				}))
			}
			if orderedBefore {
				k.stream.rise(k.t)
			}
			present.Store(level.Highest)

			for _, device := range devices {
				device.hangUp()
			}
			time.Sleep(time.Second)
			k.changeUser("device")

			k.stream.idle(10 * time.Second)
			sub.gets(`PUBLISH moved/permitted ""`)
		})
	}
}

// The state does not say whose rules such a will follows, or what its client sent, so no node may drop
// it. An operator can cancel it by resuming its session.
func TestAWillThatWaitsAtTheRiseIsSentUnlessItsSessionIsResumed(t *testing.T) {
	var present atomic.Uint64
	config := willsConfig()
	config.Level = present.Load
	config.MaxSessionExpiry = time.Hour
	resume := func(c *mqtt.Connect) {
		c.CleanStart = false
		c.SessionExpiry = 60
	}

	play(t, config, func(k *kit) {
		sub := k.join("sub", mqtt.V5, as("sub", ""))
		sub.subscribe("#")
		for _, id := range []string{"left", "resumed"} {
			k.join(id, mqtt.V5, as("device", ""), resume, func(c *mqtt.Connect) {
				c.Will = &mqtt.Will{Topic: "denied", Payload: []byte(id), Delay: 5}
			}).hangUp()
		}
		time.Sleep(time.Second)

		k.stream.rise(k.t)
		present.Store(level.Highest)
		k.changeUser("device")

		operator := k.dial("resumed", mqtt.V5)
		operator.connect(as("device", ""), resume)
		operator.gets("CONNACK 00 session present")
		operator.hangUp()

		k.stream.idle(70 * time.Second) // both sessions end
		sub.gets(`PUBLISH moved/denied "left"`)
	})
}
