package mqtt

// Disconnect is the last packet on a connection. In MQTT 3 it has no fields, and servers do not
// send it.
type Disconnect struct {
	Code             ReasonCode
	HasSessionExpiry bool
	SessionExpiry    uint32 // seconds; only with HasSessionExpiry, and only from a client [MQTT-3.14.2-2]
	ReasonString     string
	ServerReference  string // only from a server
	UserProperties   UserProperties
}

// Type implements Packet.
func (*Disconnect) Type() Type { return TypeDisconnect }

// disconnect decodes a DISCONNECT. In MQTT 5 the property length may be missing, and also the code
// if it is NormalDisconnection (section 3.14.2.1).
func (d *decoder) disconnect() *Disconnect {
	p := &Disconnect{}
	if d.version == V5 && len(d.rest) > 0 {
		p.Code = d.reason()
		if len(d.rest) > 0 {
			d.disconnectProperties(p)
		}
	}
	return p
}

func (d *decoder) disconnectProperties(p *Disconnect) {
	var list propertyList
	list.decode(d, inDisconnect)

	p.HasSessionExpiry = d.has(propSessionExpiry)
	p.SessionExpiry = list.number[propSessionExpiry]
	p.ReasonString = list.text(propReasonString)
	p.ServerReference = list.text(propServerReference)
	p.UserProperties = list.user
}

// Append implements Packet.
func (p *Disconnect) Append(dst []byte, v Version) []byte {
	dst = begin(dst, TypeDisconnect)
	body := len(dst)
	if v == V5 {
		dst = append(dst, byte(p.Code))
		start := len(dst)
		if p.HasSessionExpiry {
			dst = appendUint32(dst, propSessionExpiry, p.SessionExpiry)
		}
		dst = appendOptional(dst, propReasonString, p.ReasonString)
		dst = append(dst, p.UserProperties...)
		dst = appendOptional(dst, propServerReference, p.ServerReference)

		// Without properties, leave out their length, and also the code if it is the default.
		if len(dst) > start {
			dst = finish(dst, start)
		} else if p.Code == NormalDisconnection {
			dst = dst[:body]
		}
	}
	return finish(dst, body)
}
