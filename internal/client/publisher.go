package client

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// ErrUncertain is the end of a publish that was sent, and that may or may not have been ordered.
var ErrUncertain = errors.New("the connection ended before the message was acknowledged")

// maxTries is how often a message is sent. One that so many connections ended with may be the cause of it.
const maxTries = 10

// Publisher publishes, over as many connections as it takes. What a lost connection leaves open is sent again at QoS 1, at
// QoS 2 in a session that lasts, and at any QoS if the server says that it did not take the message; everything else ends with
// ErrUncertain.
type Publisher struct {
	link    Link
	lasting bool
	cancel  context.CancelFunc
	over    chan struct{} // closed when it has ended
	turn    chan struct{} // capacity 1: taken by who sends, so that messages go in the order of the calls

	mu      sync.Mutex
	current *Client       // nil: not connected; guarded by mu
	changed chan struct{} // closed when current or err changes; guarded by mu
	err     error         // why it has ended; guarded by mu
	lost    []*Sent       // to be sent again; guarded by mu

	locals locals // subscriptions on the publisher's own connection

	count uint64  // of messages; who has the turn
	last  *Client // the latest connection; the goroutine that keeps it
}

// Sent is a message that a Publisher has taken.
type Sent struct {
	publisher *Publisher
	packet    mqtt.Publish
	number    uint64
	tries     int
	open      bool          // the session has its packet id, as the last connection has left it
	held      bool          // the server has received it at QoS 2
	done      chan struct{} // closed when it has come to its end, as place and err say
	absent    bool          // see NoRecipient
	place     Place
	err       error
}

// NewPublisher begins to connect. Whoever made it closes it.
func NewPublisher(link Link) *Publisher {
	ctx, cancel := context.WithCancel(context.Background())
	p := &Publisher{
		link: link, lasting: link.Options.SessionExpiry > 0, cancel: cancel, over: make(chan struct{}), turn: make(chan struct{}, 1), changed: make(chan struct{}),
	}
	o := link.Options
	o.Ping = true
	o.onMessage = func(_ *Client, m *mqtt.Publish) { p.locals.take(m) }
	p.locals.lock = make(chan struct{}, 1)
	go func() {
		defer close(p.over)
		p.end(p.link.keep(ctx, &o, func(ctx context.Context, c *Client) error {
			o.Resume = p.lasting
			return p.begin(ctx, c)
		}))
	}()
	return p
}

// Send returns when the message is on its way, for which it waits until there is a connection and room. Messages go in the order
// of the calls. The payload is copied; what else the packet refers to must not change.
func (p *Publisher) Send(ctx context.Context, packet mqtt.Publish) (*Sent, error) {
	select {
	case p.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { <-p.turn }()
	p.count++
	s := &Sent{publisher: p, packet: packet, number: p.count, done: make(chan struct{})}
	s.packet.Payload = slices.Clone(packet.Payload)
	for {
		c, err := p.connection(ctx)
		if err != nil {
			return nil, err
		}
		switch err := s.submit(ctx, c); {
		case err == nil:
			return s, nil
		case !errors.Is(err, ErrClosed):
			return nil, err
		}
	}
}

// Flush waits until what was sent has come to its end, and until the server has read it at QoS 0, over as many connections as it
// takes.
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

// Close waits for a moment until what was sent has come to its end, and says good-bye.
func (p *Publisher) Close() {
	p.mu.Lock()
	c := p.current
	p.mu.Unlock()
	if c != nil {
		ctx, cancel := context.WithTimeout(context.Background(), goodbyeTimeout)
		defer cancel()
		_ = c.Flush(ctx) // what is left ends with ErrUncertain
	}
	p.cancel()
	<-p.over
}

// Done is closed when the message has come to its end.
func (s *Sent) Done() <-chan struct{} { return s.done }

// Result returns the end of a message that is done: its place, a *RefusedError or ErrUncertain.
func (s *Sent) Result() (Place, error) { return s.place, s.err }

// NoRecipient reports whether the message is done, and went to a client that does not exist. Only a connection within the process
// tells that.
func (s *Sent) NoRecipient() bool {
	select {
	case <-s.done:
		return s.absent
	default:
		return false
	}
}

// Wait waits for Result. If ctx ends before, the error is that of ctx.
func (s *Sent) Wait(ctx context.Context) (Place, error) {
	select {
	case <-s.done:
	case <-ctx.Done():
		select {
		case <-s.done:
		default:
			return Place{}, ctx.Err()
		}
	}
	return s.Result()
}

// connection waits for one.
func (p *Publisher) connection(ctx context.Context) (*Client, error) {
	for {
		p.mu.Lock()
		c, changed, err := p.current, p.changed, p.err
		p.mu.Unlock()
		if err != nil {
			return nil, err
		}
		if c != nil && c.Err() == nil {
			return c, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// begin sends again what the last connection has left, before anything new. It is called with each new connection, in which the server
// has seen the end of all others under this client id: what it has not ordered by now never will be.
func (p *Publisher) begin(ctx context.Context, c *Client) error {
	if p.last != nil {
		p.last.Abandon()
	}
	p.last = c
	if err := p.locals.renew(ctx, c); err != nil {
		return err
	}
	p.mu.Lock()
	lost := p.lost
	p.lost = nil
	p.mu.Unlock()
	slices.SortFunc(lost, func(a, b *Sent) int { return int(a.number) - int(b.number) })
	c.reserve(lost)
	for i, s := range lost {
		err := s.submit(ctx, c)
		var refused *RefusedError
		switch {
		case errors.As(err, &refused), errors.Is(err, ErrUncertain):
			s.finish(Place{}, err)
		case err != nil:
			p.mu.Lock()
			p.lost = append(p.lost, lost[i:]...)
			p.mu.Unlock()
			return err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.current = c
	p.announce()
	return nil
}

// announce tells who waits for a change; mu is held.
func (p *Publisher) announce() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// end is the last thing that happens to a Publisher.
func (p *Publisher) end(reason error) {
	if errors.Is(reason, context.Canceled) {
		reason = ErrClosed
	}
	p.mu.Lock()
	p.err, p.current = reason, nil
	p.announce()
	lost := p.lost
	p.lost = nil
	p.mu.Unlock()
	if p.last != nil {
		p.last.Abandon()
	}
	for _, s := range lost {
		s.finish(Place{}, ErrUncertain)
	}
	p.locals.end(reason)
}

func (s *Sent) submit(ctx context.Context, c *Client) (err error) {
	s.tries++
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

// ended is told what became of the message on one connection.
func (s *Sent) ended(place Place, err error) {
	var refused *RefusedError
	untaken := errors.As(err, &refused) && (refused.Code == mqtt.SessionTakenOver || refused.Code == mqtt.ServerUnavailable)
	lost := errors.Is(err, ErrClosed)
	s.open, s.held = lost && s.packet.QoS == 2 && s.publisher.lasting, errors.Is(err, errHeld)
	switch {
	case (untaken || lost && s.packet.QoS == 1 || s.open) && s.tries < maxTries && s.publisher.keeps(s):
	case untaken || lost:
		s.finish(Place{}, ErrUncertain)
	case errors.Is(err, errNoRecipient):
		s.absent = true
		s.finish(place, nil)
	default:
		s.finish(place, err)
	}
}

// keeps takes a message that is to be sent again, unless that will not happen.
func (p *Publisher) keeps(s *Sent) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return false
	}
	p.lost = append(p.lost, s)
	return true
}

func (s *Sent) finish(place Place, err error) {
	s.place, s.err = place, err
	s.packet = mqtt.Publish{}
	close(s.done)
}
