package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

const (
	// window is how many messages at QoS 1 and 2 a Subscriber is sent before it acknowledges one, and how many at QoS 0 may wait
	// in it before the server has to.
	window = 1024
	// maxWaiting is how many bytes may wait in a Subscriber before the server has to.
	maxWaiting = 16 << 20
)

// Feed is what a Subscriber subscribes to, and how.
type Feed struct {
	Filters []mqtt.Subscription
	// ID comes with each message that one of the filters matches; 0: none. In a session that lasts, messages without it are
	// of other filters, with which the session was used before; they are dropped.
	ID uint32
	// Places asks for each message's place in the stream, in the user properties foxmq-index and foxmq-time. Messages come
	// without where the server cannot tell.
	Places bool
	// From is where in the history to begin, as the user property foxmq-from has it; "": with new messages. It implies Places.
	From string
	// Properties are further user properties of the SUBSCRIBE.
	Properties mqtt.UserProperties
	// Unsubscribe has filters that are to leave the session.
	Unsubscribe []string
	// Fresh has a session that lasts begin anew, instead of going on with what the server has.
	Fresh bool
	// Claim, if not nil, is held while there is a connection.
	Claim *Claim
}

// Subscriber receives messages, over as many connections as it takes. With a session that lasts it misses none; without one it
// tells where some may be missing.
type Subscriber struct {
	link    Link
	feed    Feed
	lasting bool
	cancel  context.CancelFunc
	ready   chan struct{} // closed when the first SUBSCRIBE has been granted, or another client has the session
	once    sync.Once     // closes ready
	over    chan struct{} // closed when it has ended
	arrived chan struct{} // capacity 1: something was queued
	room    chan struct{} // capacity 1: something was taken

	mu      sync.Mutex
	queue   []*Received // guarded by mu
	bytes   int         // of them; guarded by mu
	gap     bool        // something may be missing before the next message; guarded by mu
	granted bool        // a SUBSCRIBE was; guarded by mu
	err     error       // why it has ended; guarded by mu
	next    bookmark    // with Feed.From, what follows the queue; guarded by mu
	current *Client     // the latest connection; guarded by mu

	// Of a session that lasts, what the server may send again after a reconnect though it has come; both guarded by mu.
	open  map[uint16]*Received // handed over and not acknowledged, by packet id
	acked [2 * window]uint16   // the packet ids that were acknowledged last; 0: none
	acks  int                  // how many were
}

// Received is a message, which is the receiver's own.
type Received struct {
	mqtt.Publish
	Gap bool // messages before it may be missing

	subscriber *Subscriber
	conn       *Client // that it is to be acknowledged on; nil: it has been; guarded by subscriber.mu
	taken      bool    // by Next; guarded by subscriber.mu
	settled    bool    // it was acknowledged; guarded by subscriber.mu
}

// NewSubscriber begins to connect. Whoever made it closes it.
func NewSubscriber(link Link, feed Feed) *Subscriber {
	ctx, cancel := context.WithCancel(context.Background())
	s := &Subscriber{
		link: link, feed: feed, lasting: link.Options.SessionExpiry > 0, cancel: cancel,
		ready: make(chan struct{}), over: make(chan struct{}), arrived: make(chan struct{}, 1), room: make(chan struct{}, 1),
		open: map[uint16]*Received{}, next: bookmark{from: feed.From},
	}
	o := link.Options
	o.Ping, o.ManualAck, o.ReceiveMaximum, o.Resume = true, true, window, s.lasting && !feed.Fresh
	o.onMessage = func(c *Client, p *mqtt.Publish) { s.take(ctx, c, p) }
	go func() {
		defer close(s.over)
		s.end(s.run(ctx, &o))
	}()
	return s
}

// run keeps a connection, and with a claim only while that is held.
func (s *Subscriber) run(ctx context.Context, o *Options) error {
	claim := s.feed.Claim
	if claim == nil {
		return s.link.keep(ctx, o, func(ctx context.Context, c *Client) error {
			o.Resume = s.lasting
			return s.begin(ctx, c)
		})
	}
	o.Will, o.farewell, claim.standsBy = claim.will(), claim.release, s.settled
	for {
		if err := claim.await(ctx, &s.link, s.wasGranted()); err != nil {
			return err
		}
		start := time.Now()
		err := s.link.once(ctx, o, s.begin)
		lost := takenOver(err)
		if ctx.Err() != nil || hopeless(err, s.wasGranted()) && !lost {
			return err
		}
		if lost {
			s.forget()
		}
		if !claim.rest(ctx, lost, time.Since(start)) {
			return ctx.Err()
		}
	}
}

func takenOver(err error) bool {
	var refused *RefusedError
	return errors.As(err, &refused) && refused.Packet == mqtt.TypeDisconnect && refused.Code == mqtt.SessionTakenOver
}

// begin subscribes on a new connection.
func (s *Subscriber) begin(ctx context.Context, c *Client) error {
	present := c.Connack().SessionPresent
	s.mu.Lock()
	s.adopt(c)
	if !present {
		s.gap = s.gap || s.granted && s.feed.From == "" || s.feed.Claim != nil && s.feed.Claim.known
		clear(s.open)
	}
	s.mu.Unlock()
	if len(s.feed.Filters) > 0 {
		if err := s.subscribe(ctx, c); err != nil {
			return err
		}
	}
	for _, filter := range s.feed.Unsubscribe {
		if err := c.Unsubscribe(ctx, filter); err != nil {
			return err
		}
	}
	if s.feed.Claim != nil {
		if err := s.feed.Claim.hold(ctx, c); err != nil {
			return err
		}
	}
	s.settled()
	return nil
}

func (s *Subscriber) settled() { s.once.Do(func() { close(s.ready) }) }

func (s *Subscriber) wasGranted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.granted
}

// Ready is closed when the first SUBSCRIBE has been granted, or another client is served and this one stands by.
func (s *Subscriber) Ready() <-chan struct{} { return s.ready }

// Done is closed when the Subscriber has ended: by Close, or for a reason that Err returns.
func (s *Subscriber) Done() <-chan struct{} { return s.over }

// Err returns why the Subscriber has ended, nil if it has not.
func (s *Subscriber) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

func (s *Subscriber) end(reason error) {
	if errors.Is(reason, context.Canceled) {
		reason = ErrClosed
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = reason
}

// Close ends the Subscriber. A session that lasts stays.
func (s *Subscriber) Close() {
	s.cancel()
	<-s.over
}

// TryNext returns the next message if it has come, or else nil.
func (s *Subscriber) TryNext() *Received { return s.pop() }

// Next waits for the next message. When the Subscriber has ended and nothing is left, it returns the reason.
func (s *Subscriber) Next(ctx context.Context) (*Received, error) {
	for {
		if r := s.pop(); r != nil {
			return r, nil
		}
		select {
		case <-s.arrived:
		case <-s.over:
			if r := s.pop(); r != nil {
				return r, nil
			}
			return nil, s.Err()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (s *Subscriber) pop() *Received {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == 0 {
		return nil
	}
	r := s.queue[0]
	s.queue[0] = nil
	s.queue = s.queue[1:]
	s.bytes -= len(r.Payload)
	r.taken = true
	signal(s.room)
	return r
}

// take queues a message. It holds up the connection while much waits; but messages that have to be acknowledged are few, and
// an answer of the server may be behind them.
func (s *Subscriber) take(ctx context.Context, c *Client, p *mqtt.Publish) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if (s.current != c || s.feed.From != "") && c.Err() != nil {
		return // it was read before its connection ended, and another one has begun since or will get it again
	}
	s.adopt(c)
	if s.feed.From != "" && p.Topic == progressTopic {
		s.next.setProgress(p)
		return
	}
	if s.lasting && s.settles(c, p) {
		return
	}
	for s.bytes > maxWaiting || p.QoS == 0 && len(s.queue) >= window {
		s.mu.Unlock()
		select {
		case <-s.room:
		case <-c.done:
		case <-ctx.Done():
		}
		s.mu.Lock()
		if c.Err() != nil || ctx.Err() != nil {
			return // without a session that lasts, what comes next says that something is missing
		}
	}
	r := &Received{Publish: *p, subscriber: s, conn: c}
	if s.lasting && p.QoS > 0 {
		s.open[p.PacketID] = r
	}
	if s.feed.From != "" {
		s.next.setAfter(p)
	}
	s.push(r)
}

// push queues a message; mu is held.
func (s *Subscriber) push(r *Received) {
	r.Gap, s.gap = s.gap, false
	s.queue = append(s.queue, r)
	s.bytes += len(r.Payload)
	signal(s.arrived)
}

// adopt is called with all that comes on a connection, the first time before anything else happens to it; mu is held. In a session
// that lasts, the server sends again what was not acknowledged, so the queued messages are dropped here.
func (s *Subscriber) adopt(c *Client) {
	if s.current == c {
		return
	}
	s.current = c
	if !s.lasting {
		return
	}
	s.dropQueue()
	for id, r := range s.open {
		if !r.taken {
			delete(s.open, id)
		}
	}
}

// settles deals with a message in a session that lasts that is not to be handed over: one of a filter that the session had before,
// or one that was handed over on an earlier connection; mu is held.
func (s *Subscriber) settles(c *Client, p *mqtt.Publish) bool {
	if s.feed.ID != 0 && !slices.Contains(p.SubscriptionIDs, s.feed.ID) {
		c.Ack(p.PacketID, p.QoS)
		return true
	}
	if !p.Dup {
		return false
	}
	if r := s.open[p.PacketID]; r != nil {
		r.conn = c
		return true
	}
	if slices.Contains(s.acked[:], p.PacketID) {
		c.Ack(p.PacketID, p.QoS)
		return true
	}
	return false
}

// forget is called when another client has had the session: nobody knows how far it has come.
func (s *Subscriber) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.open)
	clear(s.acked[:])
	s.dropQueue()
}

// dropQueue drops the messages that were not handed over; mu is held.
func (s *Subscriber) dropQueue() {
	s.next.setBefore(s.queue)
	s.queue, s.bytes = nil, 0
}

// Stands reports whether the message is still this client's to deal with: no other one has the session now.
func (r *Received) Stands() bool {
	s := r.subscriber
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.lasting || r.QoS == 0 || s.open[r.PacketID] == r
}

// Ack acknowledges the message. Until then, a session that lasts has it sent again on the next connection.
func (r *Received) Ack() { r.answer(mqtt.Success) }

// Refuse is Ack with a reason code of failure, for a message at QoS 1. If it came from a queue, it goes back there.
func (r *Received) Refuse() { r.answer(mqtt.UnspecifiedError) }

func (r *Received) answer(code mqtt.ReasonCode) {
	s := r.subscriber
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.settled {
		return
	}
	r.settled = true
	if s.open[r.PacketID] == r {
		delete(s.open, r.PacketID)
		s.acked[s.acks%len(s.acked)] = r.PacketID
		s.acks++
	}
	if r.conn != nil && code.Failed() {
		r.conn.answer(&mqtt.Puback{PacketID: r.PacketID, Code: code})
	} else if r.conn != nil {
		r.conn.Ack(r.PacketID, r.QoS)
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
