package client

import (
	"context"
	"errors"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// secondaryLevel is the machine level from which all nodes know mqtt.SecondaryProperty.
const secondaryLevel = 9

// checkWhole refuses a filter that is permitted only in part, which an older node would grant.
//
// It asks for a snapshot of a shared subscription. That is always refused, so it has no effect. But
// the node first checks the permission, which must cover the whole filter.
func (c *Client) checkWhole(ctx context.Context, s mqtt.Subscription) error {
	shared := topic.IsQueue(s.Filter) || strings.HasPrefix(s.Filter, topic.SharePrefix)
	if shared || !strings.ContainsAny(s.Filter, "+#") {
		return nil // these are never granted in part
	}

	err := c.SubscribeTo(ctx, snapshotOf([]string{"$share/$foxmq-probe/" + s.Filter}, s.QoS, 0))
	refused, ok := errors.AsType[*RefusedError](err)
	if !ok || refused.Packet != mqtt.TypeSubscribe {
		return err
	}
	if refused.Code != mqtt.NotAuthorized {
		return nil
	}

	refused.Reason = mqtt.SecondaryRefusal
	return refused
}
