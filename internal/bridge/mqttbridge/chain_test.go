package mqttbridge

import (
	"bufio"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// serveChains plays a cluster that refuses the topic "full", and then the rest of that chain.
func serveChains(far net.Conn) {
	packets := mqtt.NewReader(bufio.NewReader(far), 0, 1<<20)
	broken := map[string]bool{}
	for p, err := packets.Next(); err == nil; p, err = packets.Next() {
		switch p := p.(type) {
		case *mqtt.Connect:
			ack := mqtt.Connack{UserProperties: mqtt.UserProperties(nil).Add(mqtt.ChainProperty, "1")}
			_, _ = far.Write(ack.Append(nil, mqtt.V5))
		case *mqtt.Publish:
			f, _ := mqtt.ParseForward(p.Forward)
			name := f.UserProperties.Get(mqtt.ChainProperty)
			ack := mqtt.Puback{PacketID: p.PacketID}
			if p.Topic == "full" || broken[name] {
				ack.Code = mqtt.QuotaExceeded
				broken[name] = name != ""
			}
			_, _ = far.Write(ack.Append(nil, mqtt.V5))
		}
	}
}

func TestManyRefusedKeysBreakOnlyOneChain(t *testing.T) {
	near, far := net.Pipe()
	go serveChains(far)
	remote, err := client.Connect(t.Context(), near, client.Options{Version: mqtt.V5})
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	c := &conn{settings: &Settings{Window: 10}, client: remote}

	const keys, good = 10, "9"
	records := recordsAt(strings.Repeat("1", 4*keys), keys, 1)
	for i := range records {
		if records[i].Key != good {
			records[i].Target = "full"
		}
	}

	var outcomes []error
	for range 2 {
		outcomes, err = c.Send(t.Context(), records, connector.RecordID{})
		if err != nil {
			t.Fatal(err)
		}
	}
	for i, outcome := range outcomes {
		hasNoAnswer := i < keys && errors.Is(outcome, connector.ErrUnsent)
		if hasNoAnswer || (outcome == nil) != (records[i].Key == good) {
			t.Errorf("record %d of key %s: %v", i, records[i].Key, outcome)
		}
	}
	if c.chains != 3 {
		t.Errorf("%d rounds, want 3: the good key gets its window back", c.chains)
	}
}
