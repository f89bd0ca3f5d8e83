package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/embedding"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Client publishes and subscribes. [Dial] returns one for a cluster that runs elsewhere.
//
// A program that embeds a node gets one from foxmq.Server.Client. That client needs no login and no
// socket, and has all permissions. It works until Close is called or the server's Run has returned.
// While the server restarts within the process, calls wait for it. Dial lists the other differences.
//
// While trust.toml is in force, the client of a node that is no administrator is the user that is
// named like the node, within that user's scope. What the scope lacks fails with a *ReasonError.
// A subscription whose connection new rules forbid ends with one.
//
// The methods may be called from any goroutine, and from handlers.
type Client struct {
	log    *slog.Logger
	prefix string // begins the client's ids and its own topics
	id     string // begins the ids of this client's connections, except those of durable subscriptions

	chosenID string // DialOptions.ClientID; if it is set, it begins those ids instead

	// An embedded client has server, and a dialled one has remote.
	server embedding.Server
	remote *remote

	ctx      context.Context // ends with the client
	cancel   context.CancelFunc
	replies  replies
	reader   mqttclient.Reader
	errands  chan struct{} // holds an element for each call of Receipt or Forget that has a connection
	claims   sync.Map      // the keys are the *Claim that are not passed on yet
	owned    sync.Map      // the *Owned of each topic
	ending   sync.Map      // by topic: the latest *Bid that has ended, until it is gone
	turns    turns
	jobs     jobLog
	warnings warnings
	pending  sync.WaitGroup                      // see background
	gone     atomic.Pointer[embedding.DialError] // set once dialing has failed because the server has stopped

	mu            sync.Mutex
	publisher     *mqttclient.Publisher      // nil until it is first needed; guarded by mu
	closed        bool                       // guarded by mu
	subscriptions map[*Subscription]struct{} // guarded by mu
}

// maxInflight limits the publishes that wait for their acknowledgement. The server's limit applies
// too.
const maxInflight = 1 << 15

// maxErrands limits the connections for Receipt and Forget. Further calls wait.
const maxErrands = 16

// newClientBelow returns a client whose ids begin with a prefix. The caller sets how it connects.
func newClientBelow(prefix, name string, log *slog.Logger) (*Client, error) {
	if err := checkName("client name", name); err != nil {
		return nil, err
	}

	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	c := &Client{
		prefix:        prefix,
		log:           log.With("client", name),
		id:            prefix + "client/" + name + "/" + rand.Text(),
		subscriptions: map[*Subscription]struct{}{},
		errands:       make(chan struct{}, maxErrands),
		replies:       replies{lock: make(chan struct{}, 1)},
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.warnings.log = c.log
	c.reader.DialConfig = c.readingConfig
	return c, nil
}

// dialConfig returns the parameters for connecting under a client id.
func (c *Client) dialConfig(id string) mqttclient.DialConfig {
	if c.remote != nil {
		config := c.remote.dialConfig(id, c.drawID)
		config.Options.OnDropped = c.warnings.jobDropped
		return config
	}

	return mqttclient.DialConfig{
		Dial:    c.connect,
		SideID:  c.drawID,
		Retry:   mqttclient.UnlessForbidden,
		Options: mqttclient.Options{ClientID: id, Inflight: maxInflight, OnDropped: c.warnings.jobDropped},
		Log:     c.log,
	}
}

// drawnConfig returns the parameters for connecting under a random client id.
func (c *Client) drawnConfig() mqttclient.DialConfig {
	config := c.dialConfig(c.drawID())
	config.NewID = c.drawID
	return config
}

// readingConfig returns the parameters of a connection that reads or watches retained messages.
func (c *Client) readingConfig() mqttclient.DialConfig { return c.secondary(c.drawnConfig()) }

// secondary makes a connection's subscriptions fail if they may lack topics of DialOptions.ClientID.
// No rule gives topics to a drawn id, since it is random and has slashes.
func (c *Client) secondary(config mqttclient.DialConfig) mqttclient.DialConfig {
	config.Options.Secondary = c.chosenID != ""
	return config
}

func (c *Client) drawID() string { return cmp.Or(c.chosenID, c.id) + "/" + rand.Text() }

// background runs f on a goroutine for which Close waits, unless the client is closed already.
func (c *Client) background(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.pending.Go(f)
	}
}

// errand calls f, which opens a connection, as soon as fewer than maxErrands others do.
func (c *Client) errand(ctx context.Context, f func() error) error {
	if !pace.Send(ctx, c.errands, struct{}{}) {
		return ctx.Err()
	}
	defer func() { <-c.errands }()
	return f()
}

// failed adds the call, its subject and a dialled client's server to an error, which may be nil.
func (c *Client) failed(call, subject string, err error) error {
	if err == nil {
		return nil
	}
	if step, ok := errors.AsType[*callError](err); ok {
		err = step.cause // name only the call that the program has made
	}

	failure := &callError{call: call, subject: subject, cause: err}
	if c.remote != nil {
		failure.server = c.remote.lastServer().String()
	}
	return failure
}

// closedError returns ErrClosed, with the cause if another client has taken DialOptions.ClientID.
func (c *Client) closedError() error {
	if c.chosenID == "" || !refusedWith(c.publisher.Err(), mqtt.SessionTakenOver) {
		return ErrClosed
	}
	cause := innerError{publicError(c.publisher.Err())}
	return fmt.Errorf("%w: another client has the id %q: %w", ErrClosed, c.chosenID, cause)
}

// publishError adds the topic and the server to a dialled client's refusal or timeout. Other errors,
// such as a conflict or ErrClosed, stay as they are, since programs may compare them.
func (c *Client) publishError(topic string, err error) error {
	reason, hasReason := errors.AsType[*ReasonError](err)
	refused := hasReason && !errors.As(err, new(*ConflictError))
	if c.remote == nil || !refused && !errors.Is(err, context.DeadlineExceeded) {
		return err
	}

	// A node names no queue, since the publisher may have no right to know who collects its messages.
	if refused && reason.Code == byte(mqtt.QuotaExceeded) {
		err = fmt.Errorf(`%w; a limit is reached, or a queue is full: see "foxmq limits" and "foxmq queue list"`, err)
	}
	return c.failed("publish to", topic, c.explainTimeout(err))
}

// explainTimeout adds the likely cause if a dialled client is connected, but its call has timed out.
// It is for calls that wait only for the cluster, not for another client.
func (c *Client) explainTimeout(err error) error {
	connected := c.remote != nil && c.remote.failure.Load() == nil
	if connected && errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w; the node may be slow or have no quorum", err)
	}
	return err
}

// publicError converts an error that this client's connections have caused.
func (c *Client) publicError(err error) error { return c.publicErrorOf("the call", err) }

// publicErrorOf is like publicError, and names who has needed the connection, such as "a worker".
func (c *Client) publicErrorOf(who string, err error) error {
	// Dial has logged in with the chosen id, so the refusal is probably for the id.
	if c.chosenID != "" && isLoginRefusal(err) {
		return fmt.Errorf("%w; %s needs a connection of its own: allow this login the client IDs %q",
			publicError(err), who, c.chosenID+"/*")
	}
	if c.remote != nil {
		return c.remote.publicError(err)
	}
	return publicError(err)
}

// Pending is a message that Send has accepted. The cluster may not have ordered it yet.
type Pending struct {
	client *Client
	topic  string
	sent   *mqttclient.Sent
}

// Send returns as soon as the message is accepted, so that many can be in flight at once.
// Pending.Wait returns the result. Send waits while its buffer is full; if ctx ends meanwhile, it
// fails and the message was not sent. Messages are ordered in the order of the calls.
//
// The server's Receive Maximum limits how many are in flight. To have each take effect once, also
// after a lost connection, use QoS 2 or give each a Message.Once.
//
// The program may reuse the payload when Send returns.
func (c *Client) Send(ctx context.Context, m Message) (*Pending, error) {
	return c.send(ctx, m, (*mqttclient.Publisher).Send)
}

// sendMethod is one of the ways in which a publisher sends a packet.
type sendMethod func(*mqttclient.Publisher, context.Context, mqtt.Publish) (*mqttclient.Sent, error)

func (c *Client) send(ctx context.Context, m Message, method sendMethod) (*Pending, error) {
	p, err := m.packet()
	if err != nil {
		return nil, c.publishError(m.Topic, err)
	}

	in := m.instructions()
	if c.remote != nil && p.QoS == 0 && (!in.IsZero() || spellsInstructions(&p)) {
		return nil, errUnanswered
	}
	if !in.IsZero() {
		err := c.withAgreement(ctx, func(context.Context) error { return in.AddTo(&p) })
		if err != nil {
			return nil, err
		}
	}

	publisher, err := c.getPublisher()
	if err != nil {
		return nil, err
	}
	sent, err := method(publisher, ctx, p)
	if err != nil {
		return nil, c.publishError(m.Topic, c.publicError(err))
	}
	return &Pending{client: c, topic: m.Topic, sent: sent}, nil
}

// getPublisher returns the publisher, and creates it if there is none.
func (c *Client) getPublisher() (*mqttclient.Publisher, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.closed {
		return nil, ErrClosed
	}

	// A dialled client has its publisher from the start. An embedded one tries again after a refusal,
	// since trust.toml may have changed.
	if c.publisher == nil || c.remote == nil && mqttclient.IsForbidden(c.publisher.Err()) {
		c.publisher = mqttclient.NewPublisher(c.dialConfig(c.id))
	}
	return c.publisher, nil
}

// Wait waits until the message is ordered, and returns its position. The position is final even if
// nodes fail, and is the same for every subscriber on every node. A *ReasonError means that the
// message was refused. ErrUncertain means that ctx or the server ended before the result was known.
// Wait can be called again.
//
// If the server loses its connections meanwhile, as in a restart, a message at QoS 1 is sent again
// until it is ordered, and may be ordered twice. A message at QoS 0 or 2 is never ordered twice,
// and may fail with ErrUncertain. A message with Once is sent again at any QoS, for 100 seconds.
//
// At QoS 1 and 2, a message is not sent again once a later one is known to be ordered. If its refusal
// was lost, it fails with its *ConflictError, or else with the *ReasonError 0x80; at QoS 1 without
// Once, with ErrUncertain.
func (p *Pending) Wait(ctx context.Context) (Place, error) {
	at, err := p.sent.Wait(ctx)
	if err != nil && errors.Is(err, ctx.Err()) {
		err = fmt.Errorf("%w: %w", ErrUncertain, p.client.publicError(err))
		return Place{}, p.client.publishError(p.topic, err)
	}

	gone := p.client.gone.Load()
	serverFailed := gone != nil && gone.Cause != nil
	if serverFailed && errors.Is(err, mqttclient.ErrUncertain) {
		// Do not return ErrStopped: a program could wrongly conclude from that error that its
		// message was not sent.
		return Place{}, fmt.Errorf("%w: the server has failed: %w", ErrUncertain, gone.Cause)
	}
	if err != nil {
		return Place{}, p.client.publishError(p.topic, p.client.publicError(err))
	}
	return Place(at), nil
}

// NoRecipient reports, after Wait has succeeded, whether the message was published to $to/<client
// id> while the client with that id was not connected and had no session. Such a message is
// ordered, but nobody gets it.
func (p *Pending) NoRecipient() bool { return p.sent.NoRecipient() }

// Repeated reports, after Wait has succeeded, whether the message has had no effect because an
// earlier one had the same Message.Once. It is false if the client had to send the message again,
// since the earlier one may then be its own first attempt.
func (p *Pending) Repeated() bool { return p.sent.Repeated() }

// Publish sends a message and waits until it is ordered, like Send and then Pending.Wait. A message
// with a condition gets a random Once if it has none, so that its outcome is known even if the
// server restarts meanwhile. A process adds up to 1,000 such IDs a second.
//
// A client from Dial adds as many to other messages at QoS 1 and 2, so that they take effect once and
// have their position, even if an acknowledgement is lost. It does without while the cluster is short of room.
func (c *Client) Publish(ctx context.Context, m Message) (Place, error) {
	method := (*mqttclient.Publisher).SendCertain
	if c.remote != nil {
		method = (*mqttclient.Publisher).SendOnce
	}

	p, err := c.send(ctx, m, method)
	if err != nil {
		return Place{}, err
	}
	return p.Wait(ctx)
}

// Forget deletes a durable subscription on all nodes, with the messages that wait for it. First
// close the subscription in all programs that use it; otherwise they create it again.
func (c *Client) Forget(ctx context.Context, name string) error {
	if err := checkName("durable subscription", name); err != nil {
		return err
	}

	forget := func(ctx context.Context) error {
		id := c.durableID(name)
		return c.errand(ctx, func() error { return mqttclient.Forget(ctx, c.dialConfig(""), id, id) })
	}

	var err error
	if c.remote != nil {
		err = c.untilClosed(ctx, forget)
	} else {
		err = publicError(forget(ctx)) // released programs may call it after Close
	}
	if err != nil {
		return fmt.Errorf("foxmq: forget %s: %w", name, innerError{err})
	}
	return nil
}

// Close ends subscriptions, watchers and the claims' contexts, and waits for Subscription.Done. Then
// it waits, for a few seconds at most, until the sent messages are ordered. Finally it releases the
// claims, so stop other work under them first. A handler must not call Close.
func (c *Client) Close() error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return ErrClosed
	}
	c.closed = true
	open := slices.Collect(maps.Keys(c.subscriptions))
	publisher := c.publisher
	c.mu.Unlock()

	c.cancel()
	for _, s := range open {
		<-s.Done()
	}

	if c.remote != nil {
		publisher.Finish()
	} else if publisher != nil {
		publisher.Close()
	}
	for claim := range c.claims.Range {
		claim.(*Claim).Release()
	}
	for claim := range c.claims.Range {
		<-claim.(*Claim).passedOn
	}
	c.reader.Close()
	c.pending.Wait()
	return nil
}
