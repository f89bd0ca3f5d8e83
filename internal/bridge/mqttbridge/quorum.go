package mqttbridge

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// maxProbeInterval is the longest time between two probes, however long the keep alive is.
const maxProbeInterval = 10 * time.Second

var errNoQuorum = errors.New("the broker completes no request; it may hang, or lack a quorum")

// mayBeFoxMQ reports whether the broker may be a FoxMQ node. Only in MQTT 5 does a node say so.
func (c *conn) mayBeFoxMQ() bool {
	return !c.settings.v5() || c.client.Connack().UserProperties.Get("foxmq-level") != ""
}

// awaitQuorum keeps a clean bridge from using a node that has admitted it without a quorum. That node
// would deliver the messages late, and its silence would count against each retained one.
func (c *conn) awaitQuorum(ctx context.Context) error {
	// A persistent session has needed a quorum already. Other brokers may not like the probe.
	if c.settings.Clean != CleanBoth || !c.settings.v5() || !c.mayBeFoxMQ() {
		return nil
	}

	if c.client.Probe(ctx) != nil {
		return cmp.Or(c.lost(), errNoQuorum)
	}
	return nil
}

// watchQuorum ends the connection to a node that is cut off from its cluster. Such a node answers
// pings, so a bridge that only receives, or sends at QoS 0, would never try another server.
func (c *conn) watchQuorum(life context.Context) {
	for c.sleep(life, min(c.settings.keepAlive(), maxProbeInterval)) == nil {
		waiting, answered := context.WithCancel(life)
		c.inBackground(func() {
			defer answered()
			_ = c.client.Probe(life) // fails only with the connection
		})

		if c.stalls(waiting) {
			c.client.Abort(errNoQuorum)
		}
	}
}

// stalls reports whether the broker stops making progress before ctx ends. A probe alone does not
// show that, since it may wait behind the bridge's own messages in either direction.
func (c *conn) stalls(ctx context.Context) bool {
	for {
		before := c.confirmed.Load()
		if c.sleep(ctx, c.settings.patience()) != nil {
			return false
		}

		if c.confirmed.Load() == before && !c.queueing.Load() {
			return true
		}
	}
}
