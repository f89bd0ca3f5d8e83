package command

import (
	"bytes"
	"math"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/limit"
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
	Direct    bool // the message goes only to the client that its topic names
	lent      bool // the message points into memory that the caller will reuse, see Machine.Lend
	expired   bool // see Expired; such a message is never stored
	lag       byte // in seconds; see Lag
}

// DetachIfSmall copies a message out of its command if it takes less than half of the command's
// length. It would otherwise keep the whole command in memory, uncounted.
func (m *Message) DetachIfSmall(length int) {
	if len(m.Properties)+len(m.Payload) < length/2 {
		m.Detach()
	}
}

// Deadline returns when the message expires if its expiry interval starts at since, or MaxInt64 if
// it never does.
func (m *Message) Deadline(since int64) int64 {
	if !m.HasExpiry {
		return math.MaxInt64
	}
	return After(After(since, uint32(m.lag)), m.Expiry)
}

// Size returns the size of the message that counts towards Limits.
func (m *Message) Size() int {
	return len(m.Topic) + len(m.Payload) + len(m.Properties) + m.Sender.size() + limit.MessageOverhead
}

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

// HasInstruction reports whether an instruction is among the message's properties. The names are
// part of the machine level, so they must not grow with mqtt.IsInstruction.
//
// A correct node takes the instructions out of a message's properties. If a captured one left them
// in, a subscriber that passes the message on would give them in its own user's name.
func (m *Message) HasInstruction() bool {
	if !bytes.Contains(m.Properties, []byte("foxmq-")) {
		return false
	}

	forwarded, _ := mqtt.ParseForward(m.Properties) // the decoder has checked them
	for name := range forwarded.UserProperties.All() {
		switch name {
		case mqtt.IfProperty, mqtt.OnceProperty, mqtt.ReplyProperty, mqtt.DelayProperty,
			mqtt.AtProperty, mqtt.TimerProperty, mqtt.CancelProperty, mqtt.UntilProperty:
			return true
		}
	}
	return false
}

// Position is the position in the stream at which a message was published. Index is 0 if
// the position is unknown, because the message was queued before the state machine
// reached level.Positions.
type Position struct {
	Index  uint64
	Gaps   int64  // Result.Gaps at that index
	Number uint32 // the message's number among the messages of that index
}
