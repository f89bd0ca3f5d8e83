package mqttbridge

import (
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// refusingBroker connects to a broker that answers the payload "bad" with a code, for some time.
func refusingBroker(t *testing.T, code mqtt.ReasonCode, lasts time.Duration) *conn {
	near, far := net.Pipe()
	began := time.Now()
	go func() {
		peer := kit.NewPeer(far, mqtt.V5)
		for {
			packet, err := peer.ReadPacket()
			if err != nil {
				return
			}
			var answer mqtt.Packet = &mqtt.Connack{}
			if p, ok := packet.(*mqtt.Publish); ok {
				ack := &mqtt.Puback{PacketID: p.PacketID}
				if string(p.Payload) == "bad" && time.Since(began) < lasts {
					ack.Code = code
				}
				answer = ack
			}
			far.Write(answer.Append(nil, mqtt.V5))
		}
	}()

	remote, err := client.Connect(t.Context(), near, client.Options{Version: mqtt.V5})
	kit.Must(t, err)
	t.Cleanup(remote.Close)
	return &conn{client: remote, settings: &Settings{}}
}

// sendFor tries messages of the form TOPIC=PAYLOAD every 5 s, and returns what became of each. The
// payload "unconfirmed" has QoS 0.
func sendFor(t *testing.T, c *conn, lasts time.Duration, messages string) string {
	var waiting []connector.Record
	var fates []string
	for i, message := range strings.Fields(messages) {
		name, payload, _ := strings.Cut(message, "=")
		r := connector.Record{ID: connector.RecordID{Index: uint64(i)}, Key: name, Target: name}
		r.Payload = []byte(payload)
		if payload != "unconfirmed" {
			r.QoS = 1
		}
		waiting = append(waiting, r)
		fates = append(fates, "waits")
	}

	for began := time.Now(); time.Since(began) <= lasts; time.Sleep(5 * time.Second) {
		batch := waiting
		outcomes, err := c.Send(t.Context(), batch, connector.RecordID{})
		kit.Must(t, err)

		waiting = nil
		for i, r := range batch {
			switch {
			case outcomes[i] == nil:
				fates[r.ID.Index] = "sent"
			case connector.Refused(outcomes[i]):
				fates[r.ID.Index] = "aside"
			default:
				waiting = append(waiting, r)
			}
		}
	}
	return strings.Join(fates, " ")
}

func TestAVagueRefusalIsPermanentOnlyIfItLasts(t *testing.T) {
	const ever, soon = time.Hour, 2 * minPatience
	for _, test := range []struct {
		code           mqtt.ReasonCode
		refuses, after time.Duration
		messages, want string
	}{
		{0x83, ever, soon, "a=bad b=good", "aside sent"},
		{0x80, ever, soon, "a=bad b=good", "aside sent"},
		{0x83, ever, soon, "a=bad a=bad a=good a=good", "aside aside sent sent"},
		{0x83, ever, soon, "a=bad a=bad a=bad b=good", "aside aside aside sent"},
		{0x83, ever, maxPatience, "a=bad a=bad", "aside waits"},
		{0x83, ever, soon, "a=bad a=unconfirmed", "waits waits"},
		{0x83, minPatience, soon, "a=bad a=good b=good", "sent sent sent"},
		{0x83, maxPatience / 2, maxPatience, "a=bad a=bad b=bad", "sent sent sent"},
		{0x97, ever, 2 * maxPatience, "a=bad a=good b=good", "waits waits sent"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := refusingBroker(t, test.code, test.refuses)
			if got := sendFor(t, c, test.after, test.messages); got != test.want {
				t.Errorf("%+v: got %s", test, got)
			}
		})
	}
}
