package client

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Handler receives the messages of a subscription, one at a time and in order. If it returns an
// error or panics, that is logged and the same message comes again after a pause, while later ones
// wait. Its context ends when the subscription does. A failed message from a queue
// ("$queue/name/filter") returns to the queue after the pause, and becomes a dead letter if it
// keeps failing.
type Handler func(ctx context.Context, m *Delivery) error

// Delivery is a message for a Handler, which may keep and change it: it is a copy.
type Delivery struct {
	Message

	// Place is the message's position in the order, the same on all nodes. It is zero for messages
	// that no client has published, such as those below $SYS, and whenever the server sends no
	// position with the message. A message on an unordered topic may have none: it has the property
	// foxmq-unordered instead, and never comes to a subscription with From, After or FromTime.
	Place

	// Gap is true if messages may be missing before this one: the subscription was interrupted, or
	// it is durable and was deleted or has expired. It does not mark messages that a full session
	// has dropped; foxmq status reports those. OnGap reports a gap without waiting for a message.
	Gap bool

	// Again is true if the message may have been handled before, by this program or another one. To
	// handle each message exactly once, store the Place of the last handled message together with
	// its result, and skip a message unless it is later by Time, or by Index and Number. A restored
	// cluster uses indexes again, and foxmq set-time lowers the time. Neither store nor skip the zero Place.
	Again bool

	// Sender names the publisher, if the subscription has the option WithSender and the cluster has
	// stored the name.
	Sender *Sender

	// With the option WithJobDetails, a message from a queue has the number of its counted failures
	// plus one. A dead letter has its last failure, if that is known: "rejected", "disconnected",
	// "deadline" or "undeliverable".
	Attempt    int
	DeadReason string

	client   *Client
	received *mqttclient.Received
}

// Ack acknowledges the message, so that it does not come again. Only subscriptions with ManualAck
// need it. The others acknowledge a message when the handler returns nil.
func (m *Delivery) Ack() { m.received.Ack() }

// Subscription is a subscription of a Client.
type Subscription struct {
	client *Client
	filter string
	handle Handler
	manual bool
	feed   *mqttclient.Subscriber
	ctx    context.Context // ends when Close is called
	cancel context.CancelFunc
	done   chan struct{}

	jobDetails bool
	worker     bool
	onGap      func() // may be nil

	// A worker's latest job whose acknowledgement may have been lost, and when that was sent. The
	// goroutine of run owns them.
	unconfirmed   Place
	unconfirmedAt time.Time

	mu  sync.Mutex
	err error // why the subscription has ended; guarded by mu
}

// SubscribeOption changes how Client.Subscribe subscribes.
type SubscribeOption func(*subscribeOptions)

type subscribeOptions struct {
	mqtt.Subscription
	durable string
	manual  bool
	sender  bool
	from    string

	jobDetails bool
	worker     bool // set by Client.Work
	direct     bool // the filter selects direct messages to DialOptions.ClientID

	*subscribeExtras
}

// subscribeExtras are the options that cannot be compared. Behind a pointer they leave
// subscribeOptions comparable, as it is in the released API.
type subscribeExtras struct {
	onGap      func()
	properties mqtt.UserProperties // of the SUBSCRIBE
}

// Durable makes the cluster keep the subscription under a name. While no program has it open,
// messages at QoS 1 and 2 are queued for it, for up to --max-session-expiry. It resumes where
// it stopped, on any node and after any restart. If several programs open the same name, one gets
// the messages and the others wait to take over. Use each name with only one filter. Client.Forget
// deletes it. It may exist even if the context of Subscribe ends before the answer.
func Durable(name string) SubscribeOption {
	return func(o *subscribeOptions) { o.durable = name }
}

// ManualAck leaves it to the program to call Delivery.Ack, at any time after the handler has
// returned nil. This lets a program store many messages in one batch. Delivery pauses while 1,024
// messages are unacknowledged.
func ManualAck() SubscribeOption { return func(o *subscribeOptions) { o.manual = true } }

// WithSender sets Delivery.Sender. It needs machine level 7. A message that was queued for a
// Durable subscription before it had this option may have no Sender.
func WithSender() SubscribeOption { return func(o *subscribeOptions) { o.sender = true } }

// OnGap calls a function as soon as a subscription is active again after it may have missed
// messages, even if none follows. It is called between two calls of the handler, and before the
// retained messages come again. To follow a state, such as who is present, use Client.Watch.
func OnGap(f func()) SubscribeOption { return func(o *subscribeOptions) { o.onGap = f } }

// MaxQoS limits the QoS at which messages are delivered. The default is 2, so they keep the QoS
// that they were published with.
func MaxQoS(qos byte) SubscribeOption { return func(o *subscribeOptions) { o.QoS = qos } }

// SkipRetained leaves out the messages that were retained before the subscription.
func SkipRetained() SubscribeOption { return func(o *subscribeOptions) { o.RetainHandling = 2 } }

// NoLocal leaves out the messages that this Client has published. A client can have only one such
// subscription per filter, and it cannot be durable or shared. If its handler falls far behind,
// messages are dropped and Delivery.Gap is set.
func NoLocal() SubscribeOption { return func(o *subscribeOptions) { o.NoLocal = true } }

// RetainAsPublished keeps Message.Retain as the publisher has set it, for programs that forward
// messages to another system.
func RetainAsPublished() SubscribeOption {
	return func(o *subscribeOptions) { o.RetainAsPublished = true }
}

// Subscribe calls the handler for every message whose topic matches the filter: "bid/7" matches one
// topic, "bid/+" one level below bid, and "bid/#" all levels. With a shared filter such as
// "$share/workers/bid/#", each message goes to only one subscriber in the cluster.
//
// Subscribe returns when the subscription is active, and the handler may have been called by then.
// The context limits only this call: the subscription lasts until it or the client is closed, or
// the server stops. Retained messages come first.
//
// Below $foxmq/presence/ and $foxmq/holder/, whoever has gone during a gap is reported by the usual
// empty message, with the zero Place. To learn that of other retained messages, use Watch.
func (c *Client) Subscribe(
	ctx context.Context, filter string, handle Handler, options ...SubscribeOption,
) (*Subscription, error) {
	o := subscribeOptions{Subscription: mqtt.Subscription{Filter: filter, QoS: 2}}
	o.subscribeExtras = new(subscribeExtras)
	for _, change := range options {
		change(&o)
	}

	// Direct messages come on the connection that publishes, which NoLocal selects.
	o.direct = c.chosenID != "" && topic.IsDirect(filter)
	o.NoLocal = o.NoLocal || o.direct
	if own := topic.DirectPrefix + topic.Escape(c.chosenID) + "/#"; o.direct && !topic.Overlaps(own, filter) {
		return nil, fmt.Errorf("foxmq: %.100q matches no direct message to this client: want %q", filter, own)
	}

	config, feed, err := c.feed(&o)
	if err == nil && (o.sender || o.jobDetails || topic.IsNotice(filter)) {
		err = c.withAgreement(ctx, func(context.Context) error { return nil })
	}
	if err != nil {
		return nil, err
	}

	s := &Subscription{
		client:     c,
		filter:     filter,
		handle:     handle,
		manual:     o.manual,
		done:       make(chan struct{}),
		jobDetails: o.jobDetails,
		worker:     o.worker,
		onGap:      o.onGap,
	}
	s.ctx, s.cancel = context.WithCancel(c.ctx)
	if err := c.add(s); err != nil {
		s.cancel()
		return nil, err
	}

	if o.NoLocal {
		// Close waits for this subscription before it ends the publisher, which may have no server.
		err = c.untilClosed(ctx, func(ctx context.Context) (err error) {
			s.feed, err = c.subscribeOnPublisher(ctx, feed)
			return err
		})
		if err != nil {
			s.end(err)
			return nil, c.failed("subscribe to", filter, err)
		}
		go s.run()
		return s, nil
	}

	// An embedded client has its node's log, which has all warnings but those of queue settings.
	if c.remote != nil || len(o.properties) > 0 {
		config.Options.OnWarning = c.warnings.aboutFilter("the node warns of a subscription", filter)
	}
	config = c.secondary(config)
	if o.worker { // it must learn of a lost permission, whatever its id
		config.Options.Secondary = true
	}
	if o.durable == "" && strings.HasPrefix(filter, topic.SharePrefix) { // no later process resumes its session
		config.Options.Yields = true
	}

	s.feed = mqttclient.NewSubscriber(config, feed)
	go s.run()
	select {
	case <-s.feed.Ready():
		return s, nil
	case <-s.done:
		return nil, c.failed("subscribe to", filter, s.Err())
	case <-ctx.Done():
		s.Close()
		return nil, c.publicError(ctx.Err())
	}
}

// subscribeOnPublisher subscribes on the connection that the client publishes on, as No
// Local requires.
func (c *Client) subscribeOnPublisher(ctx context.Context, feed mqttclient.Feed) (*mqttclient.Subscriber, error) {
	publisher, err := c.getPublisher()
	if err != nil {
		return nil, err
	}
	return publisher.Subscribe(ctx, feed)
}

// check refuses options that are invalid, or that exclude each other.
func (o *subscribeOptions) check() error {
	group, _, valid := topic.Parse(o.Filter)
	switch {
	case !valid:
		return &ReasonError{Code: byte(mqtt.TopicFilterInvalid)}
	case o.QoS > 2:
		return &ReasonError{Code: byte(mqtt.QoSNotSupported)}
	case o.worker && (o.manual || o.NoLocal || o.QoS == 0):
		return errors.New("foxmq: Work cannot be used with ManualAck, NoLocal or MaxQoS(0)")
	case o.direct && (o.durable != "" || o.from != ""):
		return errors.New("foxmq: direct messages cannot be read with Durable, From, After or FromTime")
	case !mqtt.CheckForward(o.properties):
		return errors.New("foxmq: QueueSetting: want a name such as max-attempts")
	case o.NoLocal && (o.durable != "" || group != ""):
		return errors.New("foxmq: NoLocal cannot be used with a durable or shared subscription")
	case o.NoLocal && o.from != "":
		return errors.New("foxmq: NoLocal cannot be used with From, After or FromTime")
	case o.jobDetails && !topic.IsQueue(o.Filter):
		return errors.New("foxmq: WithJobDetails needs a filter that begins with $queue/")
	case o.durable != "":
		return checkName("durable subscription", o.durable)
	}
	return nil
}

// feed checks the options, and returns the connection parameters and the subscription for the
// MQTT client.
func (c *Client) feed(o *subscribeOptions) (mqttclient.DialConfig, mqttclient.Feed, error) {
	if err := o.check(); err != nil {
		return mqttclient.DialConfig{}, mqttclient.Feed{}, err
	}

	feed := mqttclient.Feed{
		ID:         subscriptionID(o.Filter),
		Filters:    []mqtt.Subscription{o.Subscription},
		Positions:  true,
		Senders:    o.sender,
		From:       o.from,
		Properties: o.properties,
		Direct:     o.direct,
		GapNotices: o.onGap != nil || hasRoster(o.Filter),
	}
	if o.worker {
		feed.Window = 1
		feed.KeepJobs = c.remote != nil // an embedded worker ends with its node
	}
	if o.jobDetails {
		feed.Properties = feed.Properties.Add("foxmq-job", "1")
	}
	if o.durable == "" {
		config := c.drawnConfig()
		if c.remote != nil && (o.NoLocal || o.gainsBySession()) { // NoLocal uses the publisher's session
			config = c.resumable(config)
			feed.Transient = true
		}
		return config, feed, nil
	}

	config := c.dialConfig(c.durableID(o.durable))
	config.Options.Linger = true                  // the server closes once the last acknowledgements are ordered
	config.Options.SessionExpiry = math.MaxUint32 // never; the server caps it at max-session-expiry
	feed.Election = mqttclient.NewElection(c.durableID(o.durable))
	return config, feed, nil
}

// subscriptionID derives an MQTT subscription identifier (1 to 268,435,455) from the filter, so it
// is the same in every run of the program.
func subscriptionID(filter string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(filter))
	return h.Sum32()%(1<<28-1) + 1
}

// durableID returns the client id of a durable subscription. The id also serves as a topic:
// programs that open the same subscription publish on it to decide which of them gets the messages.
func (c *Client) durableID(name string) string { return c.prefix + mqttclient.DurableIDs + name }

func checkName(what, name string) error {
	if !topic.ValidName(name) || len(name) > 1000 {
		return fmt.Errorf("foxmq: %s %.100q: want 1 to 1,000 bytes of UTF-8 without +, # and U+0000", what, name)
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

// Close ends the subscription: the handler is not called again. Wait for Done to know that a
// running call has returned. A durable subscription stays in the cluster and can be opened again.
func (s *Subscription) Close() { s.cancel() }

// Done returns a channel that is closed when the subscription has ended and its handler
// has returned. After Close, a Durable subscription first waits until the cluster has ordered its
// acknowledgements, for 2 seconds at most. A dialled client's Work that has finished a job after Close,
// or without a connection, waits up to 30 seconds for a node that takes the acknowledgement. If it has had
// no connection since Close, it waits only until it has tried each server. Other subscriptions have only
// sent them, so a queue's job can come again if the node fails just then.
func (s *Subscription) Done() <-chan struct{} { return s.done }

// Err returns nil while the subscription is active. Afterwards it returns why the
// subscription has ended: ErrClosed after Close, ErrStopped after the server has stopped, a
// *GapError, or a *ReasonError.
func (s *Subscription) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// run calls the handler until the subscription ends.
func (s *Subscription) run() {
	err := s.receive()
	if s.worker {
		s.confirmLastJob()
	}
	s.feed.Close()
	if s.ctx.Err() != nil {
		err = s.client.closedError()
	}
	s.end(err)
}

// receive passes on messages and gaps, and returns why no more come.
func (s *Subscription) receive() error {
	known := &roster{topics: map[string]struct{}{}}
	afterNotice := false
	for s.ctx.Err() == nil {
		r, err := s.feed.Next(s.ctx)
		if err != nil {
			return err
		}

		if r.Gap && s.onGap != nil {
			s.onGap()
		}
		if r.Gap {
			s.reportDepartures(known)
		}
		if !r.OnlyGap && s.ctx.Err() == nil {
			r.Gap = r.Gap || afterNotice
			known.note(r)
			s.deliver(r)
		} else {
			s.skip(r)
		}
		afterNotice = r.OnlyGap
	}
	return ErrClosed
}

func (s *Subscription) end(err error) {
	who := "the call"
	if s.worker {
		who = "a worker"
	}

	s.mu.Lock()
	s.err = s.client.publicErrorOf(who, err)
	s.mu.Unlock()

	s.cancel()
	s.client.remove(s)
	close(s.done)
}

// deliver calls the handler with a message until it succeeds, the subscription ends or the message
// returns to its queue.
func (s *Subscription) deliver(r *mqttclient.Received) {
	// A job that was prefetched on a lost connection is back in its queue. Handling it would also
	// use up the deadline of the new connection's first job.
	if r.QoS == 1 && s.isJob(r) && r.ConnectionEnded() {
		r.Refuse() // only forgets it
		return
	}

	if s.worker {
		defer context.AfterFunc(s.ctx, s.feed.StopTakingJobs)()
	}

	backoff := pace.Backoff{Min: time.Second, Max: time.Minute}
	for again := r.Dup; ; again = true {
		m := &Delivery{Gap: r.Gap, Again: again, Sender: (*Sender)(r.Sender), client: s.client, received: r}
		m.Message, m.Place = messageOf(&r.Publish)
		if s.jobDetails && s.isJob(r) {
			m.takeJobDetails()
		}

		err := s.call(m)
		if err == nil {
			if !s.manual {
				r.Ack()
			}
			if s.worker {
				s.noteFinished(r)
			}
			return
		}
		if s.ctx.Err() != nil {
			if s.worker {
				s.skip(r) // an orderly stop is no failure of the job
			}
			return
		}

		pause := backoff.Next()
		s.client.log.Warn("handler failed; the message comes again", "filter", s.filter,
			"topic", r.Topic, "pause", pause, "error", err)
		if !pace.Sleep(s.ctx, pause) {
			return
		}
		if !r.StillOwned() {
			r.Skip()
			return
		}

		if r.QoS == 1 && s.isJob(r) {
			r.Refuse()
			return
		}
	}
}

// call calls the handler, and turns a panic into an error.
func (s *Subscription) call(m *Delivery) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return s.handle(s.ctx, m)
}

// From begins the subscription in the past: it gets every matching message from this index on, in
// order, and then new messages. Index 0 means the oldest message that is kept. The node must keep a
// history (--keep-stream). Retained messages are not sent first.
//
// After a lost connection the subscription resumes at the position that it had reached. If the
// history no longer has that position, Subscribe fails or the subscription ends, with a *GapError.
// An existing Durable subscription ignores From and resumes where it stopped.
func From(index uint64) SubscribeOption {
	return func(o *subscribeOptions) { o.from = mqttclient.Position{Index: index}.String() }
}

// After begins the subscription in the past, with the first message after position p, such as the
// last position that the program has handled. The zero Place selects the oldest message that is
// kept. See From for the details.
func After(p Place) SubscribeOption {
	p.Number++
	return func(o *subscribeOptions) { o.from = mqttclient.Position(p).String() }
}

// FromTime begins the subscription with the first message that was ordered at this time or later.
// See From for the details.
func FromTime(t time.Time) SubscribeOption {
	return func(o *subscribeOptions) { o.from = t.UTC().Format(time.RFC3339Nano) }
}

// GapError means that a subscription needs messages that are missing from the node's history. Find
// it with errors.As.
type GapError struct {
	First uint64 // the first index after the gap
}

// Error implements error.
func (e *GapError) Error() string {
	return fmt.Sprintf("foxmq: messages are not kept; the history goes on at index %d", e.First)
}
