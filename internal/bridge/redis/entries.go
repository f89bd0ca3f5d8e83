package redis

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/foxmq/foxmq/internal/bridge/side"
)

// readCount bounds the entries that are read from one stream at once. Redis has no bound in bytes.
const readCount = 256

func (c *streams) Receive(ctx context.Context, inbox side.Inbox) error {
	defer c.closeOnCancel(ctx)()
	if len(c.bridge.In) == 0 {
		<-ctx.Done()
		return ctx.Err()
	}
	offsets, err := inbox.Offsets(ctx)
	if err != nil {
		return err
	}
	var names, ids []any
	for _, from := range c.bridge.In {
		last, ok := offsets[c.source(from.Name)]
		if since := c.settings.Since.UnixMilli(); !ok && since > 0 {
			last = side.Offset{uint64(since - 1), math.MaxUint64}
		}
		names, ids = append(names, from.Name), append(ids, fmt.Sprintf("%d-%d", last[0], last[1]))
	}
	for {
		messages, err := c.read(ctx, names, ids)
		if len(messages) > 0 {
			err = inbox.Take(ctx, messages)
		}
		if err != nil {
			return err
		}
	}
}

func (c *streams) source(stream string) string {
	return fmt.Sprintf("%d/%s", c.settings.Database, stream)
}

// read returns the entries behind the IDs, and advances those. The library's XRead would lose the order of the fields.
func (c *streams) read(ctx context.Context, names, ids []any) (messages []side.Incoming, _ error) {
	command := []any{"XREAD", "COUNT", readCount, "BLOCK", blockTime.Milliseconds(), "STREAMS"}
	reply, err := c.client.Do(ctx, slices.Concat(command, names, ids)...).Slice()
	if err != nil && !errors.Is(err, redis.Nil) {
		return nil, err
	}
	for _, stream := range reply {
		name, entries := named(stream)
		for from := range names {
			if names[from] != name {
				continue
			}
			for _, entry := range entries {
				id, fields := named(entry)
				m := side.Incoming{Message: message(c.bridge.In[from], fields), From: from, Name: name, Source: c.source(name)}
				if _, err := fmt.Sscanf(id, "%d-%d", &m.Offset[0], &m.Offset[1]); err != nil {
					return nil, fmt.Errorf("stream %s: %.60q is not the ID of an entry", name, id)
				}
				if ids[from] = id; !side.Passed(m.Properties, c.bridge.Cluster) {
					messages = append(messages, m)
				}
			}
		}
	}
	return messages, nil
}

// message converts the fields of an entry. Without a payload among them, they become a JSON object.
func message(from side.From, fields []any) side.Message {
	m := side.Message{Topic: from.Name, QoS: from.QoS}
	var headers [][2]string
	for ; len(fields) >= 2; fields = fields[2:] {
		if name, value := text(fields[0]), text(fields[1]); name == side.PayloadField {
			m.Payload = []byte(value)
		} else {
			headers = append(headers, [2]string{name, value})
		}
	}
	all := func(yield func(name, value string) bool) {
		for _, h := range headers {
			if !yield(h[0], h[1]) {
				return
			}
		}
	}
	if m.Payload == nil {
		m.Payload, _ = json.Marshal(maps.Collect(all)) // strings cannot fail
	}
	m.SetHeaders(all)
	return m
}

// named takes apart a reply of the form [name, [items]]. Any other form gives nothing.
func named(reply any) (name string, items []any) {
	if pair, _ := reply.([]any); len(pair) == 2 {
		items, _ = pair[1].([]any)
		name = text(pair[0])
	}
	return name, items
}

func text(reply any) string {
	s, _ := reply.(string)
	return s
}
