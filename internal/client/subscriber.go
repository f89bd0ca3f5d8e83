package client

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// window is a Subscriber's Receive Maximum. Also, a message at QoS 0 pauses reading while this
	// many messages are queued.
	window = 1024
	// maxWaiting is the default of Feed.ReadAhead.
	maxWaiting = 16 << 20
)

// Feed describes the filters and options of a Subscriber's subscription.
type Feed struct {
	Filters []mqtt.Subscription
	// ID is the subscription identifier; 0 means none. In a persistent session, a message without
	// this identifier matched a filter that the session had earlier, and is dropped.
	ID uint32
	// Positions asks for each message's stream position, in the user properties foxmq-index and
	// foxmq-time. If the server does not support that, messages come without these properties.
	Positions bool
	// Senders asks for Received.Sender.
	Senders bool
	// ReadAhead is how many bytes may be queued before reading pauses; 0 means 16 MiB.
	ReadAhead int
	// NeededPayload, if not 0, is how many bytes of each payload are needed. The rest may be left out.
	NeededPayload int
	// From is where in the history to begin, as a value of the user property foxmq-from. It implies
	// Positions. If it is empty, only new messages are received.
	From string
	// Properties are further user properties of the SUBSCRIBE.
	Properties mqtt.UserProperties
	// Unsubscribe lists filters to remove from the session.
	Unsubscribe []string
	// Fresh starts a persistent session anew, instead of resuming the one that the server has.
	Fresh bool
	// Transient says that a persistent session only bridges reconnects. Messages at QoS 0 do not
	// wait in it, so each reconnect still sets Received.Gap and brings the retained messages again.
	Transient bool
	// Direct, on a Publisher's connection, selects the direct messages ($to/<client id>) that match the
	// filter. They need no SUBSCRIBE.
	Direct bool
	// GapNotices reports a gap without waiting for the next message; see Received.OnlyGap.
	GapNotices bool
	// KeepJobs asks that jobs wait for the Subscriber if its server fails.
	KeepJobs bool
	// Window limits the unacknowledged messages; 0 means 1,024.
	Window uint16
	// Election, if not nil, elects one of several Subscribers to use the session; the others wait
	// until its connection ends.
	Election *Election
}

// Subscriber receives messages and reconnects as needed. With a persistent session it misses no
// message. With a session that ends with its connection, it sets Received.Gap where messages may
// be missing.
type Subscriber struct {
	config     DialConfig
	feed       Feed
	persistent bool
	cancel     context.CancelFunc
	ready      chan struct{} // closed when the first SUBSCRIBE has been granted, or another client has the session
	once       sync.Once     // closes ready
	over       chan struct{} // closed when the Subscriber has ended
	arrived    pace.Signal   // raised when a message was queued
	room       pace.Signal   // raised when a message was taken from the queue

	subscribing sync.Mutex             // held during a SUBSCRIBE
	joined      atomic.Pointer[Client] // the latest connection whose SUBSCRIBE has been granted
	failures    atomic.Int64           // with Feed.KeepJobs: how many connections and attempts have ended since
	attempted   pace.Signal            // raised when joined or failures changes
	stopping    atomic.Bool            // see StopTakingJobs
	wasOnline   atomic.Bool            // it has had a connection since stopping was set

	created bool // a connection has found no session; owned by the goroutine that reconnects

	mu      sync.Mutex
	queue   []*Received // guarded by mu
	bytes   int         // size of the messages in queue; guarded by mu
	gap     bool        // messages may be missing before the next one; guarded by mu
	granted bool        // a SUBSCRIBE has been granted; guarded by mu
	err     error       // why the Subscriber has ended; guarded by mu
	next    bookmark    // with Feed.From: the position after the queued messages; guarded by mu
	current *Client     // the latest connection; guarded by mu
	started int         // how many messages have Received.started; guarded by mu

	// For a persistent session: messages that have arrived, but that the server may resend after a
	// reconnect. Guarded by mu.
	open map[uint16]*Received // not acknowledged yet, by packet id

	// Ring buffer of the fingerprints of the latest acknowledged messages; 0 marks an
	// unused element.
	acked [2 * window]uint64

	acks int // the number of acknowledgements so far
}

// Received is a message that a Subscriber has received. The caller of Next owns it.
type Received struct {
	mqtt.Publish
	Sender  *Sender // nil if it is unknown or was not asked for
	Gap     bool    // messages before it may be missing
	OnlyGap bool    // this is no message, but a notice that has Gap set
	Omitted int     // bytes left out at the end of the payload; see Feed.NeededPayload

	subscriber  *Subscriber
	fingerprint uint64  // set if it was put in subscriber.open
	conn        *Client // the connection to acknowledge it on, or nil; guarded by subscriber.mu
	taken       bool    // Next has returned it; guarded by subscriber.mu
	started     bool    // it is taken, and neither acknowledged nor skipped; guarded by subscriber.mu
	acked       bool    // guarded by subscriber.mu
}

func (r *Received) size() int { return len(r.Topic) + len(r.Forward) + len(r.Payload) }

// NewSubscriber starts to connect. The caller must close the Subscriber.
func NewSubscriber(config DialConfig, feed Feed) *Subscriber {
	ctx, cancel := context.WithCancel(context.Background())
	s := &Subscriber{
		config: config, feed: feed, persistent: config.Options.SessionExpiry > 0, cancel: cancel,
		ready: make(chan struct{}), over: make(chan struct{}), arrived: pace.NewSignal(), room: pace.NewSignal(),
		open: map[uint16]*Received{}, next: bookmark{from: feed.From}, attempted: pace.NewSignal(),
	}
	if feed.KeepJobs {
		s.config.Retry = func(err error, reached bool) bool {
			s.noteFailure()
			return config.retries(err, reached)
		}
	}

	o := config.Options
	o.Ping = true
	o.ManualAck = true
	o.ReceiveMaximum = cmp.Or(feed.Window, window)
	o.Resume = s.persistent && !feed.Fresh
	o.awaitsConnack = feed.Transient || feed.Election != nil
	o.senders = feed.Senders
	o.keepsJobs = feed.KeepJobs
	o.neededPayload = feed.NeededPayload
	o.beforeDisconnect = s.leaveQueues
	o.onMessage = func(c *Client, p *mqtt.Publish) { s.enqueue(ctx, c, p) }
	go func() { s.end(s.run(ctx, &o)) }()
	return s
}

// run keeps the Subscriber connected. With an Election, it connects only after winning
// the election.
func (s *Subscriber) run(ctx context.Context, o *Options) error {
	election := s.feed.Election
	if election == nil {
		return s.config.run(ctx, o, func(ctx context.Context, c *Client) error {
			o.Resume = s.persistent
			return s.begin(ctx, c)
		})
	}
	o.beforeDisconnect = func(c *Client) {
		election.release(c)
		s.leaveQueues(c)
	}
	election.onStandby = s.standBy
	for {
		if err := election.await(ctx, &s.config, s.ready); err != nil {
			return err
		}
		o.Will = election.will()
		start := time.Now()
		err := election.blameWill(s.config.runOnce(ctx, o, s.begin))
		refused, ok := errors.AsType[*RefusedError](err)
		lost := ok && refused.Packet == mqtt.TypeDisconnect && refused.Code == mqtt.SessionTakenOver
		if ctx.Err() != nil || s.config.isPermanent(err, s.wasGranted()) && !lost {
			return err
		}
		if lost {
			s.reset()
		} else if !s.config.retries(err, pace.Closed(s.ready)) {
			return err
		}
		if !election.backOff(ctx, lost, time.Since(start)) {
			return ctx.Err()
		}
	}
}

// begin subscribes on a new connection.
func (s *Subscriber) begin(ctx context.Context, c *Client) error {
	present := c.Connack().SessionPresent
	s.created = s.created || !present

	s.mu.Lock()
	s.adopt(c)
	if !present {
		s.gap = s.gap || s.granted && s.feed.From == "" || s.feed.Election != nil && s.feed.Election.known
		clear(s.open)
		clear(s.acked[:]) // a new session uses the same packet ids again
	}
	s.mu.Unlock()
	if len(s.feed.Filters) > 0 {
		if err := s.subscribe(ctx, c); err != nil {
			s.endUnusedSession(ctx, c, err)
			return err
		}
	}
	for _, filter := range s.feed.Unsubscribe {
		if err := c.Unsubscribe(ctx, filter); err != nil {
			return err
		}
	}
	if s.feed.Election != nil {
		if err := s.feed.Election.hold(c); err != nil {
			return err
		}
	}
	s.markReady()
	return nil
}

// endUnusedSession ends the session after a failed SUBSCRIBE, unless somebody may resume it.
func (s *Subscriber) endUnusedSession(ctx context.Context, c *Client, cause error) {
	granted := s.wasGranted()
	final := ctx.Err() != nil || s.config.isPermanent(cause, granted)

	switch {
	case c.options.endsSession() && (final || !granted):
		c.leave()
	case s.feed.Election != nil && final && s.created && !pace.Closed(s.ready):
		// Announce no release, or the next client would take the session for one that was lost.
		c.options.beforeDisconnect = s.leaveQueues
		c.options.Goodbye.HasSessionExpiry = true
		c.leave()
	}
}

func (s *Subscriber) markReady() { s.once.Do(func() { close(s.ready) }) }

func (s *Subscriber) wasGranted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.granted
}

// Ready returns a channel that is closed when the first SUBSCRIBE has been granted, or when another
// client has won Feed.Election.
func (s *Subscriber) Ready() <-chan struct{} { return s.ready }

// Done returns a channel that is closed when the Subscriber has ended: by Close, or for a reason
// that Err returns.
func (s *Subscriber) Done() <-chan struct{} { return s.over }

// Err returns why the Subscriber has ended, nil if it has not.
func (s *Subscriber) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// end records why the Subscriber has ended, and wakes those who wait for it. Call it only once.
func (s *Subscriber) end(reason error) {
	if errors.Is(reason, context.Canceled) {
		reason = ErrClosed
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = reason
	close(s.over)
}

// Close ends the Subscriber. The server keeps a persistent session.
func (s *Subscriber) Close() {
	s.cancel()
	<-s.over
}

// TryNext returns the next message, or nil if none is queued.
func (s *Subscriber) TryNext() *Received {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == 0 {
		return nil
	}
	r := s.queue[0]
	s.queue[0] = nil
	s.queue = s.queue[1:]
	s.bytes -= r.size()
	r.taken = true
	r.setStarted(r.QoS > 0)
	s.room.Raise()
	return r
}

// Next waits for the next message. When the Subscriber has ended and its queue is empty, Next
// returns the error that ended it.
func (s *Subscriber) Next(ctx context.Context) (*Received, error) {
	for {
		if r := s.TryNext(); r != nil {
			return r, nil
		}
		select {
		case <-s.arrived:
		case <-s.over:
			if r := s.TryNext(); r != nil {
				return r, nil
			}
			return nil, s.Err()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// enqueue queues a message. It blocks the reading goroutine while the queue is full. Messages at
// QoS 1 and 2 block only on the byte limit: the Receive Maximum limits their number, and blocking
// would delay any answer that the server sent after them.
func (s *Subscriber) enqueue(ctx context.Context, c *Client, p *mqtt.Publish) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if (s.current != c || s.feed.From != "") && c.Err() != nil {
		return // c has ended: either a newer connection has begun, or the next one will receive the message again
	}
	s.adopt(c)
	if s.feed.From != "" && p.Topic == progressTopic {
		s.next.setProgress(p)
		return
	}
	if s.persistent && s.skipsKnown(c, p) {
		return
	}
	for s.bytes > cmp.Or(s.feed.ReadAhead, maxWaiting) || p.QoS == 0 && len(s.queue) >= window {
		s.mu.Unlock()
		select {
		case <-s.room:
		case <-c.done:
		case <-ctx.Done():
		}
		s.mu.Lock()
		if c.Err() != nil || ctx.Err() != nil {
			return // without a persistent session, the next message will report a gap
		}
	}
	r := &Received{Publish: *p, Omitted: c.omitted, subscriber: s, conn: c}
	if s.persistent && p.QoS > 0 {
		s.open[p.PacketID], r.fingerprint = r, fingerprint(p)
	}
	if s.feed.From != "" {
		s.next.setAfter(p)
	}
	s.push(r)
}

// push queues a message. The caller holds mu.
func (s *Subscriber) push(r *Received) {
	if s.feed.Senders {
		r.takeSender()
	}
	r.Gap, s.gap = s.gap, false
	s.queue = append(s.queue, r)
	s.bytes += r.size()
	s.arrived.Raise()
}

// announceGap queues a notice if the feed wants one, and no message has reported the gap yet. The
// caller holds mu.
func (s *Subscriber) announceGap() {
	switch {
	case !s.gap || !s.feed.GapNotices:
	case len(s.queue) > 0 && s.queue[len(s.queue)-1].OnlyGap:
		s.gap = false
	default:
		s.push(&Received{OnlyGap: true, subscriber: s})
	}
}

// Deletion returns the empty message on a topic that the server would have sent during a gap.
func (s *Subscriber) Deletion(name string) *Received {
	return &Received{Publish: mqtt.Publish{Topic: name, Retain: s.feed.Filters[0].RetainAsPublished}, subscriber: s}
}

// adopt makes c the current connection. It is called, with mu held, before any packet from c is
// handled. In a persistent session it drops the queued messages, since the server resends all
// unacknowledged messages on the new connection.
func (s *Subscriber) adopt(c *Client) {
	if s.current == c {
		return
	}
	s.current = c
	if !s.persistent {
		return
	}
	s.gap = s.gap || s.feed.Transient && s.granted
	s.dropQueue()
	maps.DeleteFunc(s.open, func(_ uint16, r *Received) bool { return !r.taken })
}

// skipsKnown reports whether a message in a persistent session must not be queued: it comes from a
// filter that the session had earlier, or it was already delivered on an earlier connection. It
// acknowledges the message if necessary. The caller holds mu.
func (s *Subscriber) skipsKnown(c *Client, p *mqtt.Publish) bool {
	if s.feed.ID != 0 && !slices.Contains(p.SubscriptionIDs, s.feed.ID) {
		c.Ack(p.PacketID, p.QoS)
		return true
	}
	if r := s.open[p.PacketID]; p.Dup && r != nil && r.fingerprint == fingerprint(p) {
		r.conn = c
		return true
	}
	if p.Dup && slices.Contains(s.acked[:], fingerprint(p)) {
		c.Ack(p.PacketID, p.QoS)
		return true
	}
	return false
}

// fingerprint identifies a message that is resent. Its packet id alone does not: another client may
// have used the session unnoticed. Nor does its index, which a restored cluster uses again.
func fingerprint(p *mqtt.Publish) uint64 {
	f, _ := mqtt.ParseForward(p.Forward)
	at := TakePosition(&f)
	sum := crc32.ChecksumIEEE([]byte(at.String()+" "+p.Topic)) ^ uint32(at.Time.UnixNano())
	return uint64(p.PacketID)<<32 | uint64(crc32.Update(sum, crc32.IEEETable, p.Payload))
}

// standBy is called when another client gets the session. That one uses up packet ids, so old ones
// may come back with other messages.
func (s *Subscriber) standBy() {
	s.reset()
	s.markReady()
}

// reset forgets all messages after another client has used the session, since it is unknown which
// of them that client has processed.
func (s *Subscriber) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.open)
	clear(s.acked[:])
	s.dropQueue()
}

// dropQueue drops the messages that Next has not returned yet. The caller holds mu.
func (s *Subscriber) dropQueue() {
	s.gap = s.gap || slices.ContainsFunc(s.queue, func(r *Received) bool { return r.Gap })
	s.next.setBefore(s.queue)
	s.queue, s.bytes = nil, 0
}

// StillOwned reports whether this client should still process the message. It is false once another
// client has taken the session.
func (r *Received) StillOwned() bool {
	s := r.subscriber
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.persistent || r.QoS == 0 || s.open[r.PacketID] == r
}

// ConnectionEnded reports whether the connection on which the message came has ended.
func (r *Received) ConnectionEnded() bool {
	r.subscriber.mu.Lock()
	defer r.subscriber.mu.Unlock()
	return r.conn != nil && r.conn.Err() != nil
}

// Ack acknowledges the message. Until Ack is called, the server resends the message on each new
// connection of a persistent session.
func (r *Received) Ack() { r.answer(mqtt.Success) }

// Refuse acknowledges a message at QoS 1 with a failure code. A message from a work queue
// ($queue/...) then returns to that queue.
func (r *Received) Refuse() { r.answer(mqtt.UnspecifiedError) }

func (r *Received) answer(code mqtt.ReasonCode) {
	s := r.subscriber
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.acked {
		return
	}
	r.acked = true
	r.setStarted(false)
	if s.open[r.PacketID] == r {
		delete(s.open, r.PacketID)
		s.noteAcked(r.fingerprint)
	}
	if r.conn != nil && code.Failed() {
		r.conn.answer(&mqtt.Puback{PacketID: r.PacketID, Code: code})
	} else if r.conn != nil {
		r.conn.Ack(r.PacketID, r.QoS)
	}
}

// noteAcked remembers the fingerprint of an acknowledged message. The caller holds mu.
func (s *Subscriber) noteAcked(fingerprint uint64) {
	s.acked[s.acks%len(s.acked)] = fingerprint
	s.acks++
}

func (s *Subscriber) subscribe(ctx context.Context, c *Client) error {
	s.subscribing.Lock()
	defer s.subscribing.Unlock()
	if err := s.sendSubscribe(ctx, c); err != nil {
		return err
	}
	s.noteJoined(c)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.granted = true
	s.announceGap()
	return nil
}

// sendSubscribe sends the feed's SUBSCRIBE, and waits for the answer. The caller holds subscribing.
func (s *Subscriber) sendSubscribe(ctx context.Context, c *Client) error {
	p := &mqtt.Subscribe{
		SubscriptionID: s.feed.ID,
		Subscriptions:  slices.Clone(s.feed.Filters),
		UserProperties: slices.Clip(s.feed.Properties),
	}
	if s.feed.Senders {
		p.UserProperties = p.UserProperties.Add(senderProperty, "1")
	}
	if s.feed.KeepJobs {
		s.askToKeepJobs(c, p)
	}

	properties := p.UserProperties
	if s.feed.From != "" {
		p.UserProperties = s.addStart(slices.Clip(p.UserProperties))
	}
	if s.feed.Positions || s.feed.From != "" {
		p.UserProperties = slices.Clip(p.UserProperties).Add("foxmq-order", "1")
	}
	resumed := c.Connack().SessionPresent && !s.feed.Transient
	for i := range p.Subscriptions {
		if f := &p.Subscriptions[i]; resumed && f.RetainHandling == 0 {
			f.RetainHandling = 1 // the retained messages were sent when the session began
		}
	}

	var err error
	if !s.feed.Direct {
		err = c.SubscribeTo(ctx, p)
	}
	var refused *RefusedError
	if s.feed.Positions && s.feed.From == "" && errors.As(err, &refused) &&
		refused.Code == mqtt.ImplementationSpecificError {
		p.UserProperties = properties // retry without positions: an older cluster refuses them for persistent sessions
		err = c.SubscribeTo(ctx, p)
	}
	return err
}
