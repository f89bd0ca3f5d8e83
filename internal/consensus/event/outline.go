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
	for _, n := range [...]uint64{uint64(e.Creator), e.Seq, e.BirthRound, uint64(len(e.Parents))} {
		dst = binary.AppendUvarint(dst, n)
	}
	for i := range e.Parents {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(e.Parents[i].Creator)), e.Parents[i].Seq)
	}
	dst = append(binary.BigEndian.AppendUint64(dst, uint64(e.Time)), e.Coin)
	dst = append(append(dst, e.id[:]...), e.Signature[:]...)
	return binary.AppendUvarint(dst, uint64(len(e.Payload)))
}

func decodeOutline(b []byte, _ Domain) (*Event, []byte, error) {
	d := newDecoder(b)
	e := &Event{Creator: d.member(), Seq: d.Uvarint(), BirthRound: d.Uvarint()}
	d.Each(MaxMembers, func() { e.Parents = append(e.Parents, Parent{Creator: d.member(), Seq: d.Uvarint()}) })
	e.Time = int64(binary.BigEndian.Uint64(d.Fixed(8)))
	e.Coin = d.Byte()
	e.id = d.id()
	e.Signature, e.Payload = Signature(d.Fixed(len(e.Signature))), d.Block(MaxOutlinePayload)
	return e, d.Rest, d.Err
}

// FillIn returns the event of which e is the outline, if these are its parents. Otherwise it
// returns nil.
func (e *Event) FillIn(parents []Parent, domain Domain) *Event {
	whole := *e
	whole.Parents = parents
	if whole.Seal(domain) != nil || whole.id != e.id {
		return nil
	}
	return &whole
}
