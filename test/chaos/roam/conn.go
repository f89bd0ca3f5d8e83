package roam

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// The timeouts of a client.
const (
	dialWithin    = time.Second
	connackWithin = 5 * time.Second
	writeWithin   = 3 * time.Second
	pongWithin    = 4 * time.Second
	pingAfter     = time.Second // the client pings after this long without a packet from the node
	answerWithin  = 8 * time.Second
)

// maxPacket is the longest packet that a client takes, in bytes.
const maxPacket = 1 << 20

// link is one MQTT connection to a node. Only the client's goroutine uses it, except that the
// method read runs in its own goroutine.
type link struct {
	conn     *kit.Peer
	in       chan mqtt.Packet // incoming packets; closed when the connection ends
	err      error            // why the client gives the connection up; once it is set, nothing more is sent
	received time.Time        // when the last packet arrived
	pinged   time.Time        // when the unanswered PINGREQ was sent; zero if no PINGREQ is unanswered
}

// open connects and exchanges CONNECT and CONNACK.
func (w *World) open(node int, p *mqtt.Connect) (*link, *mqtt.Connack, error) {
	conn, err := w.Dial(context.Background(), "tcp", w.addrs[node])
	if err != nil {
		return nil, nil, err
	}
	l := &link{conn: kit.NewLimitedPeer(conn, p.Version, maxPacket), in: make(chan mqtt.Packet), received: time.Now()}
	overdue := time.AfterFunc(connackWithin, func() { conn.Close() })
	defer overdue.Stop()
	ack, err := l.conn.Handshake(p)
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	go l.read()
	return l, ack, nil
}

// read sends incoming packets to l.in until the connection ends.
func (l *link) read() {
	defer close(l.in)
	for {
		p, err := l.conn.ReadPacket()
		if err != nil {
			return
		}
		if publish, ok := p.(*mqtt.Publish); ok {
			p = new(*publish) // copied, because the reader reuses it
		}
		l.in <- p
	}
}

func (l *link) send(p mqtt.Packet) {
	if l.err == nil {
		l.conn.SetWriteDeadline(time.Now().Add(writeWithin))
		l.err = l.conn.Send(p)
	}
}

func (l *link) close() {
	l.conn.Close()
	for range l.in { // until the reading goroutine has ended
	}
}

// alive pings a node that has been silent. It returns false if the PINGRESP is overdue, which
// happens when the node is paused.
func (l *link) alive(now time.Time) bool {
	if l.pinged.IsZero() && now.Sub(l.received) > pingAfter {
		l.pinged = now
		l.send(&mqtt.Pingreq{})
	}
	return l.pinged.IsZero() || now.Sub(l.pinged) <= pongWithin
}
