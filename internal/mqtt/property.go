package mqtt

import (
	"encoding/binary"
	"iter"
	"slices"
)

// propertyID is the identifier of an MQTT 5 property. It is a variable byte integer on the wire,
// but all values fit into a byte.
type propertyID byte

const (
	propPayloadFormat       propertyID = 0x01
	propMessageExpiry       propertyID = 0x02
	propContentType         propertyID = 0x03
	propResponseTopic       propertyID = 0x08
	propCorrelationData     propertyID = 0x09
	propSubscriptionID      propertyID = 0x0B
	propSessionExpiry       propertyID = 0x11
	propAssignedClientID    propertyID = 0x12
	propServerKeepAlive     propertyID = 0x13
	propAuthMethod          propertyID = 0x15
	propAuthData            propertyID = 0x16
	propRequestProblemInfo  propertyID = 0x17
	propWillDelay           propertyID = 0x18
	propRequestResponseInfo propertyID = 0x19
	propResponseInfo        propertyID = 0x1A
	propServerReference     propertyID = 0x1C
	propReasonString        propertyID = 0x1F
	propReceiveMaximum      propertyID = 0x21
	propTopicAliasMaximum   propertyID = 0x22
	propTopicAlias          propertyID = 0x23
	propMaximumQoS          propertyID = 0x24
	propRetainAvailable     propertyID = 0x25
	propUserProperty        propertyID = 0x26
	propMaximumPacketSize   propertyID = 0x27
	propWildcardsAvailable  propertyID = 0x28
	propIDsAvailable        propertyID = 0x29
	propSharedAvailable     propertyID = 0x2A
	propEnd                 propertyID = 0x2B
)

// propertyKind is the encoding of a property's value, with restrictions.
type propertyKind uint8

const (
	kindBit      propertyKind = iota + 1 // a byte that is 0 or 1
	kindUint16                           // two byte integer
	kindUint32                           // four byte integer
	kindVarint                           // variable byte integer
	kindBinary                           // binary data
	kindText                             // UTF-8 encoded string
	kindPair                             // UTF-8 string pair
	kindMask     = 0x0f
	kindNonZero  = 0x10 // 0 is invalid
	kindRepeated = 0x20 // may be repeated
)

// inMessage is the scope of the properties that a server forwards unaltered to subscribers. A scope
// lists where a property may occur.
var inMessage = in(TypePublish) | inWill | inForward

// properties has the kind and the scope of every property (section 2.2.2.2 of MQTT 5.0). A
// subscription identifier may be repeated only in PUBLISH, so the decoder of SUBSCRIBE has its
// own check.
var properties = [propEnd]struct {
	kind  propertyKind
	where scope
}{
	propPayloadFormat:       {kindBit, inMessage},
	propMessageExpiry:       {kindUint32, in(TypePublish) | inWill},
	propContentType:         {kindText, inMessage},
	propResponseTopic:       {kindText, inMessage},
	propCorrelationData:     {kindBinary, inMessage},
	propSubscriptionID:      {kindVarint | kindNonZero | kindRepeated, in(TypePublish, TypeSubscribe)},
	propSessionExpiry:       {kindUint32, in(TypeConnect, TypeConnack, TypeDisconnect)},
	propAssignedClientID:    {kindText, in(TypeConnack)},
	propServerKeepAlive:     {kindUint16, in(TypeConnack)},
	propAuthMethod:          {kindText, in(TypeConnect, TypeConnack, TypeAuth)},
	propAuthData:            {kindBinary, in(TypeConnect, TypeConnack, TypeAuth)},
	propRequestProblemInfo:  {kindBit, in(TypeConnect)},
	propWillDelay:           {kindUint32, inWill},
	propRequestResponseInfo: {kindBit, in(TypeConnect)},
	propResponseInfo:        {kindText, in(TypeConnack)},
	propServerReference:     {kindText, in(TypeConnack, TypeDisconnect)},
	propReasonString: {kindText, in(TypeConnack, TypePuback, TypePubrec, TypePubrel, TypePubcomp, TypeSuback,
		TypeUnsuback, TypeDisconnect, TypeAuth)},
	propReceiveMaximum:    {kindUint16 | kindNonZero, in(TypeConnect, TypeConnack)},
	propTopicAliasMaximum: {kindUint16, in(TypeConnect, TypeConnack)},
	propTopicAlias:        {kindUint16 | kindNonZero, in(TypePublish)},
	propMaximumQoS:        {kindBit, in(TypeConnack)},
	propRetainAvailable:   {kindBit, in(TypeConnack)},
	propUserProperty: {kindPair | kindRepeated, inMessage | in(TypeConnect, TypeConnack, TypePuback, TypePubrec,
		TypePubrel, TypePubcomp, TypeSubscribe, TypeSuback, TypeUnsubscribe, TypeUnsuback, TypeDisconnect, TypeAuth)},
	propMaximumPacketSize:  {kindUint32 | kindNonZero, in(TypeConnect, TypeConnack)},
	propWildcardsAvailable: {kindBit, in(TypeConnack)},
	propIDsAvailable:       {kindBit, in(TypeConnack)},
	propSharedAvailable:    {kindBit, in(TypeConnack)},
}

// property is one decoded property. decoder.next stores it in decoder.prop.
type property struct {
	id     propertyID
	number uint32 // value of a number
	data   []byte // value of a string or binary data
	raw    []byte // the whole property in wire form
}

// properties starts to decode a property list in the given scope. MQTT 3 has none. The caller then
// calls next until it returns false.
func (d *decoder) properties(where scope) {
	var section []byte
	if d.version == V5 {
		section = d.bytes(int(d.varint()))
		if d.lenient {
			section = validProperties(section, where)
		}
	}

	d.after = d.rest
	d.rest = section
	d.where = where
	d.seen = 0
}

// next decodes and checks a property. It returns false at the end of the list, and after an error.
func (d *decoder) next() bool {
	if len(d.rest) == 0 {
		d.rest = d.after
		d.after = nil
		return false
	}

	id := propertyID(d.rest[0])
	switch {
	case id >= propEnd || properties[id].where&d.where == 0:
		d.malformed("property not known for this packet")
	case d.has(id) && properties[id].kind&kindRepeated == 0:
		d.fail(ProtocolError, "a property occurs more than once")
	default:
		d.seen |= 1 << id
		start := d.rest
		d.prop = property{id: id}
		d.value(properties[id].kind)
		d.prop.raw = start[:len(start)-len(d.rest)]
	}
	return d.err == nil
}

// has reports whether the property has occurred.
func (d *decoder) has(id propertyID) bool { return d.seen&(1<<id) != 0 }

// value decodes the property at the start of d.rest, including its identifier.
func (d *decoder) value(kind propertyKind) {
	d.byte() // the identifier

	p := &d.prop
	switch kind & kindMask {
	case kindBit:
		p.number = uint32(d.byte())
	case kindUint16:
		p.number = uint32(d.uint16())
	case kindUint32:
		p.number = d.uint32()
	case kindVarint:
		p.number = d.varint()
	case kindBinary:
		p.data = d.binary()
	case kindText:
		p.data = d.text()
	case kindPair:
		d.pairs()
	}

	if d.err == nil {
		d.checkValue(kind)
	}
}

// pairs decodes a string pair [MQTT-1.5.7-1] and all user properties that directly follow it. One
// tight loop is faster than a call of next for each, and a packet may have a million of them.
func (d *decoder) pairs() {
	b := d.rest
	at := 0
	for {
		for range 2 { // the name and the value
			end := at + 2
			if end <= len(b) && b[at]|b[at+1] != 0 {
				end += int(binary.BigEndian.Uint16(b[at:]))
			}
			if end > len(b) || end > at+2 && !validText(b[at+2:end]) {
				d.rest = b[at:]
				d.text() // decode it again to record the error
				return
			}
			at = end
		}

		if at == len(b) || propertyID(b[at]) != propUserProperty {
			d.rest = b[at:]
			return
		}
		at++
	}
}

func (d *decoder) checkValue(kind propertyKind) {
	switch p := &d.prop; {
	case kind&kindMask == kindBit && p.number > 1:
		d.fail(ProtocolError, "property is neither 0 nor 1")
	case kind&kindNonZero != 0 && p.number == 0 && p.id == propTopicAlias: // [MQTT-3.3.2-8]
		d.fail(TopicAliasInvalid, "topic alias must not be 0")
	case kind&kindNonZero != 0 && p.number == 0:
		d.fail(ProtocolError, "a property has the forbidden value 0")
	case p.id == propResponseTopic && !validTopic(p.data): // [MQTT-3.3.2-14]
		d.fail(TopicNameInvalid, "response topic empty or with wildcards")
	case p.id == propAuthMethod && len(p.data) == 0:
		d.fail(BadAuthenticationMethod, "authentication method without a name")
	}
}

// propertyList holds a decoded list of properties by identifier. An absent property has the
// zero value.
type propertyList struct {
	number [propEnd]uint32
	data   [propEnd][]byte
	user   UserProperties
}

// decode decodes a list in which only user properties may be repeated.
func (l *propertyList) decode(d *decoder, where scope) {
	var user collector
	d.properties(where)
	for d.next() {
		if p := &d.prop; p.id == propUserProperty {
			user.add(d)
		} else {
			l.number[p.id] = p.number
			l.data[p.id] = orNil(p.data)
		}
	}
	l.user = user.properties()
}

func (l *propertyList) text(id propertyID) string { return string(l.data[id]) }

// collector collects properties in wire form. It does not copy them as long as they are contiguous.
type collector struct {
	wire      []byte
	following int // number of bytes that follow c.wire in the packet's property list
	copied    bool
}

// add appends the property that d has just decoded.
func (c *collector) add(d *decoder) {
	n := len(c.wire)
	raw := d.prop.raw
	switch {
	case n == 0:
		c.wire = raw
	case !c.copied && c.following == len(raw)+len(d.rest): // raw directly follows c.wire
		c.wire = c.wire[:n+len(raw)]
	default:
		if !c.copied {
			c.wire = slices.Clip(c.wire) // append must copy, and not overwrite the packet
			c.copied = true
		}
		c.wire = append(c.wire, raw...)
	}
	c.following = len(d.rest)
}

func (c *collector) properties() []byte { return slices.Clip(c.wire) }

// UserProperties has user properties in wire form and in order: each is its identifier 0x26, its
// name and its value.
type UserProperties []byte

// Add returns u with one more property. Name and value must be UTF-8 without U+0000.
func (u UserProperties) Add(name, value string) UserProperties {
	u = append(u, byte(propUserProperty))
	u = appendBlock(u, name)
	return appendBlock(u, value)
}

// Get returns the value of the first property with this name, or "".
func (u UserProperties) Get(name string) string {
	for other, value := range u.All() {
		if other == name {
			return value
		}
	}
	return ""
}

// All returns the properties in order, up to the first malformed one.
func (u UserProperties) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		d := decoder{rest: u}
		for len(d.rest) > 0 {
			id := d.byte()
			name := d.string()
			value := d.string()
			if d.err != nil || propertyID(id) != propUserProperty || !yield(name, value) {
				return
			}
		}
	}
}

func appendUint16(dst []byte, id propertyID, v uint16) []byte {
	dst = append(dst, byte(id))
	return binary.BigEndian.AppendUint16(dst, v)
}

func appendUint32(dst []byte, id propertyID, v uint32) []byte {
	dst = append(dst, byte(id))
	return binary.BigEndian.AppendUint32(dst, v)
}

// The following functions append a property unless it has its default value.

func appendOptional16(dst []byte, id propertyID, v uint16) []byte {
	if v == 0 {
		return dst
	}
	return appendUint16(dst, id, v)
}

func appendOptional32(dst []byte, id propertyID, v uint32) []byte {
	if v == 0 {
		return dst
	}
	return appendUint32(dst, id, v)
}

func appendOptional[T string | []byte](dst []byte, id propertyID, v T) []byte {
	if len(v) == 0 {
		return dst
	}
	dst = append(dst, byte(id))
	return appendBlock(dst, v)
}

func appendUnless(dst []byte, id propertyID, v, absent bool) []byte {
	if v == absent {
		return dst
	}
	return append(dst, byte(id), bit(v, 1))
}

func appendReceiveMaximum(dst []byte, v uint16) []byte {
	if v == defaultReceiveMaximum {
		return dst
	}
	return appendOptional16(dst, propReceiveMaximum, v)
}
