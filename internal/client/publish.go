package client

import (
	"context"
	"fmt"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// Publish publishes and waits until the message is acknowledged in full; at QoS 0 until it is on its way.
func (c *Client) Publish(ctx context.Context, topic string, payload []byte, qos byte, retain bool) error {
	answered := make(chan error, 1)
	p := &mqtt.Publish{Topic: topic, Payload: payload, QoS: qos, Retain: retain}
	if err := c.Send(p, func(err error) { answered <- err }); err != nil {
		return err
	}
	select {
	case err := <-answered:
		return err
	case <-ctx.Done():
		return fmt.Errorf("publish: %w", ctx.Err())
	}
}

// PublishAsync publishes and returns when the message is on its way, for which it may have to wait. Done, if not
// nil, is called when the message is acknowledged in full, or at once at QoS 0.
func (c *Client) PublishAsync(topic string, payload []byte, qos byte, done func(error)) error {
	return c.Send(&mqtt.Publish{Topic: topic, Payload: payload, QoS: qos}, done)
}

// Send is PublishAsync of a packet that the caller has filled in, but for its packet id. The packet is not kept.
func (c *Client) Send(p *mqtt.Publish, done func(error)) error {
	var told func(Place, error)
	if done != nil {
		told = func(_ Place, err error) { done(err) }
	}
	return c.Submit(context.Background(), p, told)
}

// Submit is Send that waits until ctx ends, and tells the message's place in the stream if the server tells it. Done, if not nil, is
// called once if Submit returns nil, and else never.
//
// Where the server tells the places of messages, it also tells of them after the connection has ended: then done is called when the
// message is ordered or refused, at QoS 0 too, or by Abandon.
//
// On a connection within the process, done gets errNoRecipient beside the place if a direct message reached nobody.
func (c *Client) Submit(ctx context.Context, p *mqtt.Publish, done func(Place, error)) error {
	if most := c.connack.MaximumPacketSize; most > 0 && p.Size(c.version) > int(most) {
		return &RefusedError{Packet: mqtt.TypePublish, Code: mqtt.PacketTooLarge} // the server would close the connection
	}
	if p.QoS > 0 {
		select {
		case p.PacketID = <-c.ids:
		case <-c.done:
			return ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("publish: %w", ctx.Err())
		}
	}
	return c.submit(ctx, p, false, done)
}

// submit sends a publish that has its packet id, or only its release if the server holds it already.
func (c *Client) submit(ctx context.Context, p *mqtt.Publish, held bool, done func(Place, error)) error {
	qos, id := p.QoS, p.PacketID // done may be called at any time, and the publish is its caller's then
	entered := false
	c.out.append(ctx, func(b []byte) []byte {
		if entered = c.enter(p, held, done); !entered {
			return b
		}
		if held {
			return (&mqtt.Pubrel{PacketID: id}).Append(b, c.version)
		}
		return p.Append(b, c.version)
	})
	if !entered {
		if qos > 0 {
			c.free(id)
		}
		if ctx.Err() != nil {
			return fmt.Errorf("publish: %w", ctx.Err())
		}
		return ErrClosed
	}
	if qos == 0 && done != nil && c.orders == nil {
		done(Place{}, nil)
	}
	return nil
}

// enter remembers who waits for the end of a publish that is about to be written. It fails if the connection is over.
func (c *Client) enter(p *mqtt.Publish, held bool, done func(Place, error)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return false
	}
	if c.orders != nil {
		c.waiting++
		c.orders.push(done)
		done = nil
	}
	if p.QoS == 0 {
		return true
	}
	if c.orders == nil {
		c.waiting++
	}
	c.inflight[p.PacketID] = &pending{qos: p.QoS, held: held}
	if done != nil {
		w := c.inflight[p.PacketID]
		w.done = func(_ mqtt.Packet, err error) { done(TakePlace(&mqtt.Forwarded{UserProperties: w.told}), err) }
	}
	return true
}

// acknowledged ends a publish: code is the server's last word on it.
func (c *Client) acknowledged(t mqtt.Type, id uint16, code mqtt.ReasonCode) error {
	c.mu.Lock()
	p := c.inflight[id]
	if p == nil || p.qos == 0 {
		c.mu.Unlock()
		return fmt.Errorf("%s for unknown packet id %d", t, id)
	}
	delete(c.inflight, id)
	c.mu.Unlock()
	var err error
	if code.Failed() {
		err = &RefusedError{Packet: mqtt.TypePublish, Code: code}
	}
	if p.done != nil {
		p.done(nil, err)
	}
	c.free(id)
	if c.orders == nil {
		c.concluded()
	}
	return nil
}

// free lets another publish have a packet id. One from an earlier connection may be beyond this one's window.
func (c *Client) free(id uint16) {
	if int(id) <= cap(c.ids) {
		c.ids <- id
	}
}

// concluded counts a publish that somebody may have waited for.
func (c *Client) concluded() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting--; c.waiting == 0 {
		c.signalIdle()
	}
}

// Flush waits until everything published so far is acknowledged, and until the server has read what was published at
// QoS 0 before it.
func (c *Client) Flush(ctx context.Context) error {
	for {
		c.mu.Lock()
		if c.err != nil {
			c.mu.Unlock()
			return ErrClosed
		}
		if c.waiting == 0 {
			c.mu.Unlock()
			return c.Ping(ctx)
		}
		if c.idle == nil {
			c.idle = make(chan struct{})
		}
		idle := c.idle
		c.mu.Unlock()
		select {
		case <-idle:
		case <-ctx.Done():
			return fmt.Errorf("flush: %w", ctx.Err())
		}
	}
}

// noteAck takes what PUBACK or PUBREC says beside success: that nobody gets the message, and its place.
func (c *Client) noteAck(ack *mqtt.Ack) {
	if ack.Code == mqtt.NoMatchingSubscribers && c.options.OnUnmatched != nil {
		c.options.OnUnmatched()
	}
	if !c.options.Places {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.inflight[ack.PacketID]; p != nil {
		p.told = append(p.told, ack.UserProperties...)
	}
}
