// Package instruction parses what a PUBLISH or will asks the cluster to do with its message:
// conditions, an ID against repeats, timers, owned values and atomic publishes.
//
// Instructions come as user properties or as a topic form: a topic with a prefix such as
// $foxmq/first/ before the real topic, or $foxmq/atomic. The package checks only their syntax, and
// whether they fit together and the machine level has them. Permissions and hooks are left to the
// broker. The texts of its errors are sent to clients.
package instruction

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// Parsed holds the instructions of one message.
type Parsed struct {
	command.Instructions
	Texts  []string // each condition as the client wrote it
	Atomic *Atomic  // nil unless the topic is topic.Atomic

	Reply       bool   // the client wants the result on topic.Result
	ReplyTopic  string // the message's topic, for the result
	Correlation []byte // for the result
	Probe       bool   // the client expects a refusal; see mqtt.ProbeReply

	BidTopic string // the topic before any hook, if the client has sent a bare bid

	delayedBy string // the instruction that has set the delay, if any
}

// These errors say why instructions are refused.
var (
	errFirstTopic = errors.New("want $foxmq/first/TOPIC, where TOPIC does not begin with $")
	errFirstEmpty = errors.New(
		"$foxmq/first/ needs a payload: an empty message is not retained, so every publisher would win",
	)
	errCondition  = errors.New("want absent [TOPIC], VERSION [TOPIC], mine [TOPIC] or claim TOKEN NAME")
	errIfToken    = errors.New("want claim TOKEN NAME, where TOKEN is a number")
	errIfTopic    = errors.New("want a topic or name that is not empty and has no wildcard")
	errConditions = fmt.Errorf("a message may have at most %d conditions", command.MaxConditions)
	errOnce       = fmt.Errorf("%s: want one ID of 1 to %d bytes", mqtt.OnceProperty, command.MaxOnce)
	errOnceTwice  = fmt.Errorf("a message may have only one %s", mqtt.OnceProperty)
	errWill       = fmt.Errorf("a will cannot have %s or %s", mqtt.OnceProperty, mqtt.ReplyProperty)
	errWillForm   = errors.New("a will cannot be an owned value or an atomic publish")
)

// Read takes the instructions out of a message, and replaces a topic form by the topic that it
// names. It reports whether there are any. With an error it still returns what is needed to answer
// the client. The caller must set a timer's Address and NormalUser.
func Read(m *command.Message, version mqtt.Version, machineLevel uint64) (in Parsed, found bool, err error) {
	in.Quiet = version != mqtt.V5

	var last string // an instruction, for the error if the machine level is too low
	sent := m.Topic
	if topic.IsForm(m.Topic) {
		last = m.Topic
		err = in.readTopic(m)
	}

	rest := mqtt.CutUserProperties(m.Properties, func(name, value string) bool {
		if !mqtt.IsInstruction(name) {
			return false
		}
		bad := errEnvelopeProperty
		if in.Atomic == nil {
			bad = in.readProperty(name, value)
		}
		if err == nil {
			err = bad
		}
		last = name
		in.Probe = in.Probe || name == mqtt.ReplyProperty && value == mqtt.ProbeReply
		return true
	})

	switch {
	case last == "":
		return Parsed{}, false, nil
	case machineLevel < level.Instructions:
		return Parsed{}, true, cmp.Or(in.checkLevel(machineLevel), level.TooLow(level.Instructions, last))
	case in.Reply:
		f, _ := mqtt.ParseForward(rest) // the packet decoder has checked the properties
		in.ReplyTopic = m.Topic
		in.Correlation = slices.Clone(f.CorrelationData)
	}

	m.Properties = rest
	err = cmp.Or(in.checkLevel(machineLevel), err)
	switch {
	case err == nil && in.Until.Term != 0:
		err = in.CheckOwned(m)
	case err == nil:
		err = in.completeTimer(sent, machineLevel)
	}
	in.noteBareBid(m)
	return in, true, err
}

// checkLevel refuses the instructions that came after level.Instructions, unless the cluster has them.
func (in *Parsed) checkLevel(machineLevel uint64) error {
	switch {
	case in.Atomic != nil && machineLevel < level.AtomicPublishes:
		return level.TooLow(level.AtomicPublishes, topic.Atomic)
	case in.Until.Term != 0 && machineLevel < level.OwnedValues:
		return level.TooLow(level.OwnedValues, mqtt.UntilProperty)
	default:
		return nil
	}
}

// CheckWill refuses the instructions that a will cannot have. The argument atTime says that the
// caller has made the delay from a fixed time, although a will's delay begins only when it is due.
func (in *Parsed) CheckWill(atTime bool) error {
	switch {
	case in.Atomic != nil || in.Until.Term != 0:
		return errWillForm
	case in.Once != "" || in.Reply:
		return errWill
	case atTime || in.delayedBy == mqtt.AtProperty:
		return errWillAt
	default:
		return nil
	}
}

// readTopic reads a topic form.
func (in *Parsed) readTopic(m *command.Message) error {
	switch {
	case m.Topic == topic.Atomic:
		return in.readEnvelope(m)
	case strings.HasPrefix(m.Topic, topic.UntilPrefix):
		return in.readUntilTopic(m)
	case strings.HasPrefix(m.Topic, topic.DelayPrefix):
		return in.readDelayTopic(m)
	default:
		return in.readFirstTopic(m)
	}
}

func (in *Parsed) readFirstTopic(m *command.Message) error {
	name := strings.TrimPrefix(m.Topic, topic.FirstPrefix)
	switch {
	case name == "" || name[0] == '$':
		return errFirstTopic
	case len(m.Payload) == 0:
		return errFirstEmpty
	}

	m.Topic = name
	m.Retain = true
	return in.readProperty(mqtt.IfProperty, "absent")
}

func (in *Parsed) readProperty(name, value string) error {
	switch name {
	case mqtt.IfProperty:
		if len(in.If) == command.MaxConditions {
			return errConditions
		}
		c, err := parseCondition(value)
		if err != nil {
			return fmt.Errorf("%s %.200q: %w", name, value, err)
		}
		in.If = append(in.If, c)
		in.Texts = append(in.Texts, value)
	case mqtt.OnceProperty:
		if in.Once != "" {
			return errOnceTwice
		}
		if value == "" || len(value) > command.MaxOnce {
			return errOnce
		}
		in.Once = value
	case mqtt.ReplyProperty:
		if value != "1" {
			return fmt.Errorf("%s: want 1", name)
		}
		in.Reply = true
	case mqtt.UntilProperty:
		return in.readUntilProperty(value)
	default:
		return in.readTimerProperty(name, value)
	}
	return nil
}

// parseCondition parses the value of mqtt.IfProperty. The topic is all that follows the
// separating space, and may have spaces itself.
func parseCondition(text string) (c command.Condition, err error) {
	word, name, named := strings.Cut(text, " ")
	switch word {
	case "absent":
		c.Kind = command.IfAbsent
	case "mine":
		c.Kind = command.IfMine
	case "claim":
		word, name, _ = strings.Cut(name, " ")
		c.Kind = command.IfClaim
		named = true
		c.Token, err = strconv.ParseUint(word, 10, 64)
		if err != nil {
			return c, errIfToken
		}
	default:
		version, ok := history.ParseMessageID(word)
		if !ok {
			return c, errCondition
		}
		c.Kind = command.IfVersion
		c.Index = version.Index
		c.Number = version.Number
	}

	if named && !topic.ValidName(name) {
		return c, errIfTopic
	}
	c.Topic = name
	return c, nil
}
