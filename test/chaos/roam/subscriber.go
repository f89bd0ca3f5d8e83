package roam

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/chaos/verdict"
)

// Subscriber subscribes to all messages of the test and records each one that it receives.
type Subscriber struct {
	roamer
	qos    byte
	filter string
	held   map[uint16]bool // packet identifiers of received QoS 2 messages that still await their PUBREL
	ready  chan struct{}   // closed once it has subscribed

	got  []verdict.Delivery       // guarded by mu
	seen map[verdict.Message]bool // the messages that have arrived; guarded by mu
}

// NewSubscriber returns a subscriber at a QoS of 1 or 2.
func NewSubscriber(cfg Config, qos byte) *Subscriber {
	return &Subscriber{
		roamer: newRoamer(cfg),
		qos:    qos,
		filter: cfg.Load.Filter(),
		held:   map[uint16]bool{},
		ready:  make(chan struct{}),
		seen:   map[verdict.Message]bool{},
	}
}

// NewMember returns a member of a group, such as "$share/a" or "$queue/b", that shares all messages
// at QoS 1.
func NewMember(cfg Config, group string) *Subscriber {
	s := NewSubscriber(cfg, 1)
	s.filter = group + "/" + cfg.Load.Filter()
	return s
}

// Subscribed is closed once the subscription is granted. Messages published from then on must reach
// the subscriber.
func (s *Subscriber) Subscribed() <-chan struct{} { return s.ready }

// Run receives until ctx ends.
func (s *Subscriber) Run(ctx context.Context) { s.run(ctx, s.serve) }

func (s *Subscriber) serve(ctx context.Context, l *link) (done bool) {
	if !pace.Closed(s.ready) {
		l.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: s.filter, QoS: s.qos}}})
	}
	for look := time.Tick(200 * time.Millisecond); l.err == nil; {
		select {
		case <-ctx.Done():
			return true
		case <-look:
			if s.leaves(l) {
				return false
			}
		case packet := <-l.in:
			s.dispatch(l, packet, s.handle)
		}
	}
	return false
}

func (s *Subscriber) handle(l *link, packet mqtt.Packet) {
	switch p := packet.(type) {
	case *mqtt.Publish:
		s.receive(l, p)
	case *mqtt.Pubrel:
		delete(s.held, p.PacketID)
		l.send(&mqtt.Pubcomp{PacketID: p.PacketID})
	case *mqtt.Suback:
		s.accepted(p)
	default:
		s.complainNow("a subscriber received an unexpected %s", packet.Type())
	}
}

func (s *Subscriber) accepted(p *mqtt.Suback) {
	if pace.Closed(s.ready) || len(p.Codes) != 1 || byte(p.Codes[0]) != s.qos {
		s.complainNow("SUBSCRIBE is answered by %v", p.Codes)
		return
	}
	close(s.ready)
}

// receive records and acknowledges a message. At QoS 2, a message whose packet identifier still
// awaits its PUBREL is a duplicate.
func (s *Subscriber) receive(l *link, p *mqtt.Publish) {
	if p.QoS < 2 || !s.held[p.PacketID] {
		s.note(p)
	}
	switch p.QoS {
	case 1:
		l.send(&mqtt.Puback{PacketID: p.PacketID})
	case 2:
		s.held[p.PacketID] = true
		l.send(&mqtt.Pubrec{PacketID: p.PacketID})
	}
}

func (s *Subscriber) note(p *mqtt.Publish) {
	m, err := s.cfg.Load.Parse(p.Payload)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.complain("%v", err)
		return
	}
	if p.Retain {
		s.complain("%s comes as a retained message", m)
	}
	s.got = append(s.got, verdict.Delivery{Message: m, QoS: p.QoS, Dup: p.Dup, Conn: int32(len(s.conns) - 1)})
	s.seen[m] = true
}

// Count returns how many messages have arrived, with and without duplicates.
func (s *Subscriber) Count() (all, distinct int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.got), len(s.seen)
}

// Has reports whether the subscriber has received m.
func (s *Subscriber) Has(m verdict.Message) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seen[m]
}

// History returns what the subscriber has received.
func (s *Subscriber) History() verdict.Subscriber {
	s.mu.Lock()
	defer s.mu.Unlock()
	return verdict.Subscriber{
		Name: s.cfg.Name, QoS: s.qos, Conns: slices.Clone(s.conns), Got: slices.Clone(s.got),
		Complaints: slices.Clone(s.complaints),
	}
}

// quietPeriod is how long a node must be silent before its retained messages count as complete.
const quietPeriod = 500 * time.Millisecond

// retained returns the retained messages of a node by topic. It waits for as many messages as are
// expected, or until ctx ends.
func (w *World) retained(ctx context.Context, node int, load Load, expected int) (map[string]verdict.Message, error) {
	var count atomic.Int64
	kept := map[string]verdict.Message{} // like broken, it belongs to the client until that is closed
	var broken error
	conn, err := w.Dial(ctx, "tcp", w.addrs[node])
	if err != nil {
		return nil, err
	}
	c, err := client.Connect(ctx, conn, client.Options{OnMessage: func(p *mqtt.Publish) {
		m, err := load.Parse(p.Payload)
		if err != nil {
			broken = fmt.Errorf("retained on %s: %w", p.Topic, err)
		}
		kept[p.Topic] = m
		count.Store(int64(len(kept)))
	}})
	if err != nil {
		return nil, err
	}
	err = c.Subscribe(ctx, load.Filter(), 1)
	for last := int64(-1); err == nil && ctx.Err() == nil; time.Sleep(quietPeriod) {
		if last >= int64(expected) && last == count.Load() {
			break
		}
		last = count.Load()
	}
	c.Close()
	return kept, cmp.Or(err, broken)
}
