package mqttbridge

import (
	"bufio"
	"bytes"
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// serveEqualOrders plays a FoxMQ node that sends an order, its repeat, and after a restore an equal
// order with the same packet ID and index.
func serveEqualOrders(wire net.Conn, machineLevel string) {
	defer wire.Close()
	packets := mqtt.NewReader(bufio.NewReader(wire), 0, 1000)
	answer := func(p mqtt.Packet) { _, _ = wire.Write(p.Append(nil, mqtt.V5)) }

	for p, err := packets.Next(); err == nil; p, err = packets.Next() {
		switch p := p.(type) {
		case *mqtt.Connect:
			answer(&mqtt.Connack{UserProperties: mqtt.UserProperties(nil).Add("foxmq-level", machineLevel)})
		case *mqtt.Pingreq:
			answer(&mqtt.Pingresp{})
		case *mqtt.Subscribe:
			answer(&mqtt.Suback{PacketID: p.PacketID, Codes: []mqtt.ReasonCode{mqtt.GrantedQoS1}})
			for i, at := range []string{"2027-01-01T10:00:00Z", "2027-01-01T10:00:00Z", "2027-01-01T11:00:00Z"} {
				order := &mqtt.Publish{Topic: "orders", Payload: []byte("go"), QoS: 1, PacketID: 2000, Dup: i > 0}
				if p.UserProperties.Get("foxmq-order") == "1" {
					order.Forward = mqtt.UserProperties(nil).Add("foxmq-index", "7").Add("foxmq-time", at)
				}
				answer(order)
			}
		}
	}
}

type listInbox []connector.Incoming

func (in *listInbox) Take(_ context.Context, messages []connector.Incoming) error {
	*in = append(*in, messages...)
	return nil
}

func (*listInbox) Offsets(context.Context) (map[string]connector.Offset, error) {
	return map[string]connector.Offset{}, nil
}

func TestAnEqualMessageOfARestoredClusterIsNoRepeat(t *testing.T) {
	for _, c := range []struct {
		local  uint64
		remote string
		want   int
	}{
		{level.BridgePositions, "8", 2},
		{level.BridgePositions - 1, "8", 1}, // an older node may run the bridge next
		{level.BridgePositions, "5", 1},     // it would refuse a filter with positions
	} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			go serveEqualOrders(far, c.remote)
			filters := []connector.From{{Name: "orders", QoS: 1}}
			bridge := connector.Bridge{Note: &noteInMemory{}, In: filters, Cluster: "c1", Level: c.local}
			d := dialer{settings: &Settings{}, bridge: bridge}
			conn, err := d.logIn(t.Context(), func() bool { return true }, near, 0, false)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()

			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			var got listInbox
			if err := conn.Receive(ctx, &got); len(got) != c.want {
				t.Errorf("%+v: %d messages, then %v", c, len(got), err)
			}
			for _, m := range got {
				if bytes.Contains(m.Properties, []byte("foxmq-index")) {
					t.Errorf("%+v: the remote position is passed on", c)
				}
			}
		})
	}
}
