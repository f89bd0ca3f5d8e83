package mqtt

import "unicode/utf8"

// Forwarded has the decoded properties of Publish.Forward and Will.Forward, which a server passes
// on unaltered [MQTT-3.3.2-4] [MQTT-3.3.2-15] [MQTT-3.3.2-16] [MQTT-3.3.2-17] [MQTT-3.3.2-20].
type Forwarded struct {
	Text            bool // the payload is UTF-8 text (payload format indicator 1)
	ContentType     string
	ResponseTopic   string
	CorrelationData []byte
	UserProperties  UserProperties
}

// ParseForward decodes properties in wire form, without a preceding length. It returns an *Error
// for properties that no PUBLISH can have. Byte slices in the result refer to b.
func ParseForward(b []byte) (Forwarded, error) {
	var f Forwarded
	var user collector
	d := forwardDecoder(b)
	for d.next() {
		switch d.prop.id {
		case propPayloadFormat:
			f.Text = d.prop.number == 1
		case propContentType:
			f.ContentType = string(d.prop.data)
		case propResponseTopic:
			f.ResponseTopic = string(d.prop.data)
		case propCorrelationData:
			f.CorrelationData = orNil(d.prop.data)
		case propUserProperty:
			user.add(&d)
		}
	}

	f.UserProperties = user.properties()
	if d.err != nil {
		return Forwarded{}, d.err
	}
	return f, nil
}

// CheckForward reports whether ParseForward accepts b, without allocating.
func CheckForward(b []byte) bool {
	d := forwardDecoder(b)
	for d.next() {
	}
	return d.err == nil
}

// FitsPayload reports whether the payload matches the properties: with payload format indicator 1
// it must be valid UTF-8 (section 3.3.2.3.2), which may contain U+0000. It does not allocate.
func FitsPayload(forward, payload []byte) bool {
	if len(forward) == 0 || len(payload) < len(forward) && utf8.Valid(payload) {
		return true // no need to decode the properties: there are none, or the payload is valid UTF-8 anyway
	}

	d := forwardDecoder(forward)
	for d.next() {
		if d.prop.id == propPayloadFormat {
			return d.prop.number == 0 || utf8.Valid(payload)
		}
	}
	return true
}

func forwardDecoder(b []byte) decoder { return decoder{rest: b, packet: TypePublish, where: inForward} }

// Append appends the properties in wire form, without a preceding length.
func (f *Forwarded) Append(dst []byte) []byte {
	dst = appendUnless(dst, propPayloadFormat, f.Text, false)
	dst = appendOptional(dst, propContentType, f.ContentType)
	dst = appendOptional(dst, propResponseTopic, f.ResponseTopic)
	dst = appendOptional(dst, propCorrelationData, f.CorrelationData)
	return append(dst, f.UserProperties...)
}

// CutUserProperties returns a copy of valid forwarded properties without the user properties for
// which cut returns true. The others keep their order.
func CutUserProperties(forward []byte, cut func(name, value string) bool) (rest []byte) {
	d := forwardDecoder(forward)
	for d.next() {
		if d.prop.id != propUserProperty {
			rest = append(rest, d.prop.raw...)
			continue
		}
		for name, value := range UserProperties(d.prop.raw).All() {
			if !cut(name, value) {
				rest = UserProperties(rest).Add(name, value)
			}
		}
	}
	return rest
}
