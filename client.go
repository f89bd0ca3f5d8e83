package foxmq

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Client publishes and subscribes for the program that holds the server. It needs no login and no socket, and everything is
// permitted to it. It lasts until Close is called or the server has stopped for good: while the server starts again by itself,
// calls wait.
//
// Its methods may be called from any goroutine, and from handlers.
type Client struct {
	name string
	dial func(ctx context.Context) (net.Conn, error)
	log  *slog.Logger
	id   string // under which it publishes

	ctx       context.Context // ends with the client
	cancel    context.CancelFunc
	publisher func() *client.Publisher // the same one every time
	replies   replies
	gone      atomic.Pointer[dialError] // set once a connection was refused because the server has stopped

	mu            sync.Mutex
	publishes     bool                       // there is a publisher; guarded by mu
	closed        bool                       // guarded by mu
	subscriptions map[*Subscription]struct{} // guarded by mu
}

// programIDs begins the client ids that are for programs which hold a server.
const programIDs = "$foxmq/"

// newClient returns a client with that name, which need not be unique. Dial connects to the server within the process; it waits
// while the server starts, and returns an error that wraps net.ErrClosed when it has stopped for good. Log may be nil.
func newClient(name string, dial func(ctx context.Context) (net.Conn, error), log *slog.Logger) (*Client, error) {
	if !topic.ValidName(name) || len(name) > 1000 {
		return nil, fmt.Errorf("foxmq: client name %.100q: want 1 to 1,000 bytes of UTF-8 without +, # and U+0000", name)
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	c := &Client{
		name: name, dial: dial, log: log.With("client", name), id: programIDs + "client/" + name + "/" + rand.Text(),
		subscriptions: map[*Subscription]struct{}{}, replies: replies{lock: make(chan struct{}, 1)},
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.publisher = sync.OnceValue(func() *client.Publisher { return client.NewPublisher(c.link(c.id)) })
	return c, nil
}

// link is how to connect under a client id.
func (c *Client) link(id string) client.Link {
	return client.Link{Dial: c.connect, Options: client.Options{ClientID: id, Inflight: 1 << 15}, Log: c.log}
}

// connect dials the server, and remembers why it has stopped if it has.
func (c *Client) connect(ctx context.Context) (net.Conn, error) {
	conn, err := c.dial(ctx)
	if gone, ok := errors.AsType[*dialError](err); ok {
		c.gone.Store(gone)
	}
	return conn, err
}

// Pending is a message that was accepted.
type Pending struct {
	client *Client
	sent   *client.Sent
}

// Send returns as soon as the message is accepted, so that many can be on their way at once; Wait tells what becomes of it. It
// waits while there is no room, and then fails if ctx ends: the message was not sent. Messages are ordered as Send is called.
//
// The program may use the payload again when Send returns.
func (c *Client) Send(ctx context.Context, m Message) (*Pending, error) {
	p, err := m.packet()
	if err != nil {
		return nil, err
	}
	publisher, err := c.toPublish()
	if err != nil {
		return nil, err
	}
	sent, err := publisher.Send(ctx, p)
	if err != nil {
		return nil, explain(err)
	}
	return &Pending{c, sent}, nil
}

// toPublish returns the publisher, and makes it if there is none.
func (c *Client) toPublish() (*client.Publisher, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, ErrClosed
	}
	c.publishes = true
	return c.publisher(), nil
}

// Wait waits until the message has its place in the order, which no failure takes from it: every subscriber on every node gets it
// there. There are two other ends: a *ReasonError says that the message was refused, and ErrUncertain that ctx or the server ended
// before anything was known. Wait can be called again.
//
// If the server loses its connections meanwhile, as it does when it starts again by itself, a message at QoS 1 is sent again
// until it is ordered, perhaps twice; one at QoS 0 or 2 is never ordered twice, and may end with ErrUncertain.
func (p *Pending) Wait(ctx context.Context) (Place, error) {
	at, err := p.sent.Wait(ctx)
	if err != nil && errors.Is(err, ctx.Err()) {
		return Place{}, fmt.Errorf("%w: %w", ErrUncertain, err)
	}
	if gone := p.client.gone.Load(); gone != nil && gone.cause != nil && errors.Is(err, client.ErrUncertain) {
		// Not an ErrStopped, from which a program may conclude that its message was not sent.
		return Place{}, fmt.Errorf("%w: the server has failed: %w", ErrUncertain, gone.cause)
	}
	if err != nil {
		return Place{}, explain(err)
	}
	return Place(at), nil
}

// NoRecipient reports, after Wait has returned a place, whether the message went to $to/<client id> and that client was neither
// connected nor had a session. Such a message has its place, and nobody gets it.
func (p *Pending) NoRecipient() bool { return p.sent.NoRecipient() }

// Publish sends a message and waits until it is ordered: Send and Wait in one.
func (c *Client) Publish(ctx context.Context, m Message) (Place, error) {
	p, err := c.Send(ctx, m)
	if err != nil {
		return Place{}, err
	}
	return p.Wait(ctx)
}

// Forget deletes a durable subscription for all nodes, with the messages that wait for it. Close it first wherever it is in use,
// or it begins anew there.
func (c *Client) Forget(ctx context.Context, name string) error {
	if err := checkDurable(name); err != nil {
		return err
	}
	err := client.Forget(ctx, c.link(""), durableID(name), durableID(name))
	if err != nil {
		return fmt.Errorf("foxmq: forget %s: %w", name, explain(err))
	}
	return nil
}

// Close ends the subscriptions, waits for their handlers, and then for a few seconds for what was sent to be ordered. It must not
// be called by a handler.
func (c *Client) Close() error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return ErrClosed
	}
	c.closed = true
	open := slices.Collect(maps.Keys(c.subscriptions))
	publishes := c.publishes
	c.mu.Unlock()
	c.cancel()
	for _, s := range open {
		<-s.Done()
	}
	if publishes {
		c.publisher().Close()
	}
	return nil
}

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
		return errors.New("foxmq: the message asks for no reply")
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
