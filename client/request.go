package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"

	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Request publishes a message and waits for the first reply, until ctx ends or the server stops. It
// cannot tell whether anybody will reply. Any subscriber of the topic may reply, with
// Delivery.Reply or as an MQTT 5 client.
func (c *Client) Request(ctx context.Context, m Message) (*Message, error) {
	listening, err := c.replies.listen(ctx, c)
	if err != nil {
		return nil, err
	}

	key := rand.Text()
	answer := make(chan *Message, 1)
	c.replies.waiting.Store(key, answer)
	defer c.replies.waiting.Delete(key)

	m.ResponseTopic = c.replyTopic()
	m.CorrelationData = []byte(key)
	sent, err := c.send(ctx, m, (*mqttclient.Publisher).SendAnyOrder)
	if err != nil {
		return nil, err
	}
	defer sent.sent.Detach()

	ordered := sent.sent.Done()
	for {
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
			return nil, noReply(sent, ctx.Err())
		}
		ordered = nil // a closed channel would be selected again
	}
}

// noReply explains why a request has waited in vain. A drop does not end the wait, since another
// subscriber may reply.
func noReply(request *Pending, err error) error {
	if cause := request.sent.Dropped(); cause != "" {
		err = fmt.Errorf("a queue had no room, and has dropped the request (%s): %w", cause, err)
	}
	return fmt.Errorf("foxmq: no reply from %.100s: %w", request.topic, err)
}

// Reply answers a Request, or a message with a response topic from another MQTT 5 client, and waits
// as Publish does at the reply's QoS. It sets the reply's Topic and CorrelationData from the request.
// The reply to a request at QoS 1 or 2 is sent with at least QoS 1, so that it is kept for a
// requester that reconnects.
//
// Reply refuses response topics below $SYS/, and below $foxmq/ except for $foxmq/client/. It refuses
// those of durable subscriptions: below foxmq/USER/durable/, below durable/ in this client's
// DialOptions.Prefix, and like $election/PREFIX/durable/NAME. It also refuses each of them after
// $delayed/N/. The requester can choose any other topic on which this client may publish.
func (m *Delivery) Reply(ctx context.Context, reply Message) error {
	if m.ResponseTopic == "" {
		return errors.New("foxmq: the message asks for no reply")
	}

	if !mqttclient.IsForReplies(m.ResponseTopic, m.client.prefix) {
		return fmt.Errorf("foxmq: %.100s is not a topic for replies", m.ResponseTopic)
	}

	reply.Topic = m.ResponseTopic
	reply.CorrelationData = m.CorrelationData

	// Raising the QoS must not add a wait: a refusal would then hold up all later requests.
	waits := m.client.remote == nil || reply.QoS > 0
	reply.QoS = max(reply.QoS, min(m.QoS, 1))
	if !waits {
		_, err := m.client.send(ctx, reply, (*mqttclient.Publisher).SendAnyOrder)
		return err
	}

	_, err := m.client.Publish(ctx, reply)
	return err
}

func (c *Client) replyTopic() string { return c.id + "/reply" }

// replies passes each reply to the Request that waits for it.
type replies struct {
	lock   chan struct{} // capacity 1: a mutex that can be waited for with a context
	active *Subscription // the subscription to the reply topic; nil before the first request; guarded by lock

	waiting sync.Map // the chan *Message of each waiting request, by correlation data
}

// listen returns the subscription to the reply topic, and subscribes if there is none.
func (r *replies) listen(ctx context.Context, c *Client) (*Subscription, error) {
	if !pace.Send(ctx, r.lock, struct{}{}) {
		return nil, ctx.Err()
	}
	defer func() { <-r.lock }()

	if r.active != nil && r.active.Err() == nil {
		return r.active, nil
	}

	var err error
	r.active, err = c.Subscribe(ctx, c.replyTopic(), r.take)
	if refused, ok := errors.AsType[*ReasonError](err); ok && refused.Code == byte(mqtt.NotAuthorized) {
		err = fmt.Errorf("%w; a request needs a rule that allows subscribing to %sclient/#", err, c.prefix)
	}
	return r.active, err
}

// take handles a message on the reply topic: it passes the message to the request with the same
// correlation data, if one waits.
func (r *replies) take(_ context.Context, m *Delivery) error {
	answer, ok := r.waiting.LoadAndDelete(string(m.CorrelationData))
	if ok {
		answer.(chan *Message) <- &m.Message
	}
	return nil
}
