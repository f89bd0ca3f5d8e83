package foxmq

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/fnv"
	"runtime/debug"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Handler takes the messages of a subscription, one at a time and in their order. If it returns an error or panics, which is
// logged, the same message comes again after a pause, and the others wait. Its context ends when the subscription does.
// A message from a queue ("$queue/name/filter") goes back there after the pause, and becomes a dead letter if it keeps failing.
type Handler func(ctx context.Context, m *Delivery) error

// Delivery is a message for a Handler, which may keep and change it: it is a copy.
type Delivery struct {
	Message

	// Place is where the message stands in the order, the same on all nodes. It is zero for what no client has published, such as
	// the topics below $SYS, and where the server does not tell it.
	Place

	// Gap says that messages may be missing before this one: the subscription was interrupted, or a durable one was deleted or
	// has expired.
	Gap bool

	// Again says that the message may have been handled before, by this program or another one. With the Index of the last one
	// that it has dealt with, kept in the same place as the result, a program deals with each message once.
	Again bool

	client   *Client
	received *client.Received
}

// Ack acknowledges the message, so that it does not come again. It is for subscriptions with ManualAck; else it happens when the
// handler returns nil.
func (m *Delivery) Ack() { m.received.Ack() }

// Subscription is a subscription of a Client.
type Subscription struct {
	client *Client
	filter string
	handle Handler
	manual bool
	feed   *client.Subscriber
	ctx    context.Context // ends when Close is called
	cancel context.CancelFunc
	done   chan struct{}

	mu  sync.Mutex
	err error // why it has ended; guarded by mu
}

// SubscribeOption changes how Client.Subscribe subscribes.
type SubscribeOption func(*subscribeOptions)

type subscribeOptions struct {
	mqtt.Subscription
	durable string
	manual  bool
	from    string
}

// Durable gives the subscription a name under which the cluster keeps it: messages above QoS 0 wait for it while nobody has it
// open, for as long as sessions may last, and it goes on where it was, on any node and after any restart. Of several that are open
// under one name, one is served and the others stand by. A name belongs to one filter. Client.Forget deletes it.
func Durable(name string) SubscribeOption {
	return func(o *subscribeOptions) { o.durable = name }
}

// ManualAck leaves it to the program to call Delivery.Ack, at any time after the handler has returned nil. So it can, say, write many
// messages down at once. After 1,024 messages that are not acknowledged no more come.
func ManualAck() SubscribeOption { return func(o *subscribeOptions) { o.manual = true } }

// MaxQoS has messages come at most at this QoS. The default is 2: they come as they were published.
func MaxQoS(qos byte) SubscribeOption { return func(o *subscribeOptions) { o.QoS = qos } }

// SkipRetained leaves out the messages that were retained before the subscription.
func SkipRetained() SubscribeOption { return func(o *subscribeOptions) { o.RetainHandling = 2 } }

// NoLocal leaves out what this Client has published itself. A client can have one such subscription to a filter, and none that is
// durable or shared. If its handler falls far behind, messages are dropped, and Delivery.Gap says so.
func NoLocal() SubscribeOption { return func(o *subscribeOptions) { o.NoLocal = true } }

// RetainAsPublished has Message.Retain say of new messages whether they are to be retained, for who passes them on elsewhere.
func RetainAsPublished() SubscribeOption {
	return func(o *subscribeOptions) { o.RetainAsPublished = true }
}

// Subscribe has the handler called with every message on the topics that the filter matches: "bid/7" is one topic, "bid/+" any one
// level below bid, "bid/#" all levels. Of the subscriptions to "$share/workers/bid/#", wherever they are, one gets each message.
//
// It returns when the subscription is in force, and a handler may have been called by then. Ctx bounds only the call: the
// subscription lasts until Close is called on it or the client, or the server has stopped. Messages that were retained come
// first.
func (c *Client) Subscribe(ctx context.Context, filter string, handle Handler, options ...SubscribeOption) (*Subscription, error) {
	o := subscribeOptions{Subscription: mqtt.Subscription{Filter: filter, QoS: 2}}
	for _, change := range options {
		change(&o)
	}
	link, feed, err := c.feed(&o)
	if err != nil {
		return nil, err
	}
	s := &Subscription{client: c, filter: filter, handle: handle, manual: o.manual, done: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancel(c.ctx)
	if err := c.add(s); err != nil {
		s.cancel()
		return nil, err
	}
	if o.NoLocal {
		if s.feed, err = c.subscribeHere(ctx, feed); err != nil {
			s.end(err)
			return nil, fmt.Errorf("foxmq: subscribe to %.100q: %w", filter, explain(err))
		}
		go s.run()
		return s, nil
	}
	s.feed = client.NewSubscriber(link, feed)
	go s.run()
	select {
	case <-s.feed.Ready():
		return s, nil
	case <-s.done:
		return nil, fmt.Errorf("foxmq: subscribe to %.100q: %w", filter, s.Err())
	case <-ctx.Done():
		s.Close()
		return nil, ctx.Err()
	}
}

// subscribeHere subscribes on the connection that the client publishes on.
func (c *Client) subscribeHere(ctx context.Context, feed client.Feed) (*client.Subscriber, error) {
	publisher, err := c.toPublish()
	if err != nil {
		return nil, err
	}
	return publisher.Subscribe(ctx, feed)
}

// feed turns the options into what the MQTT client is to do.
func (c *Client) feed(o *subscribeOptions) (client.Link, client.Feed, error) {
	group, _, valid := topic.Parse(o.Filter)
	switch {
	case !valid:
		return client.Link{}, client.Feed{}, &ReasonError{Code: byte(mqtt.TopicFilterInvalid)}
	case o.QoS > 2:
		return client.Link{}, client.Feed{}, &ReasonError{Code: byte(mqtt.QoSNotSupported)}
	case o.NoLocal && (o.durable != "" || group != ""):
		return client.Link{}, client.Feed{}, errors.New("foxmq: NoLocal is for subscriptions that are neither durable nor shared")
	case o.NoLocal && o.from != "":
		return client.Link{}, client.Feed{}, errors.New("foxmq: NoLocal is not for subscriptions that begin in the past")
	}
	feed := client.Feed{ID: idOf(o.Filter), Filters: []mqtt.Subscription{o.Subscription}, Places: true, From: o.from}
	if o.durable == "" {
		return c.link(c.id + "/" + rand.Text()), feed, nil
	}
	if err := checkDurable(o.durable); err != nil {
		return client.Link{}, client.Feed{}, err
	}
	link := c.link(durableID(o.durable))
	link.Options.SessionExpiry = forEver
	feed.Claim = client.NewClaim(durableID(o.durable))
	return link, feed, nil
}

// forEver is a session expiry interval that never ends. The server bounds it.
const forEver = 0xFFFFFFFF

// idOf returns a subscription identifier that is the same whenever the program runs: from 1 to 268,435,455.
func idOf(filter string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(filter))
	return h.Sum32()%(1<<28-1) + 1
}

// durableID returns the client id of a durable subscription, which is also the topic on which its users claim it.
func durableID(name string) string { return programIDs + "durable/" + name }

func checkDurable(name string) error {
	if !topic.ValidName(name) || len(name) > 1000 {
		return fmt.Errorf("foxmq: durable subscription %.100q: want 1 to 1,000 bytes of UTF-8 without +, # and U+0000", name)
	}
	return nil
}

func (c *Client) add(s *Subscription) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return ErrClosed
	}
	c.subscriptions[s] = struct{}{}
	return nil
}

func (c *Client) remove(s *Subscription) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.subscriptions, s)
}

// Close ends the subscription: the handler is not called again. Done tells when one that runs has returned. A durable subscription
// waits for the next time.
func (s *Subscription) Close() { s.cancel() }

// Done is closed when the subscription has ended, and its handler has returned.
func (s *Subscription) Done() <-chan struct{} { return s.done }

// Err returns nil while the subscription lasts. Then it says why it has ended: ErrClosed after Close, ErrStopped after the end of the
// server, a *GapError, or a *ReasonError.
func (s *Subscription) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// run calls the handler until the subscription ends.
func (s *Subscription) run() {
	var err error
	for err == nil {
		var r *client.Received
		if r, err = s.feed.Next(s.ctx); err == nil {
			s.deliver(r)
		}
	}
	s.feed.Close()
	if s.ctx.Err() != nil {
		err = ErrClosed
	}
	s.end(err)
}

func (s *Subscription) end(err error) {
	s.mu.Lock()
	s.err = explain(err)
	s.mu.Unlock()
	s.cancel()
	s.client.remove(s)
	close(s.done)
}

// deliver has the handler called with a message until that goes well.
func (s *Subscription) deliver(r *client.Received) {
	backoff := pace.Backoff{Min: time.Second, Max: time.Minute}
	for again := r.Dup; ; again = true {
		m := &Delivery{Gap: r.Gap, Again: again, client: s.client, received: r}
		m.Message, m.Place = messageOf(&r.Publish)
		err := s.call(m)
		if err == nil {
			if !s.manual {
				r.Ack()
			}
			return
		}
		if s.ctx.Err() != nil {
			return
		}
		pause := backoff.Next()
		s.client.log.Warn("handler failed; the message comes again", "filter", s.filter, "topic", r.Topic, "pause", pause, "error", err)
		if !pace.Sleep(s.ctx, pause) || !r.Stands() {
			return
		}
		if r.QoS == 1 && topic.IsQueue(s.filter) && !topic.IsQueue(r.Topic) { // the latter is so below machine level 6
			r.Refuse()
			return
		}
	}
}

// call calls the handler, and makes an error of a panic.
func (s *Subscription) call(m *Delivery) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return s.handle(s.ctx, m)
}

// From begins the subscription in the past: it gets every matching message from this index on, in order, and then the new ones.
// Index 0 is the oldest that is kept. The node must keep its stream (Options.KeepStream). Retained messages are not sent beforehand.
//
// After a lost connection the subscription goes on where it had read to, however old its last message is. If the stream is no longer
// kept from there on, it fails or ends with a *GapError. A Durable subscription that exists goes on where it was.
func From(index uint64) SubscribeOption {
	return func(o *subscribeOptions) { o.from = client.Place{Index: index}.String() }
}

// After is like From, and begins behind the message at a place, such as the last one that the program has dealt with. The zero Place
// is before the oldest that is kept.
func After(p Place) SubscribeOption {
	p.Number++
	return func(o *subscribeOptions) { o.from = client.Place(p).String() }
}

// FromTime is like From, and begins with the first message that was ordered at this time or later.
func FromTime(t time.Time) SubscribeOption {
	return func(o *subscribeOptions) { o.from = t.UTC().Format(time.RFC3339Nano) }
}

// GapError says that a subscription needs messages that are not kept. Find it with errors.As.
type GapError struct {
	First uint64 // the first index after the gap
}

// Error implements error.
func (e *GapError) Error() string {
	return fmt.Sprintf("foxmq: messages are not kept; the history goes on at index %d", e.First)
}
