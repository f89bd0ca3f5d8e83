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

// abandonUnconfirmed notes the obsolete filters that the broker may have, although session.Filters
// lacks them: a SUBACK was lost, or a SUBSCRIBE that only repeated the filter has failed.
func (c *conn) abandonUnconfirmed() {
	s := &c.session
	unconfirmed := without(slices.Concat(s.Abandoned, s.Failed, s.Replaying), s.Filters)

	s.Abandoned = nil
	for _, from := range unconfirmed {
		if c.obsolete(from) && !slices.Contains(s.Abandoned, from) {
			s.Abandoned = append(s.Abandoned, from)
		}
	}
	s.Replaying = without(s.Replaying, s.Abandoned)
}

// removeObsolete unsubscribes from the filters that the settings lack, except those that stand in
// for a failed one. It has no time-out, since an answer may wait behind the retained messages of a
// new filter.
func (c *conn) removeObsolete(ctx context.Context) error {
	s := &c.session
	for _, old := range slices.Concat(s.Filters, s.Abandoned) {
		needed := slices.ContainsFunc(s.Failed, func(failed connector.From) bool { return c.standsIn(old, failed) })
		if needed || !c.obsolete(old) {
			continue
		}

		// An abandoned filter gets one attempt: a broker that hung up at its SUBSCRIBE may do so at
		// each UNSUBSCRIBE too.
		it := []connector.From{old}
		s.Abandoned = without(s.Abandoned, it)
		if err := c.client.Unsubscribe(ctx, old.Name); err != nil {
			return err
		}
		s.Filters = without(s.Filters, it)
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
	case group != "" && slices.Contains(c.refused, failed):
		// A refusal may last. The bridge drops what no rule matches, so the group's other members
		// would miss it.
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
