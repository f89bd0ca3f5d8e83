package foxmq

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
)

// Request publishes a message and waits for the reply to it, until ctx ends or the server stops: whether anybody replies is not known
// before. Who replies is whoever has subscribed to the message's topic, with Delivery.Reply or as any MQTT 5 client. Of several
// replies the first counts.
func (c *Client) Request(ctx context.Context, m Message) (*Message, error) {
	listening, err := c.replies.listen(ctx, c)
	if err != nil {
		return nil, err
	}
	key, answer := rand.Text(), make(chan *Message, 1)
	c.replies.expect(key, answer)
	defer c.replies.expect(key, nil)
	m.ResponseTopic, m.CorrelationData = c.replyTopic(), []byte(key)
	sent, err := c.Send(ctx, m)
	if err != nil {
		return nil, err
	}
	for ordered := sent.sent.Done(); ; ordered = nil {
		select {
		case reply := <-answer:
			return reply, nil
		case <-ordered:
			if _, err := sent.Wait(ctx); err != nil {
				return nil, err
			}
		case <-listening.Done(): // the client was closed, or the server has stopped
			if len(answer) == 0 {
				return nil, listening.Err()
			}
		case <-ctx.Done():
			return nil, fmt.Errorf("foxmq: no reply from %.100s: %w", m.Topic, ctx.Err())
		}
	}
}

// Reply publishes the reply to a Request, or to what another MQTT 5 client has sent with a response topic, and waits until it is
// ordered. The reply needs no topic.
func (m *Delivery) Reply(ctx context.Context, reply Message) error {
	if m.ResponseTopic == "" {
		return errNoReply
	}
	reply.Topic, reply.CorrelationData = m.ResponseTopic, m.CorrelationData
	_, err := m.client.Publish(ctx, reply)
	return err
}

// replyTopic is where this client gets replies.
func (c *Client) replyTopic() string { return c.id + "/reply" }

// replies hands replies to who waits for them.
type replies struct {
	lock   chan struct{} // capacity 1: taken by who changes topic
	active *Subscription // to the client's reply topic; nil before the first request; with lock

	mu      sync.Mutex
	waiting map[string]chan *Message // by correlation data; guarded by mu
}

// listen returns the subscription to the reply topic, which it makes if there is none.
func (r *replies) listen(ctx context.Context, c *Client) (*Subscription, error) {
	select {
	case r.lock <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { <-r.lock }()
	if r.active != nil && r.active.Err() == nil {
		return r.active, nil
	}
	var err error
	r.active, err = c.Subscribe(ctx, c.replyTopic(), r.take)
	return r.active, err
}

// expect sets who waits for a reply; nil: nobody does any more.
func (r *replies) expect(key string, answer chan *Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if answer == nil {
		delete(r.waiting, key)
		return
	}
	if r.waiting == nil {
		r.waiting = map[string]chan *Message{}
	}
	r.waiting[key] = answer
}

// take is the handler of the reply topic.
func (r *replies) take(_ context.Context, m *Delivery) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if answer := r.waiting[string(m.CorrelationData)]; answer != nil {
		delete(r.waiting, string(m.CorrelationData))
		answer <- &m.Message
	}
	return nil
}
