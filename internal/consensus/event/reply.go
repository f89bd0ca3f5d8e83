package event

import "encoding/binary"

// The events of a reply (Message.Reply) have a packed form on the wire. It leaves out the hash of the
// payload, and names a parent that is in the same reply by its distance. An event without payload then
// has a third of its size, and such events are most of what a node fetches after it was away.

// packer writes the events of one reply.
type packer struct {
	events []*Event   // those written so far
	places map[ID]int // their indexes
}

// appendHead appends the packed form up to the payload.
func (p *packer) appendHead(e *Event, dst []byte) []byte {
	for _, n := range [...]uint64{uint64(e.Creator), e.Seq, e.BirthRound, uint64(len(e.Parents))} {
		dst = binary.AppendUvarint(dst, n)
	}
	for i := range e.Parents {
		dst = p.appendParent(dst, &e.Parents[i])
	}
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.Time))
	dst = append(dst, e.Coin)
	dst = append(dst, e.Signature[:]...)

	p.places[e.id] = len(p.events)
	p.events = append(p.events, e)
	return binary.AppendUvarint(dst, uint64(len(e.Payload)))
}

func (p *packer) appendParent(dst []byte, parent *Parent) []byte {
	// A faulty creator may describe a parent wrongly, and its signature covers that description.
	place, ok := p.places[parent.ID]
	if ok && p.events[place].AsParent() == *parent {
		return binary.AppendUvarint(dst, uint64(len(p.events)-place))
	}
	return parent.append(append(dst, 0))
}

// decodePacked reads the next event of the reply m.
func (m *Message) decodePacked(b []byte, domain Domain) (*Event, []byte, error) {
	d := newDecoder(b)
	e := &Event{Creator: d.member(), Seq: d.Uvarint(), BirthRound: d.Uvarint()}
	d.Each(MaxMembers, func() { e.Parents = append(e.Parents, d.packedParent(m.Events)) })
	e.Time = int64(binary.BigEndian.Uint64(d.Fixed(8)))
	e.Coin = d.Byte()
	e.Signature = Signature(d.Fixed(len(e.Signature)))
	e.Payload = d.Block(MaxPayload)
	if d.Err != nil {
		return nil, nil, d.Err
	}
	return e, d.Rest, e.Seal(domain)
}

func (d *decoder) packedParent(earlier []*Event) Parent {
	distance := d.count(uint64(len(earlier)))
	if distance == 0 || d.Err != nil {
		return d.parent()
	}
	return earlier[len(earlier)-distance].AsParent()
}
