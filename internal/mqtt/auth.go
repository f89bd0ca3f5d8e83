package mqtt

// Auth is a step of enhanced authentication. Only MQTT 5 has it.
type Auth struct {
	Code           ReasonCode
	AuthMethod     string
	AuthData       []byte
	ReasonString   string
	UserProperties UserProperties
}

// Type implements Packet.
func (*Auth) Type() Type { return TypeAuth }

// auth decodes an AUTH. It may be empty, which means Success (section 3.15.2.1); otherwise it has a
// method (section 3.15.2.2.2).
func (d *decoder) auth() *Auth {
	p := &Auth{}
	if len(d.rest) == 0 {
		return p
	}

	p.Code = d.reason()
	var list propertyList
	list.decode(d, in(TypeAuth))
	p.AuthMethod = list.text(propAuthMethod)
	p.AuthData = list.data[propAuthData]
	p.ReasonString = list.text(propReasonString)
	p.UserProperties = list.user

	if p.AuthMethod == "" {
		d.fail(ProtocolError, "no authentication method")
	}
	return p
}

// Append implements Packet. MQTT 3 has no such packet, so it appends nothing.
func (p *Auth) Append(dst []byte, v Version) []byte {
	if v != V5 {
		return dst
	}

	dst = begin(dst, TypeAuth)
	body := len(dst)
	if p.Code != Success || p.AuthMethod != "" {
		dst = append(dst, byte(p.Code))
		start := len(dst)
		dst = appendOptional(dst, propAuthMethod, p.AuthMethod)
		dst = appendOptional(dst, propAuthData, p.AuthData)
		dst = appendOptional(dst, propReasonString, p.ReasonString)
		dst = append(dst, p.UserProperties...)
		dst = finish(dst, start)
	}
	return finish(dst, body)
}
