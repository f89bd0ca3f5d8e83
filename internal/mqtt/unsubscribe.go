package mqtt

import "encoding/binary"

// Unsubscribe ends at least one subscription.
type Unsubscribe struct {
	PacketID       uint16
	Filters        []string // not checked to be valid topic filters
	UserProperties UserProperties
}

// Type implements Packet.
func (*Unsubscribe) Type() Type { return TypeUnsubscribe }

func (d *decoder) unsubscribe() *Unsubscribe {
	p := &Unsubscribe{PacketID: d.packetID()}
	_, p.UserProperties = d.explanation()

	if len(d.rest) == 0 { // [MQTT-3.10.3-2]
		d.fail(ProtocolError, "no topic filter")
	}
	for len(d.rest) > 0 {
		d.checkFilters(len(p.Filters))
		p.Filters = append(p.Filters, d.string())
	}
	return p
}

// Append implements Packet.
func (p *Unsubscribe) Append(dst []byte, v Version) []byte {
	dst = begin(dst, TypeUnsubscribe)
	body := len(dst)
	dst = binary.BigEndian.AppendUint16(dst, p.PacketID)
	if v == V5 {
		dst = appendExplanation(dst, "", p.UserProperties)
	}

	for _, filter := range p.Filters {
		dst = appendBlock(dst, filter)
	}
	return finish(dst, body)
}

// Unsuback answers an UNSUBSCRIBE, with a code for each topic filter in the same order
// [MQTT-3.11.3-1]. MQTT 3 has the packet identifier only.
type Unsuback Suback

// Type implements Packet.
func (*Unsuback) Type() Type { return TypeUnsuback }

func (d *decoder) unsuback() *Unsuback {
	p := &Unsuback{PacketID: d.packetID()}
	if d.version == V5 {
		p.ReasonString, p.UserProperties = d.explanation()
		p.Codes = d.reasons()
	}
	return p
}

// Append implements Packet.
func (p *Unsuback) Append(dst []byte, v Version) []byte {
	if v != V5 {
		p = &Unsuback{PacketID: p.PacketID}
	}
	return (*Suback)(p).append(dst, TypeUnsuback, v)
}
