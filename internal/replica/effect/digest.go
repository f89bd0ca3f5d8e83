package effect

import (
	"encoding/binary"
	"hash"
	"hash/crc32"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/codec"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// AppendDigest appends a short digest of the outcome and the effects, for comparing results between
// nodes. Messages are represented by a checksum, which detects errors but not attacks. It does not
// allocate if dst has enough capacity and no message is large.
//
// If the transaction has a leaf in the Merkle tree, the digest leaves out the messages that are
// already hashed into that leaf.
func (r *Result) AppendDigest(dst []byte) []byte {
	dst, _ = r.StreamDigest(dst, nil)
	return dst
}

// digestPiece is the size in bytes from which StreamDigest empties its buffer.
const digestPiece = 64 << 10

// StreamDigest is like AppendDigest, but keeps packed effects from growing dst: it moves the
// contents of dst to h from time to time, unless h is nil. It also returns the digest's size.
func (r *Result) StreamDigest(dst []byte, h hash.Hash) (rest []byte, size int) {
	d := digest{buffer: append(dst, byte(r.Outcome))}
	if r.InTree {
		d.covered = r.Index
	}
	d.numbers(uint64(r.EffectCount()))
	for i := range r.Effects {
		switch e := &r.Effects[i]; {
		case r.InTree && e.Kind == Deliver:
			d.buffer = append(d.buffer, byte(Deliver))
		case e.Kind == PackedSends || e.Kind == PackedJobs:
			size += d.packed(r, e, h)
		default:
			d.effect(e)
		}
	}
	for i := range r.Claims {
		d.claimEvent(&r.Claims[i])
	}
	if a := r.Answer; a != nil {
		d.numbers(a.Index, uint64(a.Number), uint64(a.Failed))
	}
	return d.buffer, size + len(d.buffer) - len(dst)
}

// digest collects fields. Fields are self-delimiting and lists have a length prefix, so that the
// digest is unambiguous.
type digest struct {
	buffer  []byte
	covered uint64           // the index whose messages are already hashed into a leaf of the Merkle tree; 0: none
	last    *command.Message // the last message, cached because most effects of a transaction have the same message
	sum     uint32           // checksum of last

	large map[*command.Message]uint32 // checksums of large messages
}

func (d *digest) numbers(fields ...uint64) { d.buffer = codec.AppendNumbers(d.buffer, fields...) }

// packed adds the effects of a PackedSends or PackedJobs, and returns how many bytes it has moved to h.
func (d *digest) packed(r *Result, packed *Effect, h hash.Hash) (moved int) {
	r.Unpack(packed, func(e *Effect) {
		d.effect(e)
		if h != nil && len(d.buffer) >= digestPiece {
			h.Write(d.buffer)
			moved += len(d.buffer)
			d.buffer = d.buffer[:0]
		}
	})
	return moved
}

func (d *digest) effect(e *Effect) {
	d.buffer = append(d.buffer, byte(e.Kind))
	d.numbers(uint64(e.Conn.Node), e.Conn.Incarnation, e.Conn.Number)
	switch e.Kind {
	case Deliver, Direct, Undeliverable:
		d.message(e.Message)
	case Send, Assign:
		d.delivery(e.Delivery, false)
	case Connected:
		d.session(e.Session)
	case Banned, Unbanned:
		d.ban(e.Ban)
	case Changed, Marked:
		d.entry(e.KeyValue)
	case Subscribed, Unsubscribed:
		d.numbers(uint64(len(e.Codes)))
		for _, code := range e.Codes {
			d.buffer = append(d.buffer, byte(code))
		}
	}
}

func (d *digest) delivery(v *Delivery, received bool) {
	const flagReceived, flagRetain = 1 << 2, 1 << 3 // the two lowest bits are the QoS
	d.buffer = append(d.buffer, v.QoS|codec.Bit(received, flagReceived)|codec.Bit(v.Retain, flagRetain))
	d.numbers(v.Number, uint64(v.Time), uint64(len(v.IDs)))
	for _, id := range v.IDs {
		d.numbers(uint64(id))
	}
	if d.covered != 0 && v.Position.Index == d.covered {
		d.numbers(uint64(v.Position.Number))
	} else {
		d.message(v.Message)
	}
}

// session adds the state of a persistent session, which may be nil.
func (d *digest) session(s *Session) {
	d.buffer = append(d.buffer, codec.Bit(s != nil, 1))
	if s == nil {
		return
	}
	d.buffer = append(d.buffer, codec.Bit(s.Present, 1))
	d.numbers(s.CreatedAt, s.Next, s.Offered, uint64(s.Waiting))
	for _, u := range s.Unfinished {
		d.delivery(u.Delivery, u.Received)
	}
	d.numbers(uint64(len(s.Unreleased)))
	for _, id := range s.Unreleased {
		d.numbers(uint64(id))
	}
}

// ban adds a checksum of the ban.
func (d *digest) ban(b *BanEntry) {
	start := len(d.buffer)
	d.numbers(b.Index, uint64(b.Node), uint64(b.Until))
	d.buffer = b.AppendTo(d.buffer)
	d.buffer = codec.AppendString(d.buffer, b.Reason)
	sum := crc32.Update(0, castagnoli, d.buffer[start:])
	d.buffer = binary.BigEndian.AppendUint32(d.buffer[:start], sum)
}

// entry adds a checksum of the entry.
func (d *digest) entry(e *KeyValue) {
	start := len(d.buffer)
	d.numbers(e.Index, uint64(e.Node))
	d.buffer = codec.AppendString(d.buffer, e.Key)
	sum := crc32.Update(0, castagnoli, d.buffer[start:])
	d.buffer = binary.BigEndian.AppendUint32(d.buffer[:start], crc32.Update(sum, castagnoli, e.Value))
}

// message adds a checksum of the message.
func (d *digest) message(m *command.Message) {
	if m != d.last {
		d.last = m
		d.sum = d.checksum(m)
	}
	d.buffer = binary.BigEndian.AppendUint32(d.buffer, d.sum)
}

// largeMessage is the size in bytes from which a digest remembers a message's checksum. One
// transaction can take the same few messages from thousands of work queues.
const largeMessage = 16 << 10

func (d *digest) checksum(m *command.Message) uint32 {
	if sum, known := d.large[m]; known {
		return sum
	}

	start := len(d.buffer)
	const flagRetain, flagExpiry = 1 << 2, 1 << 3 // the two lowest bits are the QoS
	d.buffer = append(d.buffer, m.QoS|codec.Bit(m.Retain, flagRetain)|codec.Bit(m.HasExpiry, flagExpiry))
	d.buffer = codec.AppendString(d.buffer, m.Topic)
	d.numbers(uint64(m.Expiry), uint64(len(m.Properties)))
	sum := crc32.Update(0, castagnoli, d.buffer[start:])
	sum = crc32.Update(sum, castagnoli, m.Properties)
	sum = crc32.Update(sum, castagnoli, m.Payload)
	d.buffer = d.buffer[:start]

	if m.Size() >= largeMessage {
		if d.large == nil {
			d.large = map[*command.Message]uint32{}
		}
		d.large[m] = sum
	}
	return sum
}

// claimEvent adds a checksum of the event.
func (d *digest) claimEvent(e *ClaimEvent) {
	start := len(d.buffer)
	d.numbers(uint64(e.Kind), uint64(e.Conn.Node), e.Conn.Incarnation, e.Conn.Number, e.Token)
	d.buffer = codec.AppendString(d.buffer, e.Name)
	d.buffer = binary.BigEndian.AppendUint32(d.buffer[:start], crc32.Checksum(d.buffer[start:], castagnoli))
}
