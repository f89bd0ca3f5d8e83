package mqtt

import "encoding/binary"

// Ack is the common form of PUBACK, PUBREC, PUBREL and PUBCOMP. MQTT 3 has the packet
// identifier only.
type Ack struct {
	PacketID       uint16
	Code           ReasonCode
	ReasonString   string
	UserProperties UserProperties
}

// ack decodes PUBACK, PUBREC, PUBREL or PUBCOMP. In MQTT 5 the property length may be missing, and
// also the code if it is Success (section 3.4.2.1).
func (d *decoder) ack() *Ack {
	p := &Ack{PacketID: d.packetID()}
	if d.version == V5 && len(d.rest) > 0 {
		p.Code = d.reason()
		if len(d.rest) > 0 {
			p.ReasonString, p.UserProperties = d.explanation()
		}
	}
	return p
}

// explanation decodes the properties of a packet that has only a reason string and user properties.
func (d *decoder) explanation() (reason string, all UserProperties) {
	var user collector
	d.properties(in(d.packet))
	for d.next() {
		switch d.prop.id {
		case propReasonString:
			reason = string(d.prop.data)
		case propUserProperty:
			user.add(d)
		}
	}
	return reason, user.properties()
}

func (p *Ack) append(dst []byte, t Type, v Version) []byte {
	dst = begin(dst, t)
	if v != V5 || p.Code == Success && !p.explained() { // the packet identifier alone
		dst = append(dst, 2)
		return binary.BigEndian.AppendUint16(dst, p.PacketID)
	}

	body := len(dst)
	dst = binary.BigEndian.AppendUint16(dst, p.PacketID)
	dst = append(dst, byte(p.Code))
	if p.explained() {
		dst = appendExplanation(dst, p.ReasonString, p.UserProperties)
	}
	return finish(dst, body)
}

func (p *Ack) explained() bool { return p.ReasonString != "" || len(p.UserProperties) > 0 }

func appendExplanation(dst []byte, reason string, user UserProperties) []byte {
	start := len(dst)
	dst = appendOptional(dst, propReasonString, reason)
	dst = append(dst, user...)
	return finish(dst, start)
}

// Puback acknowledges a PUBLISH at QoS 1.
type Puback Ack

// Type implements Packet.
func (*Puback) Type() Type { return TypePuback }

// Append implements Packet.
func (p *Puback) Append(dst []byte, v Version) []byte { return (*Ack)(p).append(dst, TypePuback, v) }

// Pubrec acknowledges the receipt of a PUBLISH at QoS 2.
type Pubrec Ack

// Type implements Packet.
func (*Pubrec) Type() Type { return TypePubrec }

// Append implements Packet.
func (p *Pubrec) Append(dst []byte, v Version) []byte { return (*Ack)(p).append(dst, TypePubrec, v) }

// Pubrel answers a PUBREC: the sender will not send the message again.
type Pubrel Ack

// Type implements Packet.
func (*Pubrel) Type() Type { return TypePubrel }

// Append implements Packet.
func (p *Pubrel) Append(dst []byte, v Version) []byte { return (*Ack)(p).append(dst, TypePubrel, v) }

// Pubcomp answers a PUBREL. The packet identifier is free again.
type Pubcomp Ack

// Type implements Packet.
func (*Pubcomp) Type() Type { return TypePubcomp }

// Append implements Packet.
func (p *Pubcomp) Append(dst []byte, v Version) []byte { return (*Ack)(p).append(dst, TypePubcomp, v) }
