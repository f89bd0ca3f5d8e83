package broker

import (
	"encoding/json"
	"fmt"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// failedProperty is the user property in which a refusal names the condition that failed, as the
// client wrote it.
const failedProperty = "foxmq-failed"

// repeatedProperty is the user property by which an acknowledgement says that its publish had no
// effect, because it repeats an earlier one.
const repeatedProperty = "foxmq-repeated"

// verdict is what a client is told about a publish with instructions. If the publish repeats an
// earlier one (foxmq-once), the field at is the earlier one's position. If a condition failed, it
// is the position of the retained message that the condition found.
type verdict struct {
	code      mqtt.ReasonCode
	at        position // normally the message's own
	failed    string
	reason    string
	right     string // the key of trust.toml that lacks an entry, or ""
	repeated  bool
	cancelled *bool // whether foxmq-cancel has found a waiting timer; nil for other publishes

	dropped effect.JobDrop
}

// decide sets the verdict from the state machine's result.
func (in *instructed) decide(r *effect.Result, drops *dropLog) {
	v := &in.verdict
	v.code = codeOfOutcome(r.Outcome)
	v.at = positionOfAnswer(r.Answer)

	switch r.Outcome {
	case effect.Applied:
		v.code = successCode(r)
		v.cancelled = cancelledBy(r.Timer)
		v.dropped = r.DroppedJob
	case effect.Repeated:
		*v = repetitionOf(r.Answer, drops)
	case effect.Unmet:
		v.failed = in.Texts[r.Answer.Failed]
		v.reason = fmt.Sprintf("the condition %.200q does not hold", v.failed)
	case effect.Full, effect.Refused:
		if in.Atomic != nil {
			v.reason = atomicWithoutRoom(r)
		}
	}
}

// repetitionOf returns the verdict for a repeated publish. The first one's answer may be nil.
func repetitionOf(first *effect.Answer, drops *dropLog) verdict {
	v := verdict{at: positionOfAnswer(first), repeated: true}
	if first != nil {
		v.cancelled = cancelledBy(first.Timer)
		v.dropped = drops.find(first.Index)
	}
	return v
}

// cancelledBy returns verdict.cancelled for what a publish has done to a timer.
func cancelledBy(change effect.TimerChange) *bool {
	if change != effect.TimerCancelled && change != effect.TimerAbsent {
		return nil
	}
	return new(change == effect.TimerCancelled)
}

func positionOfAnswer(a *effect.Answer) position {
	if a == nil {
		return position{}
	}
	return position{a.Index, a.Time + a.Gaps, a.Number}
}

// explanation returns all of the verdict but a dropped job.
func (v *verdict) explanation() explanation {
	var properties mqtt.UserProperties
	if v.failed != "" {
		properties = properties.Add(failedProperty, v.failed)
	}
	if v.right != "" {
		properties = properties.Add(mqtt.TrustProperty, v.right)
	}
	if v.cancelled != nil {
		cancelled := "0"
		if *v.cancelled {
			cancelled = "1"
		}
		properties = properties.Add(cancelledProperty, cancelled)
	}

	properties = append(properties, v.at.properties(&command.Message{})...)
	if v.repeated {
		properties = properties.Add(repeatedProperty, "1")
	}
	return explanation{mqtt.EscapeUnsafe(v.reason), properties}
}

// explainAck returns as much of the verdict as the client accepts in an acknowledgement
// [MQTT-3.1.2-29] [MQTT-3.4.2-2] [MQTT-3.4.2-3].
func (c *client) explainAck(v *verdict) explanation {
	if c.terse || c.version != mqtt.V5 {
		return explanation{}
	}

	told, _ := c.fitAck(v.explanation())
	return c.explainDrop(told, v.dropped)
}

// fitAck returns an explanation without its reason string if an acknowledgement would otherwise be
// too large for the client. It reports whether the rest fits.
func (c *client) fitAck(full explanation) (told explanation, fits bool) {
	if c.maxPacket == 0 {
		return full, true
	}

	for _, e := range []explanation{full, {properties: full.properties}} {
		ack := mqtt.Puback{ReasonString: e.reason, UserProperties: e.properties}
		if c.outbox.fits(len(ack.Append(nil, c.version))) {
			return e, true
		}
	}
	return explanation{}, false
}

// answerInstructed answers a publish with instructions that was ordered, unless a newer connection
// has taken over the client id.
func (d *dispatcher) answerInstructed(c *client, in *instructed, r *effect.Result) {
	defer c.publisher.countResults(1)

	switch v := &in.verdict; {
	case r.Outcome == effect.Stale:
		c.noteUnanswered()
		return
	case r.Outcome == effect.Forbidden:
		c.closeForbidden()
		return
	case v.code == mqtt.QuotaExceeded && (r.Token.Kind > 0 || !in.Reply):
		d.refused(c, r, c.explainAck(v))
	case r.Token.Kind == 0: // QoS 0 has no acknowledgement
	case in.Quiet:
		c.outbox.acknowledge(r.Token, mqtt.Success, explanation{})
	default:
		c.outbox.acknowledge(r.Token, v.code, c.explainAck(v))
	}

	d.wakeLater(c)
	if in.Reply {
		d.tell(c, in.result())
	}
}

// result returns the message on topic.Result that tells the client the verdict.
func (in *instructed) result() *command.Message {
	v := &in.verdict
	result := struct {
		OK        bool   `json:"ok"`
		Code      byte   `json:"code"`
		Topic     string `json:"topic"`
		Once      string `json:"once,omitzero"`
		Version   string `json:"version,omitzero"`
		Index     uint64 `json:"index,omitzero"`
		Number    uint32 `json:"number,omitzero"`
		Failed    string `json:"failed,omitzero"`
		Reason    string `json:"reason,omitzero"`
		Repeated  bool   `json:"repeated,omitzero"`
		Cancelled *bool  `json:"cancelled,omitzero"`
		Dropped   string `json:"dropped,omitzero"`
	}{
		OK:        !v.code.Failed(),
		Code:      byte(v.code),
		Topic:     in.ReplyTopic,
		Index:     v.at.index,
		Number:    v.at.number,
		Failed:    v.failed,
		Reason:    v.reason,
		Repeated:  v.repeated,
		Cancelled: v.cancelled,
	}
	if in.Atomic != nil {
		result.Once = in.Atomic.Once
	}
	if v.at.index > 0 {
		result.Version = history.MessageID{Index: v.at.index, Number: v.at.number}.String()
	}
	if v.dropped.Happened {
		result.Dropped = v.dropped.Reason.String()
	}
	if !result.OK && result.Reason == "" {
		result.Reason = v.code.String()
	}

	payload, _ := json.Marshal(result) // cannot fail for these types
	told := v.explanation().withDrop(v.dropped)
	f := mqtt.Forwarded{CorrelationData: in.Correlation, UserProperties: told.properties}
	return &command.Message{Topic: topic.Result, Payload: payload, Properties: f.Append(nil)}
}

// decideUnordered sets the verdict of a publish that will not be ordered, and sends its result if
// the client wants that. If the state machine knows its foxmq-once ID or its bid, it counts as
// repeated whatever the code, since a refusal would hide that the first try succeeded. The call
// waits for the apply goroutine, so never call it from there.
func (c *client) decideUnordered(in *instructed, code mqtt.ReasonCode) {
	in.verdict.code = code
	in.verdict.repeated = code == mqtt.Success
	if in.Once == "" && in.resent == nil && !in.Reply {
		return
	}

	_ = c.withState(func(m *replica.Machine) { // fails only if the node has stopped
		if first := m.FirstAnswer(c.routes.name, &in.Instructions, in.resent); first != nil {
			in.verdict = repetitionOf(first, &c.broker.drops)
		}
		if in.Reply {
			c.broker.tell(c, in.result())
			c.broker.wakeAll()
		}
	})
}

// refuseInstructed refuses a publish because of its instructions. The verdict has the reason.
func (pub *publisher) refuseInstructed(token effect.Token, code mqtt.ReasonCode) error {
	if code != mqtt.NotAuthorized {
		return pub.refuseExplained(token, cause.Instruction, code)
	}

	c := pub.client
	c.logRefusal("publish refused", zap.String("reason", instructedBy(token).verdict.reason))
	c.broker.counters.DeniedPublishes.Add(1)
	return pub.deny(token, cause.PublishDenied, code)
}

// refuseExplained is like refuse, but logs the verdict's reason, and tells it to a client that
// is disconnected.
func (pub *publisher) refuseExplained(token effect.Token, why *cause.Cause, code mqtt.ReasonCode) error {
	c := pub.client
	in := instructedBy(token)
	if !in.Probe {
		c.logRefusal("publish refused", zap.String("reason", in.verdict.reason))
	}
	if !getsAnswer(token) {
		c.closeExplained(why, code, in.verdict.explanation())
	}
	return pub.refuse(token, why, code)
}

// closeExplained closes the connection with a reason string and user properties, as far as the
// client accepts them [MQTT-3.14.2-3]. It reports whether the connection was still open.
func (c *client) closeExplained(why *cause.Cause, code mqtt.ReasonCode, told explanation) bool {
	last := mqtt.Disconnect{Code: code, ReasonString: told.reason, UserProperties: told.properties}
	if !c.outbox.fits(len(last.Append(nil, mqtt.V5))) {
		last = mqtt.Disconnect{Code: code}
	}
	return c.outbox.disconnect(why, told.reason, last)
}
