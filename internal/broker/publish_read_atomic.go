package broker

import (
	"errors"
	"fmt"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/envelope"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// atomicPublish is the part of an envelope that has no place in the other instructions.
type atomicPublish struct {
	messages []envelope.Message // nil once they are submitted
	once     string             // for the result
}

// These errors say why an atomic publish is refused.
var (
	errEnvelopeProperty = errors.New("an atomic publish takes its instructions from the payload, not from properties")
	errEnvelopeRetain   = errors.New(`an atomic publish cannot have the RETAIN flag: set "retain" in its messages`)
	errEnvelopeExpiry   = errors.New(`an atomic publish cannot expire: set "message_expiry_interval" in its messages`)
	errInnerInstruction = errors.New("a message of an atomic publish cannot have an instruction")
	errUnnamedTopic     = errors.New("a condition of an atomic publish must name its topic")
	errAtomicBirth      = errors.New("with --sparkplug, a birth cannot be part of an atomic publish")
)

// readEnvelope reads the PUBLISH of an atomic publish.
func (in *instructed) readEnvelope(m *command.Message) error {
	in.atomic = &atomicPublish{}
	e, err := envelope.Parse(m.Payload)
	if err != nil {
		return err
	}

	in.reply = e.Reply
	if len(e.Once) > command.MaxOnce {
		return fmt.Errorf("once: want at most %d bytes", command.MaxOnce)
	}
	in.Once = e.Once
	in.atomic.once = e.Once

	// The client would believe that these apply to its messages.
	switch {
	case m.Retain:
		return errEnvelopeRetain
	case m.HasExpiry:
		return errEnvelopeExpiry
	}

	for i, text := range e.If {
		c, err := parseCondition(text)
		if err == nil && c.Topic == "" {
			err = errUnnamedTopic
		}
		if err != nil {
			return fmt.Errorf("if[%d] %.200q: %w", i, text, err)
		}
		in.If = append(in.If, c)
	}
	in.texts = e.If

	for i := range e.Messages {
		properties := e.Messages[i].Properties
		if len(mqtt.WithoutInstructions(properties)) != len(properties) {
			return fmt.Errorf("messages[%d].properties: %w", i, errInnerInstruction)
		}
	}
	in.atomic.messages = e.Messages
	return nil
}
