package instruction

import (
	"errors"
	"fmt"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/envelope"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// Atomic is the part of an envelope that has no place in the other instructions.
type Atomic struct {
	Messages []envelope.Message // the broker sets it to nil when it submits them
	Once     string             // for the result
}

// These errors say why an atomic publish is refused.
var (
	errEnvelopeProperty = errors.New("an atomic publish takes its instructions from the payload, not from properties")
	errEnvelopeRetain   = errors.New(`an atomic publish cannot have the RETAIN flag: set "retain" in its messages`)
	errEnvelopeExpiry   = errors.New(`an atomic publish cannot expire: set "message_expiry_interval" in its messages`)
	errInnerInstruction = errors.New("a message of an atomic publish cannot have an instruction")
	errUnnamedTopic     = errors.New("a condition of an atomic publish must name its topic")
)

// readEnvelope reads the PUBLISH of an atomic publish.
func (in *Parsed) readEnvelope(m *command.Message) error {
	in.Atomic = &Atomic{}
	e, err := envelope.Parse(m.Payload)
	if err != nil {
		return err
	}

	in.Reply = e.Reply
	if len(e.Once) > command.MaxOnce {
		return fmt.Errorf("once: want at most %d bytes", command.MaxOnce)
	}
	in.Once = e.Once
	in.Atomic.Once = e.Once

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
	in.Texts = e.If

	for i := range e.Messages {
		properties := e.Messages[i].Properties
		if len(mqtt.WithoutInstructions(properties)) != len(properties) {
			return fmt.Errorf("messages[%d].properties: %w", i, errInnerInstruction)
		}
	}
	in.Atomic.Messages = e.Messages
	return nil
}
