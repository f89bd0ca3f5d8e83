package replica_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
)

func TestGateLetsNoInstructionReachSubscribers(t *testing.T) {
	eachRobot(t, func(s testbed, node int, user string) {
		own := "state/" + user
		forms := func(connection uint64, name, value string) []command.Command {
			payloadFormat := mqtt.UserProperties{1, 0}
			properties := payloadFormat.Add(name, value)

			plain := publishOn(1, own)
			plain.Message.Properties = properties
			bid := publishOf("winner", true, &command.Instructions{If: []command.Condition{{Kind: command.IfAbsent}}})
			bid.Message.Properties = properties
			will := leaving(own, connectAs(connection, user, "open"))
			will.Will.Properties = properties
			more := []command.Message{{Topic: own, QoS: 1, Properties: properties}}
			return []command.Command{plain, bid, will, publishOf(own, false, &command.Instructions{More: more})}
		}

		s.allow(node, forms(2, "foxmq-via", mqtt.CancelProperty)...)
		s.forbid(node, forms(3, mqtt.CancelProperty, "alarm")...)
	})
}
