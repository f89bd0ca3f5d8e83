package kit

import (
	"net"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// No port is given twice before all others of the block were, and none on which somebody listens.
func TestFreePorts(t *testing.T) {
	taken, err := net.Listen("tcp", Loopback(FreePorts(t, 1, "tcp")[0]+5))
	if err != nil {
		t.Skip(err)
	}
	defer taken.Close()
	seen := map[int]bool{taken.Addr().(*net.TCPAddr).Port: true}
	for range 100 {
		for _, port := range FreePorts(t, 3, "tcp") {
			if seen[port] {
				t.Fatalf("%d is given again", port)
			}
			seen[port] = true
		}
	}
}

func TestComes(t *testing.T) {
	looks := 0
	if !Comes(time.Minute, func() bool { looks++; return looks == 3 }) ||
		Comes(time.Millisecond, func() bool { return false }) {
		t.Errorf("looked %d times", looks)
	}
}

func TestDescribe(t *testing.T) {
	for _, test := range []struct {
		packet       mqtt.Packet
		short, fully string
	}{
		{nil, "closed", "closed"},
		{&mqtt.Connack{SessionPresent: true}, "CONNACK present", "CONNACK present"},
		{&mqtt.Pubrec{PacketID: 7, Code: mqtt.QuotaExceeded}, "PUBREC 97", "PUBREC #7 97"},
		{&mqtt.Suback{PacketID: 7, Codes: []mqtt.ReasonCode{0, 1}}, "SUBACK 00 01", "SUBACK #7 00 01"},
		{
			&mqtt.Publish{
				Topic:           "a",
				Payload:         []byte("b"),
				QoS:             1,
				PacketID:        7,
				Retain:          true,
				Dup:             true,
				SubscriptionIDs: []uint32{3},
			},
			`PUBLISH a "b" q1 retain dup id=3`, `PUBLISH a "b" q1 #7 retain dup id=3`,
		},
	} {
		short, fully := Describe(test.packet), DescribeFully(test.packet)
		if short != test.short || fully != test.fully {
			t.Errorf("%s, %s; want %s, %s", short, fully, test.short, test.fully)
		}
	}
}
