package mqtt

import "cmp"

// Connack answers a CONNECT. Its zero value accepts the client.
type Connack struct {
	SessionPresent bool // only with Success [MQTT-3.2.2-6]; not in MQTT 3.1
	Code           ReasonCode

	HasSessionExpiry bool
	SessionExpiry    uint32 // seconds; if HasSessionExpiry is false, the client's value applies
	ReceiveMaximum   uint16 // never 0 when decoded; 65,535 if the property is absent
	HasMaximumQoS    bool
	MaximumQoS       byte // 0 or 1; without HasMaximumQoS it is 2
	// RetainUnavailable, WildcardsUnavailable, IDsUnavailable and SharedUnavailable say what
	// the server does not support: retained messages, wildcards, subscription identifiers,
	// shared subscriptions.
	RetainUnavailable    bool
	WildcardsUnavailable bool
	IDsUnavailable       bool
	SharedUnavailable    bool
	MaximumPacketSize    uint32 // bytes; 0: no limit
	AssignedClientID     string
	TopicAliasMaximum    uint16
	HasServerKeepAlive   bool
	ServerKeepAlive      uint16 // seconds; without HasServerKeepAlive the client's value applies
	ResponseInfo         string
	ServerReference      string
	ReasonString         string
	AuthMethod           string
	AuthData             []byte
	UserProperties       UserProperties
}

// Type implements Packet.
func (*Connack) Type() Type { return TypeConnack }

func (d *decoder) connack() *Connack {
	p := &Connack{}
	flags := d.byte()
	if d.version != V31 {
		p.SessionPresent = flags&1 != 0
		if flags > 1 { // [MQTT-3.2.2-1]
			d.malformed("reserved acknowledge flags are set")
		}
	}

	p.Code = d.connackCode()
	if p.SessionPresent && p.Code != Success {
		d.fail(ProtocolError, "session present in spite of an error")
	}

	d.connackProperties(p)
	return p
}

func (d *decoder) connackCode() ReasonCode {
	if d.version == V5 {
		return d.reason()
	}
	c := d.byte()
	if int(c) >= len(returnCodes) {
		d.malformed("unknown return code")
		return 0
	}
	return returnCodes[c]
}

func (d *decoder) connackProperties(p *Connack) {
	var list propertyList
	list.decode(d, inConnack)
	unavailable := func(id propertyID) bool { return d.has(id) && list.number[id] == 0 }

	p.HasSessionExpiry = d.has(propSessionExpiry)
	p.SessionExpiry = list.number[propSessionExpiry]
	p.ReceiveMaximum = cmp.Or(uint16(list.number[propReceiveMaximum]), defaultReceiveMaximum)
	p.HasMaximumQoS = d.has(propMaximumQoS)
	p.MaximumQoS = byte(list.number[propMaximumQoS])
	p.RetainUnavailable = unavailable(propRetainAvailable)
	p.WildcardsUnavailable = unavailable(propWildcardsAvailable)
	p.IDsUnavailable = unavailable(propIDsAvailable)
	p.SharedUnavailable = unavailable(propSharedAvailable)
	p.MaximumPacketSize = list.number[propMaximumPacketSize]
	p.TopicAliasMaximum = uint16(list.number[propTopicAliasMaximum])
	p.HasServerKeepAlive = d.has(propServerKeepAlive)
	p.ServerKeepAlive = uint16(list.number[propServerKeepAlive])
	p.AssignedClientID = list.text(propAssignedClientID)
	p.ResponseInfo = list.text(propResponseInfo)
	p.ServerReference = list.text(propServerReference)
	p.ReasonString = list.text(propReasonString)
	p.AuthMethod = list.text(propAuthMethod)
	p.AuthData = list.data[propAuthData]
	p.UserProperties = list.user
}

// Append implements Packet. If version v cannot express the packet's code, it appends nothing:
// close the connection without a CONNACK [MQTT-3.2.2-6 of 3.1.1].
func (p *Connack) Append(dst []byte, v Version) []byte {
	present := bit(p.SessionPresent && p.Code == Success && v != V31, 1)
	switch v {
	case V31, V311:
		if code, ok := p.Code.ReturnCode(); ok {
			dst = begin(dst, TypeConnack)
			return append(dst, 2, present, code)
		}
	case V5:
		dst = begin(dst, TypeConnack)
		body := len(dst)
		dst = append(dst, present, byte(p.Code))
		dst = p.appendProperties(dst)
		return finish(dst, body)
	}
	return dst
}

func (p *Connack) appendProperties(dst []byte) []byte {
	start := len(dst)
	if p.HasSessionExpiry {
		dst = appendUint32(dst, propSessionExpiry, p.SessionExpiry)
	}
	dst = appendReceiveMaximum(dst, p.ReceiveMaximum)
	if p.HasMaximumQoS {
		dst = append(dst, byte(propMaximumQoS), p.MaximumQoS)
	}
	dst = appendUnless(dst, propRetainAvailable, !p.RetainUnavailable, true)
	dst = appendOptional32(dst, propMaximumPacketSize, p.MaximumPacketSize)
	dst = appendOptional(dst, propAssignedClientID, p.AssignedClientID)
	dst = appendOptional16(dst, propTopicAliasMaximum, p.TopicAliasMaximum)
	dst = appendOptional(dst, propReasonString, p.ReasonString)
	dst = append(dst, p.UserProperties...)
	dst = appendUnless(dst, propWildcardsAvailable, !p.WildcardsUnavailable, true)
	dst = appendUnless(dst, propIDsAvailable, !p.IDsUnavailable, true)
	dst = appendUnless(dst, propSharedAvailable, !p.SharedUnavailable, true)
	if p.HasServerKeepAlive {
		dst = appendUint16(dst, propServerKeepAlive, p.ServerKeepAlive)
	}
	dst = appendOptional(dst, propResponseInfo, p.ResponseInfo)
	dst = appendOptional(dst, propServerReference, p.ServerReference)
	dst = appendOptional(dst, propAuthMethod, p.AuthMethod)
	dst = appendOptional(dst, propAuthData, p.AuthData)
	return finish(dst, start)
}
