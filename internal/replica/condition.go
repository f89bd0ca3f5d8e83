package replica

import (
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
	IfClaim                        // the claim with the name Topic is held with Token
	conditionKinds
)

// Condition is a test of the state at the index at which its message would be published.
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
		if c.Topic == "" {
			c.Topic = msg.Topic
		}
		var found *retainedEntry
		if c.Kind != IfClaim {
			found, _ = m.retained.topics.Get(c.Topic)
		}
		switch {
		case m.holds(s, &c, found):
		case found == nil:
			return &Answer{Failed: i}
		default:
			return &Answer{Position: m.positionOf(&found.Retained), Time: found.Time, Failed: i}
		}
	}
	return nil
}

// holds tests a condition of a session's message. The argument found is the retained message on the condition's topic, or nil.
func (m *Machine) holds(s *session, c *Condition, found *retainedEntry) bool {
	switch c.Kind {
	case IfAbsent:
		return found == nil
	case IfVersion:
		return found != nil && found.Index == c.Index && found.Number == c.Number
	case IfMine:
		return found != nil && found.Message.Sender != nil && *found.Message.Sender == *m.senderOf(s)
	case IfClaim:
		return m.heldWith(c.Topic, c.Token)
	}
	return false
}

func appendConditions(dst []byte, conditions []Condition) []byte {
	dst = append(dst, byte(len(conditions)))
	for _, c := range conditions {
		switch dst = appendString(append(dst, byte(c.Kind)), c.Topic); c.Kind {
		case IfVersion:
			dst = appendNumbers(dst, c.Index, uint64(c.Number))
		case IfClaim:
			dst = appendNumbers(dst, c.Token)
		}
	}
	return dst
}

func (d *decoder) conditions() []Condition {
	conditions := make([]Condition, d.count(MaxConditions))
	if len(conditions) == 0 {
		d.Fail("no condition")
	}
	for i := range conditions {
		c := Condition{Kind: ConditionKind(d.flags(byte(conditionKinds))), Topic: string(d.Block(math.MaxUint16))}
		switch c.Kind {
		case IfVersion:
			c.Index, c.Number = d.Uvarint(), d.uint32()
		case IfClaim:
			c.Token = d.Uvarint()
		}
		if conditions[i] = c; !topic.ValidName(c.Topic) && (c.Topic != "" || c.Kind == IfClaim) {
			d.Fail("topic of a condition")
		}
	}
	return conditions
}
