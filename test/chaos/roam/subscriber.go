package roam

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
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
		roamer: newRoamer(cfg), qos: qos, filter: cfg.Load.Filter(), held: map[uint16]bool{}, ready: make(chan struct{}),
		seen: map[verdict.Message]bool{},
	}
}

// NewMember returns a member of a group, such as "$share/a" or "$queue/b", that shares all messages at QoS 1.
func NewMember(cfg Config, group string) *Subscriber {
	s := NewSubscriber(cfg, 1)
	s.filter = group + "/" + cfg.Load.Filter()
	return s
}

// Subscribed is closed once the subscription is granted. Messages published from then on must reach the subscriber.
func (s *Subscriber) Subscribed() <-chan struct{} { return s.ready }

// Run receives until ctx ends.
func (s *Subscriber) Run(ctx context.Context) { s.run(ctx, s.serve) }

func (s *Subscriber) serve(ctx context.Context, l *link) (done bool) {
	if !pace.Closed(s.ready) {
		wish := &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: s.filter, QoS: s.qos}}}
		if l.send(wish) != nil {
			return false
		}
	}
	look := time.NewTicker(200 * time.Millisecond)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return true
		case <-look.C:
			if s.leaves(l) {
				return false
			}
		case packet, ok := <-l.in:
			if !ok || !s.handle(l, packet) {
				return false
			}
		}
	}
}

// handle handles a packet, and reports whether the connection stays open.
func (s *Subscriber) handle(l *link, packet mqtt.Packet) bool {
	l.markReceived()
	switch p := packet.(type) {
	case *mqtt.Publish:
		return s.receive(l, p)
	case *mqtt.Pubrel:
		delete(s.held, p.PacketID)
		return l.send(&mqtt.Pubcomp{PacketID: p.PacketID}) == nil
	case *mqtt.Suback:
		s.accepted(p)
	case *mqtt.Disconnect:
		s.handleDisconnect(p)
		return false
	case *mqtt.Pingresp:
	default:
		s.complainNow("a subscriber received an unexpected %s", packet.Type())
	}
	return true
}

func (s *Subscriber) accepted(p *mqtt.Suback) {
	if pace.Closed(s.ready) || len(p.Codes) != 1 || byte(p.Codes[0]) != s.qos {
		s.complainNow("SUBSCRIBE is answered by %v", p.Codes)
		return
	}
	close(s.ready)
}

// receive records and acknowledges a message. At QoS 2, a message whose packet identifier still awaits its PUBREL is a duplicate.
func (s *Subscriber) receive(l *link, p *mqtt.Publish) bool {
	if p.QoS < 2 || !s.held[p.PacketID] {
		s.note(p)
	}
	switch p.QoS {
	case 0:
		return true
	case 1:
		return l.send(&mqtt.Puback{PacketID: p.PacketID}) == nil
	default:
		s.held[p.PacketID] = true
		return l.send(&mqtt.Pubrec{PacketID: p.PacketID}) == nil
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

// retained returns the retained messages of a node by topic. It waits for as many messages as are expected, or until ctx ends.
func (w *World) retained(ctx context.Context, node int, load Load, expected int) (map[string]verdict.Message, error) {
	var mu sync.Mutex
	kept := map[string]verdict.Message{}
	var broken error
	conn, err := w.Dial(ctx, "tcp", w.addrs[node])
	if err != nil {
		return nil, err
	}
	c, err := client.Connect(ctx, conn, client.Options{OnMessage: func(p *mqtt.Publish) {
		m, err := load.Parse(p.Payload)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			broken = fmt.Errorf("retained on %s: %w", p.Topic, err)
		}
		kept[p.Topic] = m
	}})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if err := c.Subscribe(ctx, load.Filter(), 1); err != nil {
		return nil, err
	}
	for count := -1; ; {
		mu.Lock()
		last := count
		count = len(kept)
		done := count >= expected && count == last || ctx.Err() != nil
		result, err := maps.Clone(kept), broken
		mu.Unlock()
		if done {
			return result, err
		}
		time.Sleep(quietPeriod)
	}
}
