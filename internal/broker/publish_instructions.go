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
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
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
	if in.atomic != nil {
		field = fmt.Sprintf("if[%d]", index)
	}
	in.verdict.reason = fmt.Sprintf("%s %.200q: %s", field, in.texts[index], why)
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
	if in != nil && err == nil && in.atomic == nil {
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
	switch {
	case in == nil:
	case in.atomic != nil || in.Until.Term != 0:
		err = errWillForm
	case in.Once != "" || in.reply:
		err = errWill
	case atTime || in.delayedBy == mqtt.AtProperty:
		err = errWillAt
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
