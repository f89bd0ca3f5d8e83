package client

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Requests other than PUBLISH use these fixed packet ids. Publishes use the ids from 1
// to Options.Inflight.
const (
	subscribeID   = 0xFFF0
	unsubscribeID = 0xFFF1
	pingID        = 0xFFF2 // PINGREQ has no packet id; this is its key in inflight
	probeID       = 0xFFF3
)

// Subscribe subscribes to one filter at a QoS and waits for the SUBACK. Only one subscription
// request may be in progress at a time.
func (c *Client) Subscribe(ctx context.Context, filter string, qos byte) error {
	return c.SubscribeWith(ctx, mqtt.Subscription{Filter: filter, QoS: qos})
}

// SubscribeWith subscribes to one filter with subscription options, and waits for the SUBACK.
func (c *Client) SubscribeWith(ctx context.Context, s mqtt.Subscription) error {
	return c.SubscribeTo(ctx, &mqtt.Subscribe{Subscriptions: []mqtt.Subscription{s}})
}

// SubscribeTo sets the packet's id, sends it and waits for the SUBACK. If a filter is refused, it
// returns the reason; the other filters may have been granted.
func (c *Client) SubscribeTo(ctx context.Context, p *mqtt.Subscribe) error {
	if c.options.Secondary && c.level() < secondaryLevel {
		for _, s := range p.Subscriptions {
			if err := c.checkWhole(ctx, s); err != nil {
				return err
			}
		}
	}

	p.PacketID = subscribeID
	answer, err := c.request(ctx, subscribeID, p)
	if err != nil {
		return err
	}
	ack := answer.(*mqtt.Suback)
	if code := container.Find(ack.Codes, mqtt.ReasonCode.Failed); code.Failed() {
		return refusal(mqtt.TypeSubscribe, code, ack.ReasonString, ack.UserProperties)
	}
	if p.UserProperties.Get("foxmq-from") != ack.UserProperties.Get("foxmq-from") {
		return ErrNoHistory
	}

	if ack.ReasonString != "" && c.options.OnWarning != nil && c.Connack().UserProperties.Get("foxmq-level") != "" {
		c.options.OnWarning(ack.ReasonString)
	}
	return nil
}

// Unsubscribe ends a subscription and waits for the UNSUBACK. Only one call may be in progress at
// a time.
func (c *Client) Unsubscribe(ctx context.Context, filter string) error {
	_, err := c.request(ctx, unsubscribeID, &mqtt.Unsubscribe{PacketID: unsubscribeID, Filters: []string{filter}})
	return err
}

// Ping sends a PINGREQ and waits for the answer. Only one call may be in progress at a time.
func (c *Client) Ping(ctx context.Context) error {
	_, err := c.request(ctx, pingID, &mqtt.Pingreq{})
	return err
}

// request sends a packet and waits for the answer with the given id.
func (c *Client) request(ctx context.Context, id uint16, p mqtt.Packet) (mqtt.Packet, error) {
	type result struct {
		packet mqtt.Packet
		err    error
	}
	results := make(chan result, 1)
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return nil, ErrClosed
	}
	c.inflight[id] = &pending{done: func(p mqtt.Packet, err error) { results <- result{p, err} }}
	if id == pingID {
		c.inflight[id].ping = c.liveness.pings.Add(1)
	}
	c.mu.Unlock()
	if id == pingID {
		c.answer(p) // it is counted, so it must be sent even if ctx ends
	} else if !c.out.append(ctx, func(b []byte) []byte { return p.Append(b, c.options.Version) }) && ctx.Err() == nil {
		return nil, ErrClosed
	}
	select {
	case r := <-results:
		return r.packet, r.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%s: %w", p.Type(), ctx.Err())
	}
}

// answered passes an answer to the request that waits for that id.
func (c *Client) answered(id uint16, answer mqtt.Packet) error {
	c.mu.Lock()
	p := c.inflight[id]

	// The PINGRESP is for an earlier PINGREQ, such as one for the keep alive.
	if p != nil && p.ping > c.liveness.answers {
		c.mu.Unlock()
		return nil
	}
	delete(c.inflight, id)
	c.mu.Unlock()
	if p == nil {
		return fmt.Errorf("%s that answers no request", answer.Type())
	}
	p.done(answer, nil)
	return nil
}

// refusal returns the error for a reason code. It keeps the reason string if the code is vague, or
// the string is about an instruction or trust.toml.
func refusal(packet mqtt.Type, code mqtt.ReasonCode, text string, properties mqtt.UserProperties) *RefusedError {
	e := &RefusedError{Packet: packet, Code: code}
	e.noteTrust(text, properties)

	vague := code == mqtt.ImplementationSpecificError || code == mqtt.UnspecifiedError ||
		code == mqtt.TopicFilterInvalid
	if vague || strings.HasPrefix(text, "foxmq-") || text == mqtt.MissingQueue {
		e.Reason = text
		e.Failed, e.Found = properties.Get("foxmq-failed"), TakePosition(&mqtt.Forwarded{UserProperties: properties})
		e.First, _ = strconv.ParseUint(properties.Get("foxmq-first"), 10, 64) // 0 if the property is absent
	}
	return e
}
