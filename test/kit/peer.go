package kit

import (
	"bufio"
	"cmp"
	"fmt"
	"math"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// Peer is the raw MQTT client of all tests. It sends only the packets that it is given, and
// acknowledges nothing by itself. Its methods return errors; Raw wraps it for tests in which any
// error is a failure.
type Peer struct {
	net.Conn
	version mqtt.Version
	reader  *mqtt.Reader
}

// NewPeer returns a peer that uses this version of MQTT on conn. It sends nothing yet.
func NewPeer(conn net.Conn, v mqtt.Version) *Peer { return NewLimitedPeer(conn, v, math.MaxInt) }

// NewLimitedPeer returns a peer whose reads fail on a packet of more than maxPacket bytes.
func NewLimitedPeer(conn net.Conn, v mqtt.Version, maxPacket int) *Peer {
	return &Peer{conn, v, mqtt.NewReader(bufio.NewReader(conn), v, maxPacket)}
}

// Enter connects to a node, sends CONNECT and returns the CONNACK, even one that refuses. The
// default version is MQTT 5.
func Enter(addr string, c *mqtt.Connect) (*Peer, *mqtt.Connack, error) {
	conn, err := net.DialTimeout("tcp", addr, Patience)
	if err != nil {
		return nil, nil, err
	}
	return EnterThrough(conn, c)
}

// EnterThrough sends CONNECT on conn and returns the CONNACK. It closes conn if no CONNACK arrives.
func EnterThrough(conn net.Conn, c *mqtt.Connect) (*Peer, *mqtt.Connack, error) {
	c.Version = cmp.Or(c.Version, mqtt.V5)
	p := NewPeer(conn, c.Version)
	ack, err := p.Handshake(c)
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	return p, ack, nil
}

// Handshake sends CONNECT and returns the CONNACK.
func (p *Peer) Handshake(c *mqtt.Connect) (*mqtt.Connack, error) {
	_ = p.Send(c) // the server may have refused and closed already; its answer can still be read
	answer, err := p.Next()
	ack, ok := answer.(*mqtt.Connack)
	if err == nil && !ok {
		err = fmt.Errorf("CONNECT is answered by %s", Describe(answer))
	}
	return ack, err
}

// Send writes the packets in a single write.
func (p *Peer) Send(packets ...mqtt.Packet) error {
	var b []byte
	for _, packet := range packets {
		b = packet.Append(b, p.version)
	}
	_, err := p.Write(b)
	return err
}

// Next reads a packet, and waits no longer than Patience. The packet is valid until the next read.
func (p *Peer) Next() (mqtt.Packet, error) {
	p.SetReadDeadline(time.Now().Add(Patience))
	defer p.SetReadDeadline(time.Time{}) // the caller may go on to read the connection directly
	return p.ReadPacket()
}

// ReadPacket reads a packet without setting a deadline. The packet is valid until the next read.
func (p *Peer) ReadPacket() (mqtt.Packet, error) { return p.reader.Next() }

// Raw is a Peer that has sent CONNECT and fails the test on errors. It is closed when the
// test ends.
type Raw struct {
	*Peer
	Connack *mqtt.Connack

	t  testing.TB
	id string
}

// Connect connects a raw client to a node, and fails the test if the node refuses it.
func Connect(t testing.TB, addr string, c mqtt.Connect) *Raw {
	t.Helper()
	r := TryConnect(t, addr, c)
	if r.Connack.Code.Failed() {
		t.Fatalf("client %q is refused: %v", c.ClientID, r.Connack.Code)
	}
	return r
}

// TryConnect connects a raw client to a node, and accepts any CONNACK.
func TryConnect(t testing.TB, addr string, c mqtt.Connect) *Raw {
	t.Helper()
	conn, err := net.DialTimeout("tcp", addr, Patience)
	Must(t, err)
	return TryConnectThrough(t, conn, c)
}

// TryConnectThrough sends CONNECT on conn, and accepts any CONNACK. It sets HasUsername and
// HasPassword if c has such values.
func TryConnectThrough(t testing.TB, conn net.Conn, c mqtt.Connect) *Raw {
	t.Helper()
	c.HasUsername, c.HasPassword = c.HasUsername || c.Username != "", c.HasPassword || len(c.Password) > 0
	p, ack, err := EnterThrough(conn, &c)
	if err != nil {
		t.Fatalf("client %q: %v", c.ClientID, err)
	}
	t.Cleanup(func() { p.Close() })
	return &Raw{p, ack, t, c.ClientID}
}

// MustSend writes the packets in a single write.
func (r *Raw) MustSend(packets ...mqtt.Packet) {
	r.t.Helper()
	if err := r.Send(packets...); err != nil {
		r.t.Fatalf("client %q: %v", r.id, err)
	}
}

// MustNext reads a packet, which is valid until the next read.
func (r *Raw) MustNext() mqtt.Packet {
	r.t.Helper()
	packet, err := r.Next()
	if err != nil {
		r.t.Fatalf("client %q: %v", r.id, err)
	}
	return packet
}

// Expect sends the packets, if there are any, and returns the next packet that arrives. It fails
// the test unless Describe returns want for that packet. It ignores the DUP flag unless want names
// it, and "PUBLISH" alone matches any message.
func (r *Raw) Expect(want string, send ...mqtt.Packet) mqtt.Packet {
	r.t.Helper()
	if len(send) > 0 {
		_ = r.Send(send...) // if the server has closed, the read shows it
	}
	packet, err := r.Next()
	got := Describe(packet)
	if got != want && strings.TrimSuffix(got, " dup") != want && (want != "PUBLISH" || !strings.HasPrefix(got, want)) {
		r.t.Fatalf("client %q got %.200s, %v; want %s", r.id, got, err, want)
	}
	return packet
}

// ExpectMessage reads a PUBLISH that matches want, as in Expect, and returns its packet identifier.
func (r *Raw) ExpectMessage(want string, send ...mqtt.Packet) uint16 {
	r.t.Helper()
	return r.Expect(want, send...).(*mqtt.Publish).PacketID
}

// Subscribe subscribes to a filter, and fails the test unless that QoS is granted.
func (r *Raw) Subscribe(filter string, qos byte) {
	r.t.Helper()
	r.Expect(fmt.Sprintf("SUBACK %02x", qos), &mqtt.Subscribe{
		PacketID:      1,
		Subscriptions: []mqtt.Subscription{{Filter: filter, QoS: qos}},
	})
}
