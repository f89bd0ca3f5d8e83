package mqttbridge

import (
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// MQTT 3.1.1 cannot renew a late filter (session.Late) without getting its retained messages again.
// The cluster has had them, so they must not be delivered. Without the bridge bit, only they have
// the retain flag. With the bit, new messages have it too, and only the payload tells them apart.

// renewLate repeats the late subscriptions of earlier connections in MQTT 3.1.1, and returns when
// their retained messages have arrived.
func (c *conn) renewLate(ctx context.Context) error {
	late := among(without(c.session.Filters, c.added), c.session.Late)
	if c.settings.v5() || len(late) == 0 {
		return nil
	}

	// The session does not note this replay. After a broken connection, that would make the next one
	// take queued messages for repetitions.
	c.renewing.Store(true)
	defer c.renewing.Store(false)
	c.replay.expect(late)

	// No time-out, as in renewFilters.
	for _, from := range late {
		err := c.subscribeWith(ctx, c.subscription(from))
		if _, refused := errors.AsType[*client.RefusedError](err); refused {
			// The next fetch then asks again, and reports the refusal.
			c.session.Filters = without(c.session.Filters, []connector.From{from})
		} else if err != nil {
			return err
		}
	}
	return c.awaitReplay(ctx)
}

// setLate replaces session.Late, and shares it with the client's reading goroutine.
func (c *conn) setLate(filters []connector.From) {
	c.session.Late = filters
	c.late.Store(&filters)
}

// tracks reports whether a renewal can bring a message again, in a form that may also be a new message.
func (c *conn) tracks(p *mqtt.Publish) bool {
	late := c.late.Load()
	return p.Retain && c.bridgeBit && late != nil && match(*late, p.Topic) >= 0
}
