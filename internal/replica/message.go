package replica

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
)

// Message is an application message as it is ordered and retained. It is immutable.
type Message struct {
	Topic   string
	Payload []byte
	// Properties are the properties that are forwarded unaltered, in MQTT 5 wire form without a
	// length, in the publisher's order: payload format, content type, response topic, correlation
	// data, user properties.
	Properties []byte
	// Sender is set by the state machine when it publishes the message, from level.Senders on. It
	// is nil in older messages.
	Sender *Sender
	// Expiry is the message expiry interval in seconds, counted from the message's consensus time.
	// It is only valid if HasExpiry is true.
	Expiry    uint32
	HasExpiry bool
	QoS       byte
	Retain    bool
	Direct    bool // the message goes only to the client that its topic names (publish.go)
	lent      bool // the message points into memory that the caller will reuse, see Machine.Lend
	expired   bool // see Expired; such a message is never stored
	lag       byte // in seconds; see Lag
}

// deadline returns when the message expires if its expiry interval starts at since, or MaxInt64 if
// it never does.
func (m *Message) deadline(since int64) int64 {
	if !m.HasExpiry {
		return math.MaxInt64
	}
	return after(after(since, uint32(m.lag)), m.Expiry)
}

// size returns the size of the message that counts towards Limits.
func (m *Message) size() int {
	return len(m.Topic) + len(m.Payload) + len(m.Properties) + m.Sender.size() + messageOverhead
}

// Most nodes have no subscriber for most messages. To save a copy, a message may be "lent": it then
// points into the event that carried it.

// Lend gives the state machine memory into which it decodes the next publishes. The messages of
// their Deliver effects may then be lent: they are valid only until the caller reuses that memory
// or the transaction's bytes. Call Keep to use such a message for longer.
func (m *Machine) Lend(space []Publish) { m.loans = space }

// Keep returns the message, or a copy if it is lent.
func (m *Message) Keep() *Message {
	if !m.lent {
		return m
	}
	kept := *m
	kept.Detach()
	return &kept
}

// Detach copies the message's properties and payload, so that it no longer refers to the input that
// it was decoded from.
func (m *Message) Detach() {
	n := len(m.Properties)
	own := bytes.Join([][]byte{m.Properties, m.Payload}, nil) // unlike make, it does not clear the memory first
	m.Properties = nil
	m.Payload = own[n:]
	m.lent = false
	if n > 0 {
		m.Properties = own[:n:n]
	}
}

// decode reads a command. It decodes a Publish into the memory from Lend, if any is left.
func (m *Machine) decode(d *decoder) Command {
	if len(m.loans) == 0 || len(d.Rest) > MaxCommand || m.kindOf(d.Rest) != kindPublish {
		return d.command()
	}

	var arrived, expected int64
	if d.Byte() == kindArrived {
		arrived, expected = d.arrival()
		d.Byte() // kindPublish
	}

	p := &m.loans[0]
	m.loans = m.loans[1:]
	d.owned = true
	*p = Publish{Connection: d.connection(), Message: Message{lent: true}, Arrived: arrived, Expected: expected}
	d.message(&p.Message)
	return p
}

// interner caches recently used topics that were found valid, so that frequent topics are neither
// allocated nor validated again. It does not affect results. The zero value is ready for use. A nil
// interner caches nothing.
type interner struct {
	slots [1 << internBits]string
}

const (
	internBits   = 11
	internLength = 256 // bytes; longer topics are not cached
)

// lookup returns the cached string that equals b.
func (in *interner) lookup(b []byte) (string, bool) {
	if in == nil || len(b) == 0 || len(b) > internLength {
		return "", false
	}
	s := in.slots[internSlot(b)]
	return s, s == string(b)
}

// keep caches s, replacing the string in the same slot.
func (in *interner) keep(s string) {
	if in == nil || len(s) == 0 || len(s) > internLength {
		return
	}
	in.slots[internSlot([]byte(s))] = s
}

// internSlot hashes eight bytes at a time. Colliding topics only make the cache less effective.
func internSlot(b []byte) uint64 {
	// 2⁶⁴ divided by the golden ratio; multiplying by it mixes all bits into the highest ones.
	const odd = 0x9e3779b97f4a7c15
	var h, rest uint64
	for ; len(b) >= 8; b = b[8:] {
		h = bits.RotateLeft64((h^binary.LittleEndian.Uint64(b))*odd, 32)
	}
	for _, c := range b {
		rest = rest<<8 | uint64(c)
	}
	return (h ^ rest) * odd >> (64 - internBits)
}
