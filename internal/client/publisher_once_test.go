package client_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

var ifAbsent = mqtt.UserProperties(nil).Add("foxmq-if", "absent")

func mustWin(t *testing.T, config client.DialConfig, bid mqtt.Publish) {
	t.Helper()
	s, err := publisher(t, config).SendCertain(within(t), bid)
	kit.Must(t, err)
	if _, err := result(t, s); err != nil || s.Repeated() {
		t.Errorf("on %s: %v; repeated: %v", bid.Topic, err, s.Repeated())
	}
}

func TestAWinnerKnowsItAfterALostAcknowledgement(t *testing.T) {
	n := singlenode.StartRisen(t)
	for _, bid := range []mqtt.Publish{
		{Topic: "a", Payload: []byte("x"), QoS: 1, Retain: true, Forward: ifAbsent},
		{Topic: "$foxmq/first/b", Payload: []byte("x"), QoS: 1},
	} {
		config, lost := overTCP(n, "writer of "+bid.Topic), new(atomic.Bool)
		dial := config.Dial
		config.Dial = func(ctx context.Context) (net.Conn, error) {
			conn, err := dial(ctx)
			return losing{conn, lost}, err
		}

		mustWin(t, config, bid)
		if !lost.Load() {
			t.Error("no acknowledgement was lost")
		}
	}
}

func TestADrawnIDCausesNoRefusal(t *testing.T) {
	config := scripted(mqtt.UserProperties(nil).Add("foxmq-level", "7"), func(p mqtt.Packet, reply func(mqtt.Packet)) {
		switch p := p.(type) {
		case *mqtt.Pingreq:
			reply(&mqtt.Pingresp{})
		case *mqtt.Publish:
			ack := &mqtt.Puback{PacketID: p.PacketID}
			if bytes.Contains(p.Forward, []byte("foxmq-once")) {
				ack.Code = mqtt.QuotaExceeded
			}
			reply(ack)
		}
	})
	mustWin(t, config, mqtt.Publish{Topic: "a", QoS: 1, Forward: ifAbsent})
}

func TestOnlyAPlainMessageHasAnOptionalID(t *testing.T) {
	config := scripted(mqtt.UserProperties(nil).Add("foxmq-level", "9"), func(p mqtt.Packet, reply func(mqtt.Packet)) {
		switch p := p.(type) {
		case *mqtt.Pingreq:
			reply(&mqtt.Pingresp{})
		case *mqtt.Publish:
			if optional := bytes.Contains(p.Forward, []byte("foxmq?")); optional != (p.Topic == "plain") {
				t.Errorf("%s has the properties %q", p.Topic, p.Forward)
			}
			reply(&mqtt.Puback{PacketID: p.PacketID})
		}
	})

	for _, name := range []string{"plain", "$foxmq/first/a"} {
		_, err := publisher(t, config).SendOnce(within(t), mqtt.Publish{Topic: name, QoS: 1})
		kit.Must(t, err)
	}
}

// The first attempt may have taken effect, so no later refusal is the message's result.
func TestAResentMessageDoesWithoutItsOptionalID(t *testing.T) {
	for withoutID, want := range map[mqtt.ReasonCode]error{
		mqtt.Success:       nil,
		mqtt.QuotaExceeded: client.ErrUncertain,
		mqtt.NotAuthorized: client.ErrUncertain,
	} {
		var attempts atomic.Int32
		serve := func(p mqtt.Packet, reply func(mqtt.Packet)) {
			switch p := p.(type) {
			case *mqtt.Pingreq:
				reply(&mqtt.Pingresp{})
			case *mqtt.Publish:
				switch {
				case attempts.Add(1) == 1:
					reply(&mqtt.Disconnect{Code: mqtt.ServerShuttingDown})
				case bytes.Contains(p.Forward, []byte("foxmq?")):
					reply(&mqtt.Puback{PacketID: p.PacketID, Code: mqtt.QuotaExceeded})
				default:
					reply(&mqtt.Puback{PacketID: p.PacketID, Code: withoutID})
				}
			}
		}
		config := scripted(mqtt.UserProperties(nil).Add("foxmq-level", "9"), serve)

		s, err := publisher(t, config).SendOnce(within(t), mqtt.Publish{Topic: "a", QoS: 1})
		if err == nil {
			_, err = result(t, s)
		}
		if !errors.Is(err, want) || attempts.Load() != 3 {
			t.Errorf("with the answer %v: %v after %d attempts, want %v", withoutID, err, attempts.Load(), want)
		}
	}
}
