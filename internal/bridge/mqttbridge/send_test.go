package mqttbridge

import (
	"io"
	"net"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

func TestWhichImplementationSpecificErrorsAreFinal(t *testing.T) {
	for _, test := range []struct {
		property, reason string
		packet           mqtt.Type
		want             bool
	}{
		{"foxmq-level", `the condition "absent" does not hold`, mqtt.TypePublish, true},
		{"foxmq-level", "$foxmq/first/a needs machine level 7; upgrade all nodes", mqtt.TypePublish, false},
		{"foxmq-level", "", mqtt.TypePublish, false},
		{"foxmq-level", "about another message", mqtt.TypeDisconnect, false},
		{"other", "try again", mqtt.TypePublish, false},
	} {
		near, far := net.Pipe()
		go func() {
			_, _ = far.Read(make([]byte, 1024))
			_, _ = far.Write(
				(&mqtt.Connack{UserProperties: mqtt.UserProperties(nil).Add(test.property, "7")}).Append(nil, mqtt.V5),
			)
			_, _ = io.Copy(io.Discard, far)
		}()
		remote, err := client.Connect(t.Context(), near, client.Options{Version: mqtt.V5})
		if err != nil {
			t.Fatal(err)
		}
		refused := &client.RefusedError{
			Packet: test.packet, Code: mqtt.ImplementationSpecificError, Reason: test.reason,
		}
		if got := (&conn{client: remote}).refusalOf(refused, final); (got != nil) != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
		remote.Close()
	}
}
