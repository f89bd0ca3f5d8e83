package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/foxmq/foxmq/internal/bridge/side"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/topic"
)

// session is what the cluster knows about the bridge's session on the broker; it is kept in the bridge's note. A CONNACK
// only says that a session exists, not that it has the subscriptions which the settings ask for.
type session struct {
	Filters []side.From `json:"filters,omitempty"` // what the broker has granted
	// Unsure says that a CONNECT was sent and its answer not noted. It may have replaced a lost session with an empty one.
	Unsure bool `json:"unsure,omitempty"`
	// Replaying has the filters whose retained messages may not all have arrived.
	Replaying []side.From `json:"replaying,omitempty"`
}

func (c *conn) note(ctx context.Context, s session) error {
	text, _ := json.Marshal(s) // none of these types can fail
	if string(text) == cmp.Or(c.bridge.Note.Get(), "{}") {
		return nil
	}
	return c.bridge.Note.Set(ctx, string(text))
}

// connect resumes the session or begins one.
func (c *conn) connect(ctx context.Context, socket net.Conn, o client.Options) (err error) {
	if json.Unmarshal([]byte(c.bridge.Note.Get()), &c.session) != nil {
		c.session = session{}
	}
	connecting := c.session
	connecting.Unsure = len(connecting.Filters) > 0
	if err := c.note(ctx, connecting); err != nil {
		return err
	}
	c.replay.expect(c.session.Replaying)
	c.client, err = client.Connect(ctx, socket, o)
	if _, refused := errors.AsType[*client.RefusedError](err); refused {
		return errors.Join(err, c.note(ctx, c.session))
	}
	if err == nil && !c.client.Connack().SessionPresent {
		c.session = session{}
	}
	return err
}

// settle brings the session in line with the settings, and returns when its retained messages have arrived.
func (c *conn) settle(ctx context.Context) error {
	if c.session.Unsure {
		if err := c.catchUp(ctx); err != nil {
			return err
		}
		c.session.Unsure = c.arrived.Load() == 0 // an empty session gets no messages
	}
	if err := c.subscribe(ctx); err != nil {
		return err
	}
	for !c.replay.over() {
		if err := c.catchUp(ctx); err != nil {
			return err
		}
	}
	c.session.Replaying = nil
	return c.note(ctx, c.session)
}

// subscribe sends the difference between the session and the settings, which is usually none.
func (c *conn) subscribe(ctx context.Context) error {
	ctx, cancel := c.settings.limit(ctx)
	defer cancel()
	s := &c.session
	for _, old := range s.Filters {
		if !slices.ContainsFunc(c.bridge.In, func(from side.From) bool { return from.Name == old.Name }) {
			if err := c.client.Unsubscribe(ctx, old.Name); err != nil {
				return err
			}
		}
	}
	s.Filters = slices.DeleteFunc(s.Filters, func(old side.From) bool { return s.Unsure || !slices.Contains(c.bridge.In, old) })
	missing := without(c.bridge.In, s.Filters)
	s.Unsure, s.Replaying = false, append(without(s.Replaying, missing), missing...)
	if err := c.note(ctx, *s); err != nil {
		return err
	}
	c.replay.expect(s.Replaying)
	for _, from := range missing { // one by one: clouds limit the filters of a packet, and a refusal names its filter
		group, _, _ := topic.Parse(from.Name)
		v5 := c.settings.v5()
		subscription := mqtt.Subscription{Filter: from.Name, QoS: from.QoS, NoLocal: v5 && group == "", RetainAsPublished: v5}
		if err := c.client.SubscribeWith(ctx, subscription); err != nil {
			_ = c.note(ctx, *s) // at worst the granted filters are sent again
			return fmt.Errorf("filter %s: %w", from.Name, err)
		}
		s.Filters = append(s.Filters, from)
	}
	return c.note(ctx, *s)
}

func without(all, others []side.From) []side.From {
	return slices.DeleteFunc(slices.Clone(all), func(from side.From) bool { return slices.Contains(others, from) })
}
