package broker

import (
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// available returns the error that refuses a new client while the node accepts none, or nil.
func (h *handshake) available() error {
	c := h.client
	if admits := c.broker.config.Admits; admits == nil || admits(c.program != nil) {
		return nil
	}
	return lawful{&mqtt.Error{Code: mqtt.ServerUnavailable, Detail: "this node does not take part in the cluster"}}
}

// Dismiss disconnects all clients with 0x8B, so that they go to another node. Clients of an embedding program are included only if
// embedded is true. It does not block, and works while the apply goroutine hangs.
func (b *Broker) Dismiss(embedded bool) {
	for _, c := range b.everyone() {
		if (embedded || c.program == nil) && c.close(mqtt.ServerShuttingDown) {
			// Normally the reader closes the socket, but it may be waiting for the apply goroutine.
			time.AfterFunc(goodbyeTimeout+linger, func() { c.conn.Close() })
		}
	}
}
