package event

import "encoding/binary"

// An outline is a short form of an event for the wire. It has the event's own ID in place of the
// hashes of its payload and its parents, and names each parent only by creator and sequence number.
// The receiver needs these parents anyway, so it can fill in the rest.
//
// The signature of an outline can be verified at once, since it is over the ID. But no field can be
// trusted until [Event.FillIn] has shown that the ID is their hash.

// MaxOutlinePayload bounds the payload of an outline in bytes. A larger event would gain little.
const MaxOutlinePayload = 2 << 10

// appendOutline appends the outline up to the payload.
func (e *Event) appendOutline(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(e.Creator))
	dst = binary.AppendUvarint(dst, e.Seq)
	dst = binary.AppendUvarint(dst, e.BirthRound)

	dst = binary.AppendUvarint(dst, uint64(len(e.Parents)))
	for i := range e.Parents {
		dst = binary.AppendUvarint(dst, uint64(e.Parents[i].Creator))
		dst = binary.AppendUvarint(dst, e.Parents[i].Seq)
	}

	dst = binary.BigEndian.AppendUint64(dst, uint64(e.Time))
	dst = append(dst, e.Coin)
	dst = append(dst, e.id[:]...)
	dst = append(dst, e.Signature[:]...)
	return binary.AppendUvarint(dst, uint64(len(e.Payload)))
}

func decodeOutline(b []byte, _ Domain) (*Event, []byte, error) {
	d := newDecoder(b)
	e := &Event{}
	e.Creator = d.member()
	e.Seq = d.Uvarint()
	e.BirthRound = d.Uvarint()

	d.Each(MaxMembers, func() {
		var p Parent
		p.Creator = d.member()
		p.Seq = d.Uvarint()
		e.Parents = append(e.Parents, p)
	})

	e.Time = int64(binary.BigEndian.Uint64(d.Fixed(8)))
	e.Coin = d.Byte()
	e.id = d.id()
	e.Signature = Signature(d.Fixed(len(e.Signature)))
	e.Payload = d.Block(MaxOutlinePayload)
	return e, d.Rest, d.Err
}

// FillIn returns the event of which e is the outline, if these are its parents. Otherwise it
// returns nil.
func (e *Event) FillIn(parents []Parent, domain Domain) *Event {
	whole := *e
	whole.Parents = parents
	err := whole.Seal(domain)
	if err != nil || whole.id != e.id {
		return nil
	}
	return &whole
}
