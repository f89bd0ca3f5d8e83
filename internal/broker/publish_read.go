package broker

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

// instructed holds the instructions of a PUBLISH or will, which come as user properties or as a
// topic form: a topic with a prefix such as $foxmq/first/ before the real topic, or $foxmq/atomic.
// The reader owns the struct until the publish is submitted, and the apply goroutine from then on.
type instructed struct {
	command.Instructions
	texts       []string // each condition as the client wrote it
	reply       bool     // the client wants the result on topic.Result
	probe       bool     // the client expects a refusal; see mqtt.ProbeReply
	delayedBy   string   // the instruction that has set the delay, if any
	topic       string   // for the result
	correlation []byte   // for the result
	bidTopic    string   // the topic before any hook, if the client has sent a bare bid
	verdict     verdict

	atomic *atomicPublish // nil unless the topic is topic.Atomic

	resent *command.Message // the message, if it is a resent bid; for decideUnordered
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
	errNotStored  = errors.New("a condition must name a topic if the message has no RETAIN flag")
	errDirectIf   = errors.New("a condition must name a topic if the message is sent to $to/")
	errOnce       = fmt.Errorf("%s: want one ID of 1 to %d bytes", mqtt.OnceProperty, command.MaxOnce)
	errOnceTwice  = fmt.Errorf("a message may have only one %s", mqtt.OnceProperty)
	errWill       = fmt.Errorf("a will cannot have %s or %s", mqtt.OnceProperty, mqtt.ReplyProperty)
	errWillForm   = errors.New("a will cannot be an owned value or an atomic publish")
)

// readInstructions takes the instructions out of a message, and replaces a topic form by the topic
// that it names. It returns nil if there are none. With an error it still returns what is needed to
// answer the client.
func (c *client) readInstructions(m *command.Message) (*instructed, error) {
	in := &instructed{Instructions: command.Instructions{Quiet: c.version != mqtt.V5}}

	var found string // an instruction, for the error if the machine level is too low
	var err error
	sent := m.Topic
	if topic.IsForm(m.Topic) {
		found = m.Topic
		err = in.readTopic(m)
	}

	rest := mqtt.CutUserProperties(m.Properties, func(name, value string) bool {
		if !mqtt.IsInstruction(name) {
			return false
		}
		bad := errEnvelopeProperty
		if in.atomic == nil {
			bad = in.readProperty(name, value)
		}
		if err == nil {
			err = bad
		}
		found = name
		in.probe = in.probe || name == mqtt.ReplyProperty && value == mqtt.ProbeReply
		return true
	})

	switch {
	case found == "":
		return nil, nil
	case !c.broker.supports(level.Instructions):
		return &instructed{}, cmp.Or(in.checkLevel(c.broker), needsLevel(level.Instructions, found))
	case in.reply:
		f, _ := mqtt.ParseForward(rest) // the packet decoder has checked the properties
		in.topic = m.Topic
		in.correlation = slices.Clone(f.CorrelationData)
	}

	m.Properties = rest
	err = cmp.Or(in.checkLevel(c.broker), err)
	switch {
	case err == nil && in.Until.Term != 0:
		err = in.CheckOwned(m)
	case err == nil:
		err = in.completeTimer(c, sent)
	}
	in.noteBareBid(m)
	return in, err
}

// checkLevel refuses the instructions that came after level.Instructions, unless the cluster has them.
func (in *instructed) checkLevel(b *Broker) error {
	switch {
	case in.atomic != nil && !b.supports(level.AtomicPublishes):
		return needsLevel(level.AtomicPublishes, topic.Atomic)
	case in.Until.Term != 0 && !b.supports(level.OwnedValues):
		return needsLevel(level.OwnedValues, mqtt.UntilProperty)
	default:
		return nil
	}
}

// readTopic reads a topic form.
func (in *instructed) readTopic(m *command.Message) error {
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

func (in *instructed) readFirstTopic(m *command.Message) error {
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

func (in *instructed) readProperty(name, value string) error {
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
		in.texts = append(in.texts, value)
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
		in.reply = true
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
