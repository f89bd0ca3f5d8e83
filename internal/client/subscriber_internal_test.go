package client

import (
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// TestPacketsOfAnEndedConnectionChangeNothing: its goroutine may still deliver when the next
// connection does so, too.
func TestPacketsOfAnEndedConnectionChangeNothing(t *testing.T) {
	s := &Subscriber{
		persistent: true,
		arrived:    make(chan struct{}, 1),
		room:       make(chan struct{}, 1),
		open:       map[uint16]*Received{},
	}
	first, second := &Client{}, &Client{}
	message := func(id uint16) *mqtt.Publish { return &mqtt.Publish{PacketID: id, QoS: 1} }
	s.enqueue(t.Context(), first, message(1))
	first.err = ErrClosed
	s.enqueue(t.Context(), second, message(1))
	s.enqueue(t.Context(), first, message(2))
	s.enqueue(t.Context(), second, message(2))
	for want := range uint16(2) {
		if r := s.TryNext(); r == nil || r.PacketID != want+1 || r.conn != second {
			t.Fatalf("got %+v, want message %d on the second connection", r, want+1)
		}
	}
	if r := s.TryNext(); r != nil {
		t.Errorf("message %d comes again", r.PacketID)
	}
}

func TestAnOldPacketIDHidesNoNewMessage(t *testing.T) {
	for name, lose := range map[string]func(*Subscriber, *Client){
		"another holder": func(s *Subscriber, _ *Client) { s.standBy() },
		"a new session":  func(s *Subscriber, c *Client) { _ = s.begin(t.Context(), c) },
	} {
		s := &Subscriber{
			persistent: true,
			arrived:    make(chan struct{}, 1),
			room:       make(chan struct{}, 1),
			ready:      make(chan struct{}),
			open:       map[uint16]*Received{},
		}
		c := &Client{connack: &mqtt.Connack{}}
		handle(t, s, &mqtt.Publish{PacketID: 1, QoS: 1}).Ack()
		lose(s, c)
		if s.enqueue(t.Context(), c, &mqtt.Publish{PacketID: 1, QoS: 1, Dup: true}); s.TryNext() == nil {
			t.Errorf("after %s, a message is taken for one that was acknowledged", name)
		}
	}
}

// handle passes a message through the Subscriber on a new connection that sends nothing. It returns
// nil if the message is skipped.
func handle(t *testing.T, s *Subscriber, p *mqtt.Publish) *Received {
	c := &Client{err: ErrClosed}
	s.adopt(c)
	s.enqueue(t.Context(), c, p)
	return s.TryNext()
}

func TestOnlyTheSameMessageIsSkippedWhenAPacketIDComesAgain(t *testing.T) {
	message := func(m [4]string) *mqtt.Publish {
		return &mqtt.Publish{
			PacketID: 1,
			QoS:      1,
			Dup:      true,
			Topic:    m[0],
			Payload:  []byte(m[1]),
			Forward:  mqtt.UserProperties{}.Add("foxmq-index", m[2]).Add("foxmq-time", m[3]),
		}
	}
	first := [4]string{"a", "x", "1"}
	restored := [4]string{"a", "x", "1", "2026-01-02T03:04:05Z"}
	for _, second := range [][4]string{first, restored, {"b", "x", "1"}, {"a", "y", "1"}, {"a", "x", "65536"}} {
		for _, acked := range []bool{false, true} {
			s := &Subscriber{
				persistent: true,
				arrived:    make(chan struct{}, 1),
				room:       make(chan struct{}, 1),
				open:       map[uint16]*Received{},
			}
			if r := handle(t, s, message(first)); acked {
				r.Ack()
			}
			if skipped := handle(t, s, message(second)) == nil; skipped != (second == first) {
				t.Errorf("%q after %q (acknowledged: %t): skipped is %t", second, first, acked, skipped)
			}
		}
	}
}
