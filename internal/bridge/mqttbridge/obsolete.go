package mqttbridge

import (
	"context"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// obsolete reports whether the settings lack a filter, at any QoS.
func (c *conn) obsolete(old connector.From) bool {
	return !slices.ContainsFunc(c.bridge.In, func(from connector.From) bool { return from.Name == old.Name })
}

// removeObsolete unsubscribes from the filters that the settings lack, except those that stand in
// for a failed one. It has no time-out, since an answer may wait behind the retained messages of a
// new filter.
func (c *conn) removeObsolete(ctx context.Context) error {
	s := &c.session
	for _, old := range slices.Clone(s.Filters) {
		needed := slices.ContainsFunc(s.Failed, func(failed connector.From) bool { return c.standsIn(old, failed) })
		if needed || !c.obsolete(old) {
			continue
		}

		if err := c.client.Unsubscribe(ctx, old.Name); err != nil {
			return err
		}
		s.Filters = without(s.Filters, []connector.From{old})
	}
	return nil
}

// standsIn reports whether an obsolete filter must stay, because it brings messages that a failed
// one should bring. It stays even if it takes the room that the failed one needs: MQTT cannot
// replace a filter in one step, and the broker would drop what is published in between.
func (c *conn) standsIn(old, failed connector.From) bool {
	group, had, validOld := topic.Parse(old.Name)
	_, wanted, validFailed := topic.Parse(failed.Name)
	switch {
	case !validOld || !validFailed || old.QoS == probeMark || !c.obsolete(old):
		return false
	case group != "": // the bridge drops what no rule matches, so the group's other members would miss it
		return topic.Covers(wanted, had)
	}
	return topic.Overlaps(wanted, had)
}

// withRoomAdvice adds a remedy to the error of a filter for which an obsolete one stands in.
func (c *conn) withRoomAdvice(failed connector.From, err error) error {
	at := slices.IndexFunc(c.session.Filters, func(old connector.From) bool { return c.standsIn(old, failed) })
	if err == nil || at < 0 {
		return err
	}
	return fmt.Errorf("%w; %.80s stays subscribed meanwhile; if the broker limits subscriptions, "+
		"raise its limit, or apply the bridge once without the rule", err, c.session.Filters[at].Name)
}
