package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// ErrUncertain is the result of a publish that was sent, but may or may not have been ordered.
var ErrUncertain = errors.New("the connection ended before the message was acknowledged")

// maxTries limits how often a message is sent. If this many connections end while it is in flight,
// the message may be the cause.
const maxTries = 10

// Publisher publishes messages and reconnects as needed. After a lost connection it resends an
// unacknowledged message if the message has an ID, is at QoS 1, or at QoS 2 in a persistent
// session, or if the server reported that it did not accept the message. Other unacknowledged
// messages fail with ErrUncertain, as does an atomic publish at QoS 1 without an ID. A message
// of Send, or one that nobody waits for any more, is not resent after a later one has taken effect.
type Publisher struct {
	config     DialConfig
	persistent bool
	cancel     context.CancelFunc
	over       chan struct{} // closed when the Publisher has ended
	sending    chan struct{} // capacity 1: held during Send, so that messages go out in the order of the calls

	mu      sync.Mutex
	current *Client       // nil while there is no connection; guarded by mu
	changed chan struct{} // closed when current or err changes; guarded by mu
	err     error         // why the Publisher has ended; guarded by mu
	lost    []*Sent       // messages to resend on the next connection; guarded by mu
	usedIDs uint16        // the highest packet id that a message at QoS 2 has had; guarded by mu
	newest  newest        // guarded by mu

	unfinished atomic.Int64 // the number of accepted messages without a result

	locals locals // subscriptions on the publisher's own connection

	count uint64  // the number of messages so far; guarded by holding sending
	last  *Client // the latest connection; owned by the goroutine that reconnects
}

// Sent holds a message that a Publisher has accepted and, later, the message's result.
type Sent struct {
	publisher   *Publisher
	packet      mqtt.Publish
	number      uint64 // the message's sequence number in its Publisher, to resend in order
	tries       int
	resending   resending
	recognized  bool          // the server would recognize another attempt by its ID
	open        bool          // at QoS 2: the connection was lost, and the session may still hold the packet id
	held        bool          // the message's PUBREC has arrived
	lostSession bool          // at QoS 2: an attempt was made in a session that has ended
	clientID    string        // of the first attempt's connection
	givenUp     bool          // it has had its tries, and only its packet id remains to be released
	done        chan struct{} // closed when position and err are set
	absent      bool          // the message's recipient does not exist; see NoRecipient
	repeated    bool          // see Repeated
	dropped     string        // see Dropped
	position    Position
	err         error

	upload *upload     // that of the latest attempt's connection
	slow   atomic.Bool // an attempt may have outlasted the keep alive

	connectionEnd <-chan struct{} // see ConnectionEnd

	detached atomic.Bool // see Detach
}

// NewPublisher starts to connect. The caller must close the Publisher.
func NewPublisher(config DialConfig) *Publisher {
	ctx, cancel := context.WithCancel(context.Background())
	p := &Publisher{
		config: config, persistent: config.Options.SessionExpiry > 0, cancel: cancel,
		over: make(chan struct{}), sending: make(chan struct{}, 1), changed: make(chan struct{}),
		locals: locals{lock: make(chan struct{}, 1), all: map[uint32]*Subscriber{}},
	}
	o := config.Options
	o.Ping = true
	o.ManualAck = true
	o.repeats = true
	o.onMessage = p.locals.dispatch
	o.beforeDisconnect = p.locals.leaveQueues
	go func() {
		defer close(p.over)
		p.end(config.run(ctx, &o, func(ctx context.Context, c *Client) error {
			o.Resume = p.persistent
			return p.begin(ctx, c)
		}))
	}()
	return p
}

// Send waits for a connection and for a free packet id, and returns when the message is queued for
// writing. Messages go out in the order of the calls. The payload is copied; other data that the
// packet refers to must not change.
func (p *Publisher) Send(ctx context.Context, packet mqtt.Publish) (*Sent, error) {
	resending := resendingOf(&packet)
	resending.inOrder = true
	return p.send(ctx, packet, resending)
}

// SendAnyOrder is Send for a message that may be resent after later ones have taken effect.
func (p *Publisher) SendAnyOrder(ctx context.Context, packet mqtt.Publish) (*Sent, error) {
	return p.send(ctx, packet, resendingOf(&packet))
}

func (p *Publisher) send(ctx context.Context, packet mqtt.Publish, resending resending) (*Sent, error) {
	if !pace.Send(ctx, p.sending, struct{}{}) {
		return nil, ctx.Err()
	}
	defer func() { <-p.sending }()
	p.count++
	s := &Sent{
		publisher: p,
		packet:    packet,
		number:    p.count,
		resending: resending,
		done:      make(chan struct{}),
	}
	s.packet.Payload = slices.Clone(packet.Payload)
	for {
		c, err := p.connection(ctx)
		if err != nil {
			return nil, err
		}
		switch err := s.submit(ctx, c); {
		case err == nil:
			p.unfinished.Add(1)
			return s, nil
		case !errors.Is(err, ErrClosed):
			return nil, err
		}
	}
}

// Flush waits until all messages so far have their results, and the server has read those at QoS 0.
// It keeps waiting across reconnects.
func (p *Publisher) Flush(ctx context.Context) error {
	for {
		c, err := p.connection(ctx)
		if err != nil {
			return err
		}
		if err := c.Flush(ctx); !errors.Is(err, ErrClosed) {
			return err
		}
	}
}

// Connected waits until there is a connection. It fails if ctx or the Publisher ends first.
func (p *Publisher) Connected(ctx context.Context) error {
	_, err := p.connection(ctx)
	return err
}

// ConnectionEnd waits until there is a connection, and returns a channel that is closed when it ends.
func (p *Publisher) ConnectionEnd(ctx context.Context) (<-chan struct{}, error) {
	c, err := p.connection(ctx)
	if err != nil {
		return nil, err
	}
	return c.Done(), nil
}

// Done returns a channel that is closed when the Publisher has ended.
func (p *Publisher) Done() <-chan struct{} { return p.over }

// Err returns why the Publisher has ended, nil if it has not.
func (p *Publisher) Err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// Close waits briefly for the results of sent messages, and disconnects.
func (p *Publisher) Close() {
	p.mu.Lock()
	c := p.current
	p.mu.Unlock()
	if c != nil {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		_ = c.Flush(ctx) // messages that still have no result end with ErrUncertain
	}
	p.cancel()
	<-p.over
}

// Finish is Close for a client that may be between two servers: while messages have no result, its
// brief wait goes on across reconnects.
func (p *Publisher) Finish() {
	if p.unfinished.Load() <= 0 {
		p.Close()
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = p.Flush(ctx) // messages that still have no result end with ErrUncertain
	p.cancel()
	<-p.over
}

// Done returns a channel that is closed when the message has its result.
func (s *Sent) Done() <-chan struct{} { return s.done }

// ConnectionEnd returns a channel that is closed when the connection of the last attempt ends. It
// may be called once the message has its result.
func (s *Sent) ConnectionEnd() <-chan struct{} { return s.connectionEnd }

// NoRecipient reports whether the message was sent to $to/<client id>, and its result says that no
// such client exists. Over a network, only QoS 1 and 2 have such a result.
func (s *Sent) NoRecipient() bool { return pace.Closed(s.done) && s.absent }

// Repeated reports whether the message has had no effect, because an earlier message had its ID. It
// is false if that may have been an earlier attempt to send this message.
func (s *Sent) Repeated() bool { return pace.Closed(s.done) && s.repeated }

// Dropped returns the cause for which a work queue has dropped the message, or "". Over a network,
// only QoS 1 and 2 have such a result.
func (s *Sent) Dropped() string {
	if !pace.Closed(s.done) {
		return ""
	}
	return s.dropped
}

// Wait waits for the result: the message's position, or a *RefusedError or ErrUncertain. If ctx
// ends first, it calls Detach and returns the context's error.
func (s *Sent) Wait(ctx context.Context) (Position, error) {
	pace.Await(ctx, s.done)
	if !pace.Closed(s.done) {
		s.Detach()
		return Position{}, s.explain(ctx.Err())
	}
	if errors.Is(s.err, ErrUncertain) {
		return s.position, s.explain(s.err)
	}
	return s.position, s.err
}

// connection waits until there is a working connection, and returns it.
func (p *Publisher) connection(ctx context.Context) (*Client, error) {
	for {
		p.mu.Lock()
		c := p.current
		changed := p.changed
		err := p.err
		p.mu.Unlock()
		if err != nil {
			return nil, err
		}
		if c != nil && c.Err() == nil {
			return c, nil
		}
		if !pace.Await(ctx, changed) {
			return nil, ctx.Err()
		}
	}
}

// begin sets up a new connection, and resends the previous connection's unfinished messages before
// any new ones. The server has by now ended all earlier connections with this client id, so a
// message from them that is not ordered yet never will be.
func (p *Publisher) begin(ctx context.Context, c *Client) error {
	if p.last != nil {
		p.last.Abandon()
	}
	p.last = c
	if err := p.locals.renew(ctx, c); err != nil {
		return err
	}

	p.mu.Lock()
	usedIDs := p.usedIDs
	p.mu.Unlock()

	lost := p.takeLost()
	c.reserve(lost)
	c.releaseIdle(ctx, usedIDs)
	if needsProbes(c, lost) {
		if err := p.probeAll(ctx, c, lost); err != nil {
			return err
		}
		lost = p.takeLost()
	}
	if err := p.resend(ctx, c, lost, (*Sent).submit); err != nil {
		return err
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.current = c
	p.notify()
	return nil
}

// takeLost removes the messages that wait to be resent, and returns them in the order of the calls.
func (p *Publisher) takeLost() []*Sent {
	p.mu.Lock()
	lost := p.lost
	p.lost = nil
	p.mu.Unlock()

	slices.SortFunc(lost, func(a, b *Sent) int { return int(a.number) - int(b.number) })
	return lost
}

// putBack undoes takeLost.
func (p *Publisher) putBack(lost []*Sent) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lost = append(p.lost, lost...)
}

// resend makes an attempt for each message. If the connection ends, the rest waits for the next.
func (p *Publisher) resend(
	ctx context.Context, c *Client, lost []*Sent, attempt func(*Sent, context.Context, *Client) error,
) error {
	for i, s := range lost {
		err := attempt(s, ctx, c)
		switch {
		case errors.As(err, new(*RefusedError)):
			s.ended(Position{}, err)
		case errors.Is(err, ErrUncertain):
			s.finish(Position{}, err)
		case err != nil:
			p.putBack(lost[i:])
			return err
		}
	}
	return nil
}

// notify wakes the goroutines that wait for a connection. The caller holds mu.
func (p *Publisher) notify() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// end fails all remaining messages and subscriptions when the Publisher stops.
func (p *Publisher) end(reason error) {
	if errors.Is(reason, context.Canceled) {
		reason = ErrClosed
	}
	p.mu.Lock()
	p.err, p.current = reason, nil
	p.notify()
	lost := p.lost
	p.lost = nil
	p.mu.Unlock()
	if p.last != nil {
		p.last.Abandon()
	}
	for _, s := range lost {
		s.finish(Position{}, ErrUncertain)
	}
	p.locals.end(reason)
}

// checkResendable returns ErrUncertain if another attempt could take effect a second time.
func (s *Sent) checkResendable(c *Client) error {
	if s.open && !c.connack.SessionPresent {
		// The packet id has gone with the session, so only an ID can tell the server of a
		// repetition.
		if s.held || !s.recognized {
			return ErrUncertain
		}
		s.open = false
		s.lostSession = true
		s.packet.Dup = false
	}
	if !s.open && s.resending.expired() {
		return ErrUncertain
	}
	return nil
}

func (s *Sent) submit(ctx context.Context, c *Client) (err error) {
	if err := s.checkResendable(c); err != nil {
		return err
	}
	if s.tries > 0 && !s.open && c.level() >= probeLevel && s.isOvertaken() {
		return s.failOvertaken(ctx, c)
	}
	if err := s.publisher.checkLevel(ctx, c, &s.resending); err != nil {
		return err
	}

	if s.tries == 0 {
		s.clientID = c.options.ClientID
	}
	s.tries++
	s.upload = &c.upload
	s.connectionEnd = c.Done()
	s.recognized = s.resending.hasID() && (c.level() >= onceLevel || s.resending.atomic)
	if s.open {
		err = c.resume(ctx, s)
	} else {
		err = c.Submit(ctx, &s.packet, s.ended)
	}
	if err != nil {
		s.tries--
	}
	return err
}

// ended handles the result of one attempt to send the message: it schedules another attempt or
// completes the message.
func (s *Sent) ended(position Position, err error) {
	if s.packet.QoS == 2 && s.publisher.persistent {
		s.publisher.noteUsed(s.packet.PacketID)
	}

	var refused *RefusedError
	untaken := errors.As(err, &refused) &&
		(refused.Code == mqtt.SessionTakenOver || refused.Code == mqtt.ServerUnavailable)
	lost := errors.Is(err, ErrClosed)
	if lost && s.upload != nil && s.upload.slow.Load() {
		s.slow.Store(true)
	}
	s.open = lost && s.packet.QoS == 2 && s.publisher.persistent
	s.held = errors.Is(err, errUnreleased)

	// A PUBREC has the result, even if the connection ends before PUBCOMP.
	s.repeated = s.repeated || errors.Is(err, errRepeated) && !s.resending.unknown
	s.absent = s.absent || errors.Is(err, errNoRecipient)
	drop, dropped := errors.AsType[*droppedError](err)
	if dropped {
		s.noteDrop(drop)
	}
	if s.held && position.Index > 0 {
		s.position = position
	}
	s.resending.unknown = s.resending.unknown || lost
	s.resending.noRoom = refused != nil && refused.Code == mqtt.QuotaExceeded

	// If the session kept the packet id, it would take a later message with that id for a
	// repetition.
	if s.open && s.tries == maxTries {
		s.givenUp = !s.held
		s.held = true
	}

	mayResend := untaken || s.open || lost && (s.packet.QoS == 1 && !s.resending.atomic || s.recognized)
	switch {
	case mayResend && (s.tries < maxTries || s.open) && s.publisher.keepForResend(s):
	case untaken || lost || s.givenUp || refused != nil && s.resending.misleads(refused):
		s.finish(Position{}, ErrUncertain)
	case errors.Is(err, errRepeated), errors.Is(err, errNoRecipient), dropped:
		s.finish(position, nil)
	default:
		s.finish(position, err)
	}
}

// noteDrop reports a drop once, although the answer to a repetition names it again.
func (s *Sent) noteDrop(drop *droppedError) {
	if report := s.publisher.config.Options.OnDropped; report != nil && s.dropped == "" {
		report(s.packet.Topic, drop.cause, drop.reason)
	}
	s.dropped = drop.cause
}

func (p *Publisher) noteUsed(id uint16) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.usedIDs = max(p.usedIDs, id)
}

// keepForResend stores a message for the next connection. It returns false if the Publisher
// has ended.
func (p *Publisher) keepForResend(s *Sent) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return false
	}
	p.lost = append(p.lost, s)
	return true
}

// finish sets the message's result, unless a PUBREC has already named its position.
func (s *Sent) finish(position Position, err error) {
	if s.position.Index == 0 {
		s.position = position
		s.err = err
	}

	s.publisher.noteResult(s)
	s.packet = mqtt.Publish{}
	s.publisher.unfinished.Add(-1)
	close(s.done)
}

// reserve keeps new publishes from using the packet ids of unfinished messages at QoS 2. If the
// server has kept the session, such a message must be resent with the same id [MQTT-4.4.0-1], or it
// could arrive twice.
func (c *Client) reserve(lost []*Sent) {
	used := map[uint16]bool{}
	for _, s := range lost {
		if s.open {
			used[s.packet.PacketID] = true
		}
	}
	for range len(c.ids) {
		if id := <-c.ids; !used[id] || !c.connack.SessionPresent {
			c.ids <- id
		}
	}
}

// releaseIdle sends PUBREL for the free packet ids up to the highest; each is free again after its
// PUBCOMP. A session from a backup holds the ids that were in flight at that time. It would take new
// messages with them for repetitions, and so acknowledge and drop them.
func (c *Client) releaseIdle(ctx context.Context, highest uint16) {
	if !c.connack.SessionPresent || c.level() == 0 { // another broker may not bear unknown ids
		return
	}

	for range len(c.ids) {
		if id := <-c.ids; id > highest {
			c.ids <- id
		} else if c.submit(ctx, &mqtt.Publish{QoS: 2, PacketID: id}, true, nil) != nil {
			return // the next connection begins again
		}
	}
}

// resume resends an unfinished message at QoS 2, or only its PUBREL. It returns ErrUncertain if the
// new connection cannot use the message's packet id: a connection uses only the ids up to its
// in-flight limit.
func (c *Client) resume(ctx context.Context, s *Sent) error {
	if int(s.packet.PacketID) > cap(c.ids) {
		return ErrUncertain
	}
	s.packet.Dup = true
	return c.submit(ctx, &s.packet, s.held, s.ended)
}
