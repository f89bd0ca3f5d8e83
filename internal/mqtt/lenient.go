package mqtt

// Lenient makes r accept as much as it can of a packet that breaks the rules. A client needs that, because a server would send a
// refused message again after every reconnect. Invalid properties are dropped, and any reason code and topic name are accepted. It
// returns r.
func (r *Reader) Lenient() *Reader {
	r.lenient = true
	return r
}

// validProperties returns a copy of a property list without the properties that are invalid in the scope. The length of an unknown
// property is unknown too, so those after it are lost.
func validProperties(list []byte, where scope) (valid []byte) {
	var seen uint64
	for all := (decoder{rest: list}); len(all.rest) > 0; {
		start := all.rest
		if !all.skipProperty() {
			break
		}
		raw := start[:len(start)-len(all.rest)]
		if one := (decoder{rest: raw, where: where, seen: seen}); one.next() {
			valid, seen = append(valid, raw...), one.seen
		}
	}
	return valid
}

// skipProperty skips one property without checking its value, and reports whether it could.
func (d *decoder) skipProperty() bool {
	id := propertyID(d.byte())
	if id >= propEnd {
		return false
	}
	switch properties[id].kind & kindMask {
	case kindBit:
		d.byte()
	case kindUint16:
		d.uint16()
	case kindUint32:
		d.uint32()
	case kindVarint:
		d.varint()
	case kindBinary, kindText:
		d.binary()
	case kindPair:
		d.binary()
		d.binary()
	default:
		return false
	}
	return d.err == nil
}
