package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// A message whose result is lost may have been refused, and a later one published. Another attempt
// would then break the order. So after a reconnect, probes first ask which messages have taken
// effect. A probe is a PUBLISH that the server refuses, unless it recognizes a repetition.

// probeLevel is the machine level from which all nodes look for a repetition before they refuse.
const probeLevel = 8

// newest holds the highest numbers among the finished messages at QoS 1 and 2.
type newest struct {
	published uint64
	uncertain uint64
}

// noteResult records that no earlier message may follow s, if s may have taken effect.
func (p *Publisher) noteResult(s *Sent) {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case s.packet.QoS == 0:
	case s.err == nil:
		p.newest.published = max(p.newest.published, s.number)
	case errors.Is(s.err, ErrUncertain):
		p.newest.uncertain = max(p.newest.uncertain, s.number)
	}
}

// Detach says that the caller goes on without the message's result. Its next messages are then later
// ones, which this one must not follow.
func (s *Sent) Detach() { s.detached.Store(true) }

// keepsOrder reports whether the message must not take effect after a later one.
func (s *Sent) keepsOrder() bool { return s.resending.inOrder || s.detached.Load() }

// isOvertaken reports whether another attempt might take effect after a later message.
func (s *Sent) isOvertaken() bool {
	if !s.keepsOrder() || s.packet.QoS == 0 {
		return false
	}

	p := s.publisher
	p.mu.Lock()
	defer p.mu.Unlock()

	// Without an ID, QoS 1 means at least once. Only a later message's success shows that it has arrived.
	atLeastOnce := s.packet.QoS == 1 && !s.recognized
	return s.number < p.newest.published || s.number < p.newest.uncertain && !atLeastOnce
}

// failOvertaken ends a message that must not be sent again. Its results are those of submit.
//
// The sender of a conditional message expects a conflict, not some other refusal. So the message is
// sent with one more condition, which never holds. The server names the first one that fails.
func (s *Sent) failOvertaken(ctx context.Context, c *Client) error {
	if s.resending.unknown {
		return ErrUncertain
	}

	const reason = "it has had no effect, and a later message may have overtaken it"
	overtaken := &RefusedError{Packet: mqtt.TypePublish, Code: mqtt.UnspecifiedError, Reason: reason}

	f, _ := mqtt.ParseForward(s.packet.Forward)
	condition := f.UserProperties.Get(mqtt.IfProperty)
	if condition == "" {
		return overtaken
	}

	impossible := impossibleLike(condition)
	probe := s.packet
	probe.QoS = 1
	probe.Forward = mqtt.UserProperties(slices.Clip(probe.Forward)).Add(mqtt.IfProperty, impossible)

	err := c.Submit(ctx, &probe, func(_ Position, err error) {
		refused, ok := errors.AsType[*RefusedError](err)
		switch {
		case errors.Is(err, ErrClosed):
			s.keep()
		case ok && refused.Failed != "" && refused.Failed != impossible:
			s.finish(Position{}, refused)
		default:
			s.finish(Position{}, overtaken)
		}
	})
	if hasCode(err, mqtt.PacketTooLarge) {
		return overtaken
	}
	return err
}

// impossibleLike returns a condition that never holds, and needs the same permission as the given one.
func impossibleLike(condition string) string {
	const unreachedIndex = "9223372036854775807"

	words := strings.SplitN(condition, " ", 3)
	if words[0] == "claim" && len(words) > 1 {
		words[1] = unreachedIndex
	} else {
		words[0] = unreachedIndex
	}
	return strings.Join(words, " ")
}

// needsProbes reports whether resending the sorted messages could break their order, and probes can tell.
func needsProbes(c *Client, lost []*Sent) bool {
	first := slices.IndexFunc(lost, (*Sent).keepsOrder)
	if first < 0 || c.level() < probeLevel {
		return false
	}

	hasLater := first < len(lost)-1 || lost[first].isOvertaken()
	return hasLater && slices.ContainsFunc(lost, func(s *Sent) bool { return s.open || s.recognized })
}

// probeAll finishes the messages that have taken effect, and keeps the others for resending.
func (p *Publisher) probeAll(ctx context.Context, c *Client, lost []*Sent) error {
	// The node must have applied all earlier attempts. A persistent session is admitted only then.
	if !p.persistent {
		err := c.Unsubscribe(ctx, probeFilter)
		if err != nil && !errors.As(err, new(*RefusedError)) {
			p.putBack(lost)
			return err
		}
	}

	if err := p.resend(ctx, c, lost, (*Sent).probe); err != nil {
		return err
	}
	return c.Flush(ctx)
}

// probe asks whether the message has taken effect. Its results are those of submit.
func (s *Sent) probe(ctx context.Context, c *Client) error {
	if err := s.checkResendable(c); err != nil {
		return err
	}

	switch {
	case s.open && s.held:
		return s.submit(ctx, c) // sends only PUBREL
	case s.open:
		return s.probeByPacketID(ctx, c)
	case s.recognized:
		return s.probeByID(ctx, c)
	}
	s.keep()
	return nil
}

func (s *Sent) probeByID(ctx context.Context, c *Client) error {
	id := mqtt.UserProperties(nil).Add(mqtt.OnceProperty, s.resending.id)
	probe := mqtt.Publish{Topic: topic.Probe, QoS: 1, Forward: id}

	// Under another client id, an earlier connection may live on, and its attempt still take effect.
	tookOver := s.clientID != "" && s.clientID == c.options.ClientID

	return c.Submit(ctx, &probe, func(at Position, err error) {
		if errors.Is(err, errRepeated) {
			s.ended(at, err)
			return
		}

		if hasCode(err, mqtt.TopicNameInvalid) && tookOver && time.Now().Before(s.resending.until) {
			s.resending.unknown = false
		}
		s.keep()
	})
}

// probeByPacketID resends a message at QoS 2 with an invalid instruction. The server recognizes
// such a message by its packet id, topic and payload.
func (s *Sent) probeByPacketID(ctx context.Context, c *Client) error {
	if int(s.packet.PacketID) > cap(c.ids) {
		return ErrUncertain // see Client.resume
	}

	instructions := mqtt.UserProperties(nil).Add(mqtt.ReplyProperty, mqtt.ProbeReply)
	if s.recognized && !s.resending.atomic {
		instructions = instructions.Add(mqtt.OnceProperty, s.resending.id) // any node then knows the position
	}
	probe := s.packet
	probe.Dup = true
	probe.Forward = instructions

	if most := c.connack.MaximumPacketSize; most > 0 && probe.Size(c.options.Version) > int(most) {
		s.givenUp = true
		s.held = true
		return s.submit(ctx, c)
	}

	s.tries++
	s.upload = &c.upload
	err := c.submit(ctx, &probe, false, func(at Position, err error) {
		if !hasCode(err, mqtt.ImplementationSpecificError) {
			s.ended(at, err)
			return
		}

		// The packet id says nothing of an attempt in an earlier session.
		s.resending.unknown = s.lostSession
		s.tries--
		s.open = false
		s.packet.Dup = false
		s.keep()
	})
	if err != nil {
		s.tries--
	}
	return err
}

// keep leaves the message for another attempt.
func (s *Sent) keep() {
	if !s.publisher.keepForResend(s) {
		s.finish(Position{}, ErrUncertain)
	}
}
