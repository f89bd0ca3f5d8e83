package broker_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
)

func yielding(c *mqtt.Connect) { c.UserProperties = c.UserProperties.Add(mqtt.YieldProperty, "1") }

func TestYieldedMessagesReachTheNextMemberInOrder(t *testing.T) {
	playGroup(t, 100, func(k *groupKit) {
		subscription := mqtt.Subscription{Filter: "$share/g/t/#", QoS: 1}
		dead := k.begin("dead", mqtt.V5, yielding)
		dead.ask(1, subscription)
		dead.gets("SUBACK #1 01")
		dead.hangUp()
		k.settle()
		k.publish(90)

		successor := k.join("successor", mqtt.V5)
		successor.ask(1, subscription)
		k.settle()
		k.publish(20)
		k.expect(successor, 110)
	})
}
