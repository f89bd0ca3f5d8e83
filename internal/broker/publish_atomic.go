package broker

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/envelope"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// An atomic publish is one PUBLISH whose payload, the envelope, holds conditions and several
// messages. Each message passes the checks of an ordinary one, and the first refusal refuses all.

var errAtomicBirth = errors.New("with --sparkplug, a birth cannot be part of an atomic publish")

// submitAtomic checks the messages and conditions of an atomic publish, and submits or refuses it.
func (pub *publisher) submitAtomic(p *mqtt.Publish, token effect.Token) error {
	c := pub.client
	in := instructedBy(token)
	sent := in.Atomic.Messages
	in.Atomic.Messages = nil
	pub.publish.Arrived = c.broker.Arrival(0)

	// The PUBLISH has counted as one message, and with all its bytes.
	for range len(sent) - 1 {
		if err := pub.limitRate(&mqtt.Publish{}); err != nil {
			return err
		}
	}

	messages := make([]command.Message, len(sent))
	for i := range sent {
		r, err := c.checkAtomic(in, &sent[i], p.QoS, messages[:i+1])
		if err != nil {
			return err
		}
		if r != nil {
			in.verdict.reason = fmt.Sprintf("messages[%d] on %.200q: %s", i, sent[i].Topic, r.reason)
			return pub.rejectAtomic(token, r)
		}
	}

	code, err := in.check(c, &messages[0], "")
	if err != nil {
		return err
	}
	if code.Failed() {
		return pub.refuseInstructed(token, code)
	}

	// A refusal repeats the failed condition in a property, although the client sent it as JSON.
	for i, text := range in.Texts {
		if !c.takesText(text) {
			in.Texts[i] = mqtt.EscapeUnsafe(text)
		}
	}

	in.More = messages[1:]
	pub.publish.Message = messages[0]
	pub.publish.Instructions = &in.Instructions
	if why := c.checkTrust(&pub.publish); why != nil {
		return pub.refuseForbidden(token, why)
	}
	pub.giveExpiry(&token)
	return pub.submitChecked(p, token)
}

// checkAtomic checks one message of an envelope, and stores it at the end of the list, as the hook
// has left it. It returns nil if the message passes. An error must end the connection.
func (c *client) checkAtomic(
	in *instructed, sent *envelope.Message, qos byte, list []command.Message,
) (*rejection, error) {
	p := &mqtt.Publish{
		Topic:     sent.Topic,
		Payload:   sent.Payload,
		Forward:   sent.Properties,
		Expiry:    sent.Expiry,
		HasExpiry: sent.HasExpiry,
		QoS:       qos,
		Retain:    sent.Retain,
	}
	if r := c.checkPublish(p, in); r != nil {
		return r, nil
	}

	earlier, m := list[:len(list)-1], &list[len(list)-1]
	setMessage(m, p)
	if err := c.callPublishHook(m); err != nil {
		code, err := refusalOf(err, publishRefusals)
		if err != nil {
			return nil, err
		}
		c.broker.counters.DeniedPublishes.Add(1)
		return &rejection{cause.HookRefused, code, true, "a hook refuses it"}, nil
	}
	if c.broker.config.Hooks.Publish != nil {
		m.Detach() // the hook may use its memory again for the next message
	}

	err := command.CheckAtomic(earlier, m)
	if c.broker.config.Sparkplug && topic.IsBirth(m.Topic) {
		err = errAtomicBirth
	}
	if err != nil {
		return &rejection{cause.Instruction, mqtt.ImplementationSpecificError, false, err.Error()}, nil
	}
	return c.broker.admitAtomic(m), nil
}

// admitAtomic asks Config.Admit about a message of an atomic publish. One that it would drop in
// silence is refused too, since the others must not take effect without it.
func (b *Broker) admitAtomic(m *command.Message) *rejection {
	if b.config.Admit == nil {
		return nil
	}
	code, order := b.config.Admit(m)
	if order {
		return nil
	}

	b.counters.RefusedPublishes.Add(1)
	if code == mqtt.QuotaExceeded {
		return &rejection{cause.BridgeFull, code, false, "a bridge's backlog is full"}
	}
	code = cmp.Or(code, mqtt.ImplementationSpecificError)
	return &rejection{cause.Instruction, code, false, "its route over bridges has a loop"}
}

// rejectAtomic refuses an atomic publish because of one of its messages. The verdict has the reason.
func (pub *publisher) rejectAtomic(token effect.Token, r *rejection) error {
	if r.denied {
		return pub.deny(token, r.why, r.code)
	}
	return pub.refuseExplained(token, r.why, r.code)
}

// atomicWithoutRoom says which part of an atomic publish the state machine had no room for.
func atomicWithoutRoom(r *effect.Result) string {
	// The state machine names no message if there is only one.
	answer := cmp.Or(r.Answer, &effect.Answer{})

	switch {
	case r.Outcome == effect.Refused:
		return fmt.Sprintf("messages[%d]: a queue that refuses publishers has no room", answer.Failed)
	case r.TooManyRecipients:
		return fmt.Sprintf("messages[%d]: too many recipients in all; publish fewer messages together", answer.Failed)
	case r.Answer == nil:
		return "a limit or quota leaves no room for this publish"
	default:
		return fmt.Sprintf("messages[%d]: a limit or quota leaves no room to retain it", answer.Failed)
	}
}
