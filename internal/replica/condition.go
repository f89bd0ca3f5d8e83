package replica

import (
	"cmp"
	"math"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// MaxConditions is the maximum number of conditions of a message.
const MaxConditions = 16

// ConditionKind says what a Condition tests.
type ConditionKind byte

// The kinds of conditions.
const (
	IfAbsent  ConditionKind = iota // nothing is retained on Topic
	IfVersion                      // the message that is retained on Topic was published at Index and Number
	IfMine                         // the publisher's connection published the message that is retained on Topic
	IfClaim                        // Topic is the name of a claim, and its current holder has the token Token
	conditionKinds
)

// Condition must hold for a message to be published. It is tested when the PUBLISH is applied, or
// when a will is due.
type Condition struct {
	Kind   ConditionKind
	Topic  string // "" stands for the message's own topic
	Index  uint64
	Number uint32
	Token  uint64
}

// unmet returns the Answer for the first condition that does not hold, or nil if all do.
func (m *Machine) unmet(s *session, conditions []Condition, msg *Message) *Answer {
	for i, c := range conditions {
		c.Topic = cmp.Or(c.Topic, msg.Topic)
		found, _ := m.retained.topics.Get(c.Topic)
		var holds bool
		switch c.Kind {
		case IfAbsent:
			holds = found == nil
		case IfVersion:
			holds = found != nil && found.Index == c.Index && found.Number == c.Number
		case IfMine:
			holds = found != nil && found.Message.Sender != nil && *found.Message.Sender == *m.senderOf(s)
		case IfClaim:
			holds, found = m.heldWith(c.Topic, c.Token), nil
		}
		if !holds && found != nil {
			return &Answer{Position: m.positionOf(&found.Retained), Time: found.Time, Failed: i}
		} else if !holds {
			return &Answer{Failed: i}
		}
	}
	return nil
}

func appendConditions(dst []byte, conditions []Condition) []byte {
	dst = append(dst, byte(len(conditions)))
	for _, c := range conditions {
		dst = append(dst, byte(c.Kind))
		dst = appendString(dst, c.Topic)
		dst = appendNumbers(dst,
			c.Index,
			uint64(c.Number),
			c.Token,
		)
	}
	return dst
}

func (d *decoder) conditions() (conditions []Condition) {
	for range d.count(MaxConditions) {
		c := Condition{
			Kind:   ConditionKind(d.flags(byte(conditionKinds))),
			Topic:  string(d.Block(math.MaxUint16)),
			Index:  d.Uvarint(),
			Number: d.uint32(),
			Token:  d.Uvarint(),
		}
		conditions = append(conditions, c)

		if c.Topic == "" {
			d.check(c.Kind != IfClaim, "a condition on a claim does not name the claim")
		} else {
			d.check(topic.ValidName(c.Topic), "a condition's topic is not a valid topic name")
		}
	}
	return conditions
}
