package kit

import (
	"fmt"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// Describe formats a packet for comparison: its type, reason codes other than 0, and the contents
// of a PUBLISH. It leaves out packet identifiers. A nil packet is "closed".
func Describe(packet mqtt.Packet) string { return describe(packet, false) }

// DescribeFully is like Describe, but adds packet identifiers and the raw PUBLISH properties that a
// broker forwards to subscribers.
func DescribeFully(packet mqtt.Packet) string { return describe(packet, true) }

func describe(packet mqtt.Packet, fully bool) string {
	if packet == nil {
		return "closed"
	}
	name := strings.ToUpper(packet.Type().String())
	switch p := packet.(type) {
	case *mqtt.Connack:
		if p.SessionPresent {
			name += " present"
		}
		return name + failure(p.Code)
	case *mqtt.Publish:
		return name + describePublish(p, fully)
	case *mqtt.Puback:
		return name + identifier(p.PacketID, fully) + failure(p.Code)
	case *mqtt.Pubrec:
		return name + identifier(p.PacketID, fully) + failure(p.Code)
	case *mqtt.Pubrel:
		return name + identifier(p.PacketID, fully) + failure(p.Code)
	case *mqtt.Pubcomp:
		return name + identifier(p.PacketID, fully) + failure(p.Code)
	case *mqtt.Suback:
		return name + identifier(p.PacketID, fully) + codes(p.Codes)
	case *mqtt.Unsuback:
		return name + identifier(p.PacketID, fully) + codes(p.Codes)
	case *mqtt.Disconnect:
		return name + failure(p.Code)
	}
	return name
}

func identifier(id uint16, shown bool) string {
	if !shown {
		return ""
	}
	return fmt.Sprintf(" #%d", id)
}

// failure formats a reason code in hexadecimal, or returns "" for success.
func failure(code mqtt.ReasonCode) string {
	if code == mqtt.Success {
		return ""
	}
	return codes([]mqtt.ReasonCode{code})
}

func codes(list []mqtt.ReasonCode) (s string) {
	for _, c := range list {
		s += fmt.Sprintf(" %02x", byte(c))
	}
	return s
}

func describePublish(m *mqtt.Publish, fully bool) string {
	var b strings.Builder
	fmt.Fprintf(&b, " %s %q", m.Topic, m.Payload)
	if m.QoS > 0 {
		fmt.Fprintf(&b, " q%d%s", m.QoS, identifier(m.PacketID, fully))
	}
	if m.Retain {
		b.WriteString(" retain")
	}
	if m.Dup {
		b.WriteString(" dup")
	}
	for _, id := range m.SubscriptionIDs {
		fmt.Fprintf(&b, " id=%d", id)
	}
	if m.HasExpiry {
		b.WriteString(" expires")
	}
	if fully && len(m.Forward) > 0 {
		fmt.Fprintf(&b, " with %q", m.Forward)
	}
	return b.String()
}
