package mqttbridge

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt"
)

type noteInMemory struct{ text string }

func (n *noteInMemory) Get() string { return n.text }

func (n *noteInMemory) Set(_ context.Context, text string) error {
	n.text = text
	return nil
}

// thinConn reads 10 kB a second.
type thinConn struct{ net.Conn }

func (c thinConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 1000)])
	time.Sleep(time.Duration(n) * 100 * time.Microsecond)
	return n, err
}

// strictBroker ends a connection that completes no packet within 1.5 times its keep alive.
type strictBroker struct {
	sends     int // the size of a message that it repeats until it has crossed the link
	maxPacket int
	hangs     bool // it acknowledges no message

	frozen    atomic.Bool // it answers nothing
	crossed   atomic.Bool
	keepAlive atomic.Int64
}

func (b *strictBroker) serve(wire net.Conn) {
	defer wire.Close()
	answers := make(chan mqtt.Packet, 1000)
	defer close(answers)
	go func() {
		for p := range answers {
			if b.frozen.Load() {
				continue
			}
			if _, err := wire.Write(p.Append(nil, mqtt.V5)); err == nil && p.Type() == mqtt.TypePublish {
				b.crossed.Store(true)
			}
		}
	}()

	packets := mqtt.NewReader(bufio.NewReader(wire), 0, b.maxPacket)
	for p, err := packets.Next(); err == nil; p, err = packets.Next() {
		switch p := p.(type) {
		case *mqtt.Connect:
			b.keepAlive.Store(int64(p.KeepAlive))
			answers <- &mqtt.Connack{}
			if b.sends > 0 && !b.crossed.Load() {
				answers <- &mqtt.Publish{Topic: "t", Payload: make([]byte, b.sends)}
			}
		case *mqtt.Pingreq:
			answers <- &mqtt.Pingresp{}
		case *mqtt.Publish:
			if !b.hangs {
				b.crossed.Store(true)
				answers <- &mqtt.Puback{PacketID: p.PacketID}
			}
		}
		_ = wire.SetReadDeadline(time.Now().Add(time.Duration(b.keepAlive.Load()) * 1500 * time.Millisecond))
	}
}

func TestTheKeepAliveStretchesForALargeMessage(t *testing.T) {
	const large = 1 << 20
	for name, c := range map[string]struct {
		broker     *strictBroker
		sends      int
		crosses    bool
		keepAlives []int64
	}{
		"outgoing":        {&strictBroker{maxPacket: 2 * large}, large, true, []int64{4, 16, 64, 256, 4}},
		"incoming":        {&strictBroker{maxPacket: large, sends: 2 * large}, 0, true, []int64{4, 16, 64, 256, 4}},
		"refused at once": {&strictBroker{maxPacket: 1000}, large, false, []int64{4, 4}},
		"small, ignored":  {&strictBroker{maxPacket: large, hangs: true}, 100, false, []int64{4, 4}},
		"larger, ignored": {&strictBroker{maxPacket: large, hangs: true}, 10_000, false, []int64{4, 16, 16}},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := dialer{settings: &Settings{}, bridge: connector.Bridge{Note: &noteInMemory{}}}
			if err := d.settings.KeepAlive.UnmarshalText([]byte("4s")); err != nil {
				t.Fatal(err)
			}

			var got []int64
			for range c.keepAlives {
				near, far := net.Pipe()
				go c.broker.serve(thinConn{far})
				conn, err := d.logIn(t.Context(), func() bool { return true }, thinConn{near}, 0, false)
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, c.broker.keepAlive.Load())

				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				if c.sends > 0 && !c.broker.crossed.Load() {
					_, _ = conn.Send(ctx, recordsAt("1", 1, c.sends), connector.RecordID{})
				}
				_ = conn.Receive(ctx, nil) // waits for the connection's end
				cancel()
				conn.Close()
				time.Sleep(time.Second)
			}

			if !slices.Equal(got, c.keepAlives) || c.broker.crossed.Load() != c.crosses {
				t.Errorf("%s: keep alives %v, want %v; crossed: %v", name, got, c.keepAlives, c.broker.crossed.Load())
			}
		})
	}
}

func TestAStretchedConnectionEndsWhenTheBrokerFallsSilent(t *testing.T) {
	for _, qos := range []string{"", "0", "1"} {
		synctest.Test(t, func(t *testing.T) {
			note := &noteInMemory{fmt.Sprintf(`{"stretch": %d}`, 32*time.Minute)}
			d := dialer{settings: &Settings{}, bridge: connector.Bridge{Note: note}}
			broker := &strictBroker{maxPacket: 1000}
			near, far := net.Pipe()
			go broker.serve(far)
			conn, err := d.logIn(t.Context(), func() bool { return true }, near, 0, false)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()

			time.Sleep(5 * time.Minute)
			broker.frozen.Store(true)
			began := time.Now()
			_, _ = conn.Send(t.Context(), recordsAt(qos, 1, 100), connector.RecordID{})
			err = conn.Receive(t.Context(), nil)
			if took := time.Since(began); took == 0 || took > 2*time.Minute {
				t.Errorf("sending %q, it ended after %v: %v", qos, took, err)
			}
		})
	}
}
