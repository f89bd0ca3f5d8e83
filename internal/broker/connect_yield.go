package broker

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// yieldsOf returns what a CONNECT offers to leave to others. Unknown values offer nothing.
func yieldsOf(p *mqtt.Connect) (yields command.Yields) {
	for name, value := range p.UserProperties.All() {
		switch {
		case name != mqtt.YieldProperty:
		case value == mqtt.YieldMessages:
			yields |= command.YieldsMessages
		case value == mqtt.YieldConnection:
			yields |= command.YieldsConnection
		}
	}
	return yields
}

// yields returns what the connection leaves to others. Below level.Yields that is nothing, not even its
// place on this node: its messages would wait until its session expires.
func (h *handshake) yields() command.Yields {
	if h.wantedYields == 0 || !h.client.broker.supports(level.Yields) {
		return 0
	}
	return h.wantedYields
}

// closeDisplaced closes a connection that has yielded its place. The reason string tells that from a
// full session, which has the same code but has lost messages.
func (c *client) closeDisplaced() {
	c.closeExplained(cause.UserFull, mqtt.QuotaExceeded, explanation{reason: mqtt.Displaced})
}
