package mqttbridge

import (
	"context"
	"strconv"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// A broker that was restored from a backup uses its packet IDs again, so a new message can look like
// a repeat. A FoxMQ cluster can add each message's position. That tells them apart, since it includes
// the consensus time.

// wantsPositions reports whether the bridge asks for positions. The subscriptions outlive this
// connection, so every node that may run the bridge must know how to remove them from the messages.
func (c *conn) wantsPositions() bool {
	remote, _ := strconv.ParseUint(c.client.Connack().UserProperties.Get("foxmq-level"), 10, 64) // 0 if absent
	return remote >= level.Positions && c.bridge.Level >= level.BridgePositions
}

// subscribeWith sends a SUBSCRIBE, and waits for the answer.
func (c *conn) subscribeWith(ctx context.Context, s mqtt.Subscription) error {
	p := &mqtt.Subscribe{Subscriptions: []mqtt.Subscription{s}}
	if s.QoS > 0 && c.wantsPositions() {
		p.UserProperties = p.UserProperties.Add("foxmq-order", "1")
	}
	return c.client.SubscribeTo(ctx, p)
}

// takePosition moves the position out of the message, since it means nothing in this cluster.
func (d *delivery) takePosition() {
	d.Properties = mqtt.CutUserProperties(d.Properties, func(name, value string) bool {
		isPosition := name == "foxmq-index" || name == "foxmq-number" || name == "foxmq-time"
		if isPosition {
			d.position += value + " "
		}
		return isPosition
	})
}
