package broker_test

import (
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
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

		play(t, broker.Config{Permissions: users.Live(rules), Level: present.Load}, func(k *kit) {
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
				k.stream.elsewhere(uint64(i), &replica.Connect{Connection: uint64(i + 1), ClientID: id})
			}
			sub.gets(`PUBLISH permitted ""`)
		})
	}
}
