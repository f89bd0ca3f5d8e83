package event

import "encoding/binary"

// The events of a reply (Message.Reply) have a packed form on the wire. It leaves out the hash of
// the payload, and names a parent that is in the same reply by its distance. An event without
// payload then has a third of its size, and such events are most of what a node fetches after it
// was away.

// packer writes or reads the events of one reply.
type packer struct {
	events  []*Event   // those so far
	places  map[ID]int // their indexes
	parents int        // how many they have together
}

func newPacker() *packer { return &packer{places: map[ID]int{}} }

func (p *packer) add(e *Event) {
	p.places[e.id] = len(p.events)
	p.events = append(p.events, e)
	p.parents += len(e.Parents)
}

// distance returns how many events ago a parent came, or 0 if it has to be spelled out. A faulty
// creator may describe a parent wrongly, and its signature covers that description.
func (p *packer) distance(parent *Parent) int {
	place, ok := p.places[parent.ID]
	if !ok || p.events[place].AsParent() != *parent {
		return 0
	}
	return len(p.events) - place
}

// appendHead appends the packed form up to the payload.
func (p *packer) appendHead(e *Event, dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(e.Creator))
	dst = binary.AppendUvarint(dst, e.Seq)
	dst = binary.AppendUvarint(dst, e.BirthRound)

	dst = binary.AppendUvarint(dst, uint64(len(e.Parents)))
	for i := range e.Parents {
		dst = p.appendParent(dst, &e.Parents[i])
	}

	dst = binary.BigEndian.AppendUint64(dst, uint64(e.Time))
	dst = append(dst, e.Coin)
	dst = append(dst, e.Signature[:]...)

	p.add(e)
	return binary.AppendUvarint(dst, uint64(len(e.Payload)))
}

func (p *packer) appendParent(dst []byte, parent *Parent) []byte {
	distance := p.distance(parent)
	dst = binary.AppendUvarint(dst, uint64(distance))
	if distance > 0 {
		return dst
	}
	return parent.append(dst)
}

// decode reads the next event.
func (p *packer) decode(b []byte, domain Domain) (*Event, []byte, error) {
	d := newDecoder(b)
	e := &Event{}
	e.Creator = d.member()
	e.Seq = d.Uvarint()
	e.BirthRound = d.Uvarint()

	mostParents := min(MaxMembers, MaxReplyParents-p.parents)
	e.Parents = make([]Parent, d.count(uint64(mostParents)))
	for i := range e.Parents {
		e.Parents[i] = p.decodeParent(&d)
	}

	e.Time = int64(binary.BigEndian.Uint64(d.Fixed(8)))
	e.Coin = d.Byte()
	e.Signature = Signature(d.Fixed(len(e.Signature)))
	e.Payload = d.Block(MaxPayload)
	if d.Err != nil {
		return nil, nil, d.Err
	}

	if err := e.Seal(domain); err != nil {
		return nil, nil, err
	}
	p.add(e)
	return e, d.Rest, nil
}

func (p *packer) decodeParent(d *decoder) (parent Parent) {
	distance := d.count(uint64(len(p.events)))
	if distance == 0 || d.Err != nil {
		parent = d.parent()
	} else {
		parent = p.events[len(p.events)-distance].AsParent()
	}

	if distance != p.distance(&parent) {
		d.Fail("a parent is not in its shortest form")
	}
	return parent
}
