package mqtt

import (
	"encoding/binary"
	"strings"
)

// Subscribe requests at least one subscription.
type Subscribe struct {
	PacketID       uint16
	SubscriptionID uint32 // 0: none
	Subscriptions  []Subscription
	UserProperties UserProperties
}

// Subscription is a topic filter with its options. MQTT 3 has Filter and QoS only.
type Subscription struct {
	Filter            string // not checked to be a valid topic filter
	QoS               byte   // highest QoS at which the client wants to receive
	NoLocal           bool   // exclude messages published on the same connection
	RetainAsPublished bool
	RetainHandling    byte // 0: send retained messages; 1: only for a new subscription; 2: never
}

// The bits of the subscription options, section 3.8.3.1.
const (
	optionQoS             = 0x03
	optionNoLocal         = 0x04
	optionRetainPublished = 0x08
	optionRetainHandling1 = 0x10
	optionRetainHandling  = 0x30
	optionReserved        = 0xc0
)

// Type implements Packet.
func (*Subscribe) Type() Type { return TypeSubscribe }

func (d *decoder) subscribe() *Subscribe {
	p := &Subscribe{PacketID: d.packetID()}

	var user collector
	d.properties(in(TypeSubscribe))
	for d.next() {
		switch {
		case d.prop.id == propUserProperty:
			user.add(d)
		case p.SubscriptionID != 0:
			d.fail(ProtocolError, "more than one subscription identifier")
		default:
			p.SubscriptionID = d.prop.number
		}
	}
	p.UserProperties = user.properties()

	if len(d.rest) == 0 { // [MQTT-3.8.3-2]
		d.fail(ProtocolError, "no topic filter")
	}
	for len(d.rest) > 0 {
		d.checkFilters(len(p.Subscriptions))
		p.Subscriptions = append(p.Subscriptions, d.subscription())
	}
	return p
}

// maxFilters limits the topic filters of a packet, because they are many times larger in memory
// than on the wire.
const maxFilters = 1 << 14

// checkFilters records an error if the packet already has n topic filters and may not have
// another (maxFilters).
func (d *decoder) checkFilters(n int) {
	if n >= maxFilters {
		d.fail(QuotaExceeded, "too many topic filters")
	}
}

func (d *decoder) subscription() Subscription {
	s := Subscription{Filter: d.string()}
	options := d.byte()
	s.QoS = options & optionQoS
	s.NoLocal = options&optionNoLocal != 0
	s.RetainAsPublished = options&optionRetainPublished != 0
	s.RetainHandling = options & optionRetainHandling / optionRetainHandling1

	switch {
	case options&optionReserved != 0, d.version != V5 && options > optionQoS: // [MQTT-3.8.3-5], [MQTT-3.8.3-4 of 3.1.1]
		d.malformed("reserved bits of the subscription options are set")
	case s.QoS == 3 && d.version != V5: // [MQTT-3.8.3-4 of 3.1.1]
		d.malformed("QoS 3")
	case s.QoS == 3:
		d.fail(ProtocolError, "QoS 3")
	case s.RetainHandling == 3:
		d.fail(ProtocolError, "Retain Handling must not be 3")
	case s.NoLocal && strings.HasPrefix(s.Filter, "$share/"): // [MQTT-3.8.3-4]
		d.fail(ProtocolError, "No Local is not allowed on a shared subscription")
	}
	return s
}

// Append implements Packet.
func (p *Subscribe) Append(dst []byte, v Version) []byte {
	dst = begin(dst, TypeSubscribe)
	body := len(dst)
	dst = binary.BigEndian.AppendUint16(dst, p.PacketID)

	if v == V5 {
		start := len(dst)
		if p.SubscriptionID != 0 {
			dst = append(dst, byte(propSubscriptionID))
			dst = appendVarint(dst, p.SubscriptionID)
		}
		dst = append(dst, p.UserProperties...)
		dst = finish(dst, start)
	}

	for i := range p.Subscriptions {
		s := &p.Subscriptions[i]
		dst = appendBlock(dst, s.Filter)
		dst = append(dst, s.options(v))
	}
	return finish(dst, body)
}

func (s *Subscription) options(v Version) byte {
	options := s.QoS & optionQoS
	if v != V5 {
		return options
	}
	options |= bit(s.NoLocal, optionNoLocal) | bit(s.RetainAsPublished, optionRetainPublished)
	return options | (s.RetainHandling&3)*optionRetainHandling1
}

// Suback answers a SUBSCRIBE.
type Suback struct {
	PacketID       uint16
	Codes          []ReasonCode // one for each topic filter, in the same order [MQTT-3.8.4-6]
	ReasonString   string
	UserProperties UserProperties
}

// Type implements Packet.
func (*Suback) Type() Type { return TypeSuback }

func (d *decoder) suback() *Suback {
	p := &Suback{PacketID: d.packetID()}
	p.ReasonString, p.UserProperties = d.explanation()
	p.Codes = d.reasons()

	for _, c := range p.Codes {
		if d.version != V5 && c.Failed() && c != UnspecifiedError && !d.lenient { // [MQTT-3.9.3-2 of 3.1.1]
			d.malformed("unknown return code")
		}
	}
	return p
}

// reasons decodes the rest of the packet as reason codes. There must be at least one.
func (d *decoder) reasons() []ReasonCode {
	if len(d.rest) == 0 {
		d.malformed("no reason code")
		return nil
	}
	codes := make([]ReasonCode, 0, len(d.rest))
	for len(d.rest) > 0 {
		codes = append(codes, d.reason())
	}
	return codes
}

// Append implements Packet. MQTT 3 has a single code for all failures.
func (p *Suback) Append(dst []byte, v Version) []byte { return p.append(dst, TypeSuback, v) }

func (p *Suback) append(dst []byte, t Type, v Version) []byte {
	dst = begin(dst, t)
	body := len(dst)
	dst = binary.BigEndian.AppendUint16(dst, p.PacketID)
	if v == V5 {
		dst = appendExplanation(dst, p.ReasonString, p.UserProperties)
	}

	for _, c := range p.Codes {
		if v != V5 && c.Failed() {
			c = UnspecifiedError
		}
		dst = append(dst, byte(c))
	}
	return finish(dst, body)
}
