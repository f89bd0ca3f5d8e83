package broker

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/broker/instruction"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
)

// instructed holds the instructions of a PUBLISH or will, and what came of them. The reader owns the
// struct until the publish is submitted, and the apply goroutine from then on.
type instructed struct {
	instruction.Parsed
	verdict verdict

	resent *command.Message // the message, if it is a resent bid; for decideUnordered
}

// These errors say why a condition does not fit its message.
var (
	errNotStored = errors.New("a condition must name a topic if the message has no RETAIN flag")
	errDirectIf  = errors.New("a condition must name a topic if the message is sent to $to/")
)

// readInstructions is instruction.Read for a message of the client. It returns nil if the message
// has no instructions.
func (c *client) readInstructions(m *command.Message) (*instructed, error) {
	parsed, found, err := instruction.Read(m, c.version, c.broker.level())
	if !found {
		return nil, nil
	}

	if err == nil && parsed.Timer != nil {
		parsed.Timer.Address = c.address
		parsed.Timer.NormalUser = c.normalUser()
	}
	return &instructed{Parsed: parsed}, err
}

// neverRetained reports whether the cluster retains no message on the topic, although a subscriber
// may get one with the RETAIN flag.
func neverRetained(name string) bool {
	return topic.IsSystem(name) || isReserved(name) || topic.IsNotice(name) || topic.IsForm(name)
}

// check checks the conditions against the message as it will be submitted, after the publish hook.
// The argument own is the message's topic before that hook. It returns the code that refuses the
// message or Success, or an error that must end the connection.
//
// The client must be allowed to subscribe to the topic of each condition, since a failed condition
// tells what is retained there. The subscribe hook may refuse or rewrite these topics.
func (in *instructed) check(c *client, m *command.Message, own string) (mqtt.ReasonCode, error) {
	if in.Until.Term != 0 {
		if err := in.CheckOwned(m); err != nil {
			in.verdict.reason = "after a hook: " + err.Error()
			return mqtt.ImplementationSpecificError, nil
		}
	}

	for i := range in.If {
		cond := &in.If[i]
		prefix := ""
		name := cond.Topic
		switch {
		case cond.Kind == command.IfClaim && c.readQoS(topic.ClaimPrefix+name) >= 0:
			prefix = topic.ClaimPrefix
		case cond.Kind == command.IfClaim:
			prefix = topic.HolderPrefix
		case name == "" && m.Direct:
			in.verdict.reason = errDirectIf.Error()
			return mqtt.ImplementationSpecificError, nil
		case name == "" && !m.Retain:
			in.verdict.reason = errNotStored.Error()
			return mqtt.ImplementationSpecificError, nil
		case name == "":
			name = own
		}

		if !c.broker.topicWithinLimits(prefix + name) {
			limit := c.broker.exceededTopicLimit(prefix + name)
			return in.refusal(mqtt.TopicNameInvalid, i, "its topic exceeds "+limit), nil
		}
		qos := c.readQoS(prefix + name)
		if qos < 0 {
			return in.refusal(mqtt.NotAuthorized, i, "a condition needs the right to subscribe to its topic"), nil
		}

		s := mqtt.Subscription{Filter: prefix + name, QoS: byte(qos)}
		err := c.callSubscribeHook(&s)
		if errors.Is(err, errHook) {
			return 0, err
		}
		if err != nil {
			return in.refusal(mqtt.NotAuthorized, i, "a hook refuses a subscription to its topic"), nil
		}

		name, kept := strings.CutPrefix(s.Filter, prefix)
		if !kept || !topic.ValidName(name) {
			return in.refusal(mqtt.NotAuthorized, i, "a hook turns its topic into one that a condition cannot use"), nil
		}
		if prefix == "" && neverRetained(name) {
			return in.refusal(mqtt.ImplementationSpecificError, i, "nothing is ever retained on its topic"), nil
		}
		if cond.Topic != "" {
			cond.Topic = name
		}
	}

	if in.exceedsBid(c, m) {
		in.verdict.reason = "only a bid is permitted, and after a hook the message is no longer one"
		return mqtt.NotAuthorized, nil
	}
	return mqtt.Success, nil
}

// readQoS returns the lowest QoS at which the client may subscribe to a topic, or -1.
func (c *client) readQoS(name string) int {
	return slices.IndexFunc([]byte{0, 1, 2}, func(qos byte) bool {
		return c.decide(&users.Question{Subscribe: true, Topic: name, QoS: qos, Plain: !topic.IsNotice(name)}).May
	})
}

// refusal records why the condition at an index is refused, and returns the code.
func (in *instructed) refusal(code mqtt.ReasonCode, index int, why string) mqtt.ReasonCode {
	field := mqtt.IfProperty
	if in.Atomic != nil {
		field = fmt.Sprintf("if[%d]", index)
	}
	in.verdict.reason = fmt.Sprintf("%s %.200q: %s", field, in.Texts[index], why)
	return code
}

// instructions returns the part for the state machine. It returns nil if in is nil.
func (in *instructed) instructions() *command.Instructions {
	if in == nil {
		return nil
	}
	return &in.Instructions
}

// readInstructions takes the instructions out of a PUBLISH. It stores them in token, the handle
// that comes back with the publish's result.
func (pub *publisher) readInstructions(p *mqtt.Publish, token *effect.Token) error {
	c := pub.client
	clears := p.Retain && len(p.Payload) == 0
	if clears && c.program != nil && topic.IsForm(p.Topic) && c.stillRetained(p.Topic) {
		return nil
	}

	m := command.Message{Topic: p.Topic, Payload: p.Payload, Properties: p.Forward, Retain: p.Retain}
	m.HasExpiry = p.HasExpiry
	in, err := c.readInstructions(&m)
	if in != nil {
		p.Topic = m.Topic
		p.Forward = m.Properties
		p.Retain = m.Retain
		pub.tracked(token).instructed = in
	}
	if in != nil && err == nil && in.Atomic == nil {
		in.noteBid(c, p, &m)
	}
	return err
}

// noteBid adds what the state machine needs to recognize a winning bid that is sent again.
func (in *instructed) noteBid(c *client, p *mqtt.Publish, m *command.Message) {
	if !c.persistent || p.QoS == 0 || !in.IsBid(m) || !c.broker.supports(level.ResentBids) {
		return
	}

	in.Bid = command.Bid{PacketID: p.PacketID, Resent: p.Dup}
	if p.Dup {
		in.resent = &command.Message{Topic: m.Topic, Payload: slices.Clone(m.Payload), Retain: true}
	}
}

// instructedBy returns the instructions of the publish that a token belongs to, or nil.
func instructedBy(token effect.Token) *instructed {
	if f, ok := token.Owner.(*trackedPublish); ok {
		return f.instructed
	}
	return nil
}

// readWill takes the instructions out of the client's will.
func (h *handshake) readWill(m *command.Message) (*instructed, error) {
	delayed, _ := strings.CutPrefix(m.Topic, emqxDelayed)
	m.Topic = h.client.fromEMQXTopic(m.Topic)

	// A Unix time has become a delay, but a will's delay begins only when it is due.
	atTime := !strings.HasSuffix(m.Topic, delayed)
	in, err := h.client.readInstructions(m)
	if in != nil {
		err = cmp.Or(in.CheckWill(atTime), err)
	}

	if err != nil {
		return nil, willRefusal{cause.WillInvalid.ErrWithCode(mqtt.ImplementationSpecificError, err.Error())}
	}
	return in, nil
}

// willRefusal refuses a CONNECT because of the instructions of its will. CONNACK has the detail as
// its reason string.
type willRefusal struct{ refusal error }

func (e willRefusal) Error() string { return e.refusal.Error() }
func (e willRefusal) Unwrap() error { return benignError(e) }

// stillRetained reports whether a message is retained on a topic. An embedding program may have
// retained one below $foxmq/ before that topic was reserved (topic.IsForm, topic.IsNotice), and
// must be able to delete it.
func (c *client) stillRetained(name string) (found bool) {
	c.source.Pause()
	_ = c.withState(func(m *replica.Machine) { // fails only if the node has stopped
		m.Retained(name, "", func(replica.Retained) bool {
			found = true
			return false
		})
	})
	return found
}
