package redis

import (
	"cmp"
	"context"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/foxmq/foxmq/internal/bridge/side"
)

// channels carries bare payloads. Redis keeps none of them, so they only reach whoever is listening.
type channels struct {
	*conn
	patterns []string // of Bridge.In
}

func openChannels(ctx context.Context, base *conn) (side.Conn, error) {
	c := &channels{conn: base}
	for _, from := range c.bridge.In {
		c.patterns = append(c.patterns, from.Name)
	}
	if c.patterns == nil {
		return c, nil
	}
	return c, c.subscribe(ctx, c.client.PSubscribe(ctx, c.patterns...))
}

func (c *channels) Send(ctx context.Context, records []side.Record, _ side.Place) (outcomes []error, err error) {
	defer c.closeOnCancel(ctx)()
	pipe := c.client.Pipeline()
	for i := range records {
		pipe.Publish(ctx, records[i].Target, records[i].Body(c.bridge))
	}
	published, _ := pipe.Exec(ctx) // each command has its error
	outcomes = side.Unsent(len(records))
	for i, command := range published {
		if outcomes[i] = outcome(command.Err()); !side.Refused(outcomes[i]) {
			err = cmp.Or(err, outcomes[i])
		}
	}
	return outcomes, err
}

func (c *channels) Receive(ctx context.Context, inbox side.Inbox) error {
	return c.listen(ctx, func(batch []*redis.Message) error {
		var messages []side.Incoming
		for _, m := range batch {
			if from := slices.Index(c.patterns, m.Pattern); from >= 0 {
				message := side.Message{Topic: m.Channel, Payload: []byte(m.Payload), QoS: c.bridge.In[from].QoS}
				messages = append(messages, side.Incoming{Message: message, From: from, Name: m.Channel})
			}
		}
		return inbox.Take(ctx, messages)
	})
}
