package broker

import (
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// isBridge reports whether an MQTT 3 client is another broker. Mosquitto's bridges say so in CONNECT. With try_private false they
// are recognized by the topic of their will, unless notifications are off too.
func (h *handshake) isBridge(p *mqtt.Connect) bool {
	c := h.client
	return p.Bridge || p.Version != mqtt.V5 && p.Will != nil && p.Will.Topic == topic.BridgeState(c.id)
}

// forBridge sets subscription options that MQTT 3 lacks: a bridge must not get its own messages back, or they would
// loop, and it must see which messages are retained.
func forBridge(subscriptions []mqtt.Subscription) {
	for i := range subscriptions {
		s := &subscriptions[i]
		s.NoLocal = !isShared(s.Filter) // [MQTT-3.8.3-4]
		s.RetainAsPublished = true
	}
}
