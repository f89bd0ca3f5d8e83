package mqttbridge

import (
	"context"
	"errors"
	"slices"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

const (
	// A backlog is over when fewer messages come in a round trip than Mosquitto's default window, or after so many rounds.
	backlogWindow = 20
	backlogRounds = 20
	// mostProbes bounds the single topics that are subscribed to at a time. Clouds allow a connection about 50 filters.
	mostProbes = 32
)

// refresh fetches the broker's retained messages. A session does not bring all their changes: brokers queue nothing at QoS 0, and
// only so much at QoS 1.
func (c *conn) refresh(ctx context.Context, mirror connector.Mirror) error {
	strays := without(c.session.Filters, c.bridge.In)
	if c.client.Connack().SessionPresent {
		if err := c.awaitBacklog(ctx); err != nil {
			return err
		}
		c.replay.end()
		mirror.Begin()
		c.session.Filters = slices.DeleteFunc(c.session.Filters, func(from connector.From) bool { // so that they are sent again
			at := slices.Index(c.bridge.In, from)
			return at >= 0 && mirror.Retains(at)
		})
	}
	if err := c.fetch(ctx, false); err != nil {
		return err
	}
	var asked []string
	if !slices.ContainsFunc(strays, func(from connector.From) bool { return from.QoS == probeMark }) { // else the broker may close for a probe
		granted := c.session.Filters
		for names := range slices.Chunk(slices.DeleteFunc(mirror.Unconfirmed(), func(name string) bool { return match(granted, name) < 0 }), mostProbes) {
			answered, err := c.probe(ctx, names)
			if err != nil {
				return err
			}
			asked = append(asked, answered...)
		}
	}
	return mirror.Finish(ctx, asked, c.cluster())
}

// awaitBacklog lets the session's queue pass, whose retained messages would be taken for the store.
func (c *conn) awaitBacklog(ctx context.Context) error {
	for round, before := 0, uint64(0); round < backlogRounds; round++ {
		err := c.catchUp(ctx)
		now := c.arrived.Load()
		if err != nil || now-before < backlogWindow {
			return err
		}
		before = now
	}
	return nil
}

// probeMark is no QoS. It marks the filters of a probe in the note, so that the next connection can remove them.
const probeMark = 3

// probe asks for the retained messages of single topics, and returns those for which the broker has answered. That a wildcard did
// not bring them proves nothing: Mosquitto drops what exceeds its queue, and some clouds send none for wildcards.
func (c *conn) probe(ctx context.Context, names []string) (asked []string, _ error) {
	var probes, filters []connector.From // a topic that is a filter of the bridge is asked for with that filter's options
	for _, name := range names {
		if at := slices.IndexFunc(c.bridge.In, func(from connector.From) bool { return from.Name == name }); at >= 0 {
			filters = append(filters, c.bridge.In[at])
		} else {
			probes = append(probes, connector.From{Name: name, QoS: probeMark})
		}
	}
	probing := c.session
	probing.Filters = slices.Concat(probing.Filters, probes)
	if err := c.note(ctx, probing); err != nil {
		return nil, err
	}
	filters = append(filters, probes...)
	c.replay.expect(filters)
	err := c.request(ctx, filters, func(ctx context.Context, from connector.From) error {
		s := mqtt.Subscription{Filter: from.Name, RetainAsPublished: c.settings.v5()}
		if from.QoS != probeMark {
			s.QoS, s.NoLocal = from.QoS, c.settings.v5()
		}
		err := c.client.SubscribeWith(ctx, s)
		if err == nil {
			asked = append(asked, from.Name)
		}
		return err
	})
	for err == nil && !c.replay.over() {
		err = c.catchUp(ctx)
	}
	if err == nil {
		err = c.request(ctx, probes, func(ctx context.Context, from connector.From) error { return c.client.Unsubscribe(ctx, from.Name) })
	}
	if err != nil {
		return nil, err
	}
	return asked, c.note(ctx, c.session)
}

// request makes a request for each filter, and passes over refusals.
func (c *conn) request(ctx context.Context, filters []connector.From, send func(context.Context, connector.From) error) error {
	ctx, cancel := c.settings.limit(ctx)
	defer cancel()
	for _, from := range filters {
		err := send(ctx, from)
		if _, refused := errors.AsType[*client.RefusedError](err); err != nil && !refused {
			return err
		}
	}
	return nil
}
