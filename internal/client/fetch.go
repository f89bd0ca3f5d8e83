package client

import (
	"bytes"
	"context"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// Fetch connects, subscribes to a topic, and returns the payload of the first message on it. Other messages of a resumed session
// stay unacknowledged.
func Fetch(ctx context.Context, link Link, topic string) ([]byte, error) {
	o, first := link.Options, make(chan []byte, 1)
	o.ManualAck = true
	o.OnMessage = func(p *mqtt.Publish) {
		if p.Topic == topic && len(first) == 0 {
			first <- bytes.Clone(p.Payload)
		}
	}
	c, err := link.connect(ctx, &o)
	for err != nil && ctx.Err() == nil && !hopeless(err, false) && link.Retry != nil && link.Retry(err, false) {
		c, err = link.connect(ctx, &o) // tries the next server
	}
	if err != nil {
		return nil, err
	}
	defer c.leave()
	if err := c.Subscribe(ctx, topic, 0); err != nil {
		return nil, err
	}
	select {
	case payload := <-first:
		return payload, nil
	case <-c.Done():
		return nil, c.Err()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
