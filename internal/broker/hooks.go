package broker

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"runtime/debug"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/hookcall"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Hooks are functions of the program that embeds the broker. Any of them may be nil. They are not
// called for the program's own clients (client_program.go).
//
// The context ends after Timeout, and when the connection is closed. If a function panics, or does
// not return within a second after its context has ended, its client is disconnected. Other clients
// are not affected, and Run does not wait for the function.
type Hooks struct {
	// Authenticate decides about every login that Auth does not, including anonymous clients and
	// those with a certificate. A nil Grant means the permissions and limits of Config.Logins.
	// ErrPass leaves the decision to Config.Logins; any other error refuses the client, with the reason
	// code if it is an *mqtt.Error.
	Authenticate func(ctx context.Context, a *Attempt) (*Grant, error)
	// Auth runs a step of an authentication method. It returns ErrContinue, or a result as
	// Authenticate does.
	Auth func(ctx context.Context, a *Attempt) (*Grant, error)
	// Publish is called before a message is submitted, and for a client's will at CONNECT. It may
	// change the message, except for its QoS, or refuse it with an error; an *mqtt.Error sets the
	// reason code. It must replace byte slices rather than write into them. Permissions are checked
	// before the call, not after it; but the bid of a client that may only bid must remain one.
	Publish func(ctx context.Context, from *ClientInfo, m *command.Message) error
	// Subscribe is called before a subscription begins. It may change the subscription, or refuse
	// it with an error. It is also called at UNSUBSCRIBE to translate the filter, so for one client
	// it must always rewrite a filter in the same way.
	Subscribe func(ctx context.Context, from *ClientInfo, s *mqtt.Subscription) error

	// The next four hooks only observe. For each client they are called one at a time, some time
	// after the event. The argument why of Disconnected is nil if the client sent DISCONNECT, and
	// an *mqtt.Error with the reason code if the broker closed the connection.
	Connected    func(ctx context.Context, c *ClientInfo)
	Disconnected func(ctx context.Context, c *ClientInfo, why error)
	Delivered    func(ctx context.Context, to *ClientInfo, m Delivered)
	// Subscription reports a filter that SUBACK has granted, or that UNSUBACK has ended.
	Subscription func(ctx context.Context, c *ClientInfo, filter string, qos byte, ended bool)

	// These observe the whole node, including the program's own clients. They are called at once,
	// and must not block.
	replica.Observer
	Dropped func(loss.Drop)

	Timeout time.Duration // default 5 s
}

// ClientInfo identifies a client. It is immutable.
type ClientInfo struct {
	ID      string
	User    string     // "" for an anonymous client
	Address netip.Addr // remote IP address; zero if there is none
	Version byte       // an mqtt.Version
}

// Delivered is a message that was sent to a client. Its methods return copies.
type Delivered struct {
	message *command.Message
	QoS     byte
	Retain  bool
}

// Topic returns the message's topic.
func (d Delivered) Topic() string { return d.message.Topic }

// Payload returns a copy of the payload.
func (d Delivered) Payload() []byte { return bytes.Clone(d.message.Payload) }

// Properties returns a copy of the properties that the publisher has sent, in wire form.
func (d Delivered) Properties() []byte { return bytes.Clone(d.message.Properties) }

// prepareHooks sets up the ClientInfo and the observer that hooks need, if there are any hooks.
func (c *client) prepareHooks() {
	h := &c.broker.config.Hooks
	observes := h.Connected != nil || h.Disconnected != nil || h.Delivered != nil || h.Subscription != nil
	if c.program == nil && (observes || h.Publish != nil || h.Subscribe != nil) {
		c.info = &ClientInfo{ID: c.id, User: c.user, Address: c.address, Version: byte(c.version)}
		if observes {
			c.observer = &observer{hooks: h, client: c, room: pace.NewSignal()}
		}
	}
}

// callPublishHook calls the hook for a message that the client publishes, and checks what the hook
// has changed.
func (c *client) callPublishHook(m *command.Message) error {
	hook := c.broker.config.Hooks.Publish
	if hook == nil || c.info == nil {
		return nil
	}
	name, qos := m.Topic, m.QoS
	err := c.callHook(func(ctx context.Context) error { return hook(ctx, c.info, m) })
	m.QoS = qos
	if err != nil {
		return err
	}
	if m.Topic != name &&
		(!topic.ValidName(m.Topic) || !c.broker.topicWithinLimits(m.Topic) || topic.IsSystem(m.Topic) ||
			topic.IsNotice(m.Topic) || topic.IsForm(m.Topic)) {
		return c.invalidHookResult("publish", "topic")
	}
	if m.Topic != name {
		m.Direct = c.broker.isDirect(m.Topic)
	}
	if len(m.Properties) > 0 && !mqtt.CheckForward(m.Properties) || !mqtt.FitsPayload(m.Properties, m.Payload) {
		return c.invalidHookResult("publish", "properties")
	}

	// A hook cannot add instructions: they are read before it runs.
	if len(mqtt.WithoutInstructions(m.Properties)) != len(m.Properties) {
		return c.invalidHookResult("publish", "instructions")
	}
	if messageSize(m) > c.initialLimits.MaxPacketSize {
		return c.invalidHookResult("publish", "length")
	}
	return nil
}

func (h *handshake) callWillHook(m *command.Message) error {
	if err := h.client.callPublishHook(m); err != nil {
		code, err := refusalOf(err, publishRefusals)
		if err != nil {
			return err
		}
		return benignError{cause.HookRefused.ErrWithCode(code, "a hook refuses the will")}
	}
	return nil
}

// refusedByHook answers a publish that the hook has refused, in the same way as one that is
// not permitted.
func (pub *publisher) refusedByHook(token effect.Token, err error) error {
	code, err := refusalOf(err, publishRefusals)
	if err != nil {
		return err
	}
	pub.client.broker.counters.DeniedPublishes.Add(1)
	return pub.deny(token, cause.HookRefused, code)
}

// applySubscribeHook calls the hook for a permitted subscription, and returns the reason code
// for SUBACK.
func (c *client) applySubscribeHook(s *mqtt.Subscription) (mqtt.ReasonCode, error) {
	err := c.callSubscribeHook(s)
	if err == nil {
		return mqtt.ReasonCode(s.QoS), nil
	}
	c.broker.counters.DeniedSubscriptions.Add(1)
	return refusalOf(err, subscribeRefusals)
}

// rewrittenFilter returns the filter into which the subscribe hook rewrites the given one.
func (c *client) rewrittenFilter(filter string) (string, error) {
	s := mqtt.Subscription{Filter: filter}
	if err := c.callSubscribeHook(&s); errors.Is(err, errHook) {
		return "", err
	} else if err != nil {
		return filter, nil
	}
	return s.Filter, nil
}

// callSubscribeHook calls the hook for a subscription, and checks what the hook has changed.
func (c *client) callSubscribeHook(s *mqtt.Subscription) error {
	hook := c.broker.config.Hooks.Subscribe
	if hook == nil || c.info == nil {
		return nil
	}
	filter := s.Filter
	if err := c.callHook(func(ctx context.Context) error { return hook(ctx, c.info, s) }); err != nil {
		return err
	}
	group, plain, valid := topic.Parse(s.Filter)
	switch {
	case s.Filter != filter &&
		(!valid || len(s.Filter) > c.broker.limits.Load().MaxTopicLength || !c.broker.topicWithinLimits(plain)):
		return c.invalidHookResult("subscribe", "filter")
	case s.QoS > 2 || s.RetainHandling > 2 || s.NoLocal && group != "":
		return c.invalidHookResult("subscribe", "options")
	}
	return nil
}

// refusalOf returns the reason code for a hook's error: the error's own code if it is among the
// allowed answers, and otherwise 0x83. If the hook itself has failed (errHook), refusalOf returns
// that error, which must end the connection.
func refusalOf(err error, answers []mqtt.ReasonCode) (mqtt.ReasonCode, error) {
	if errors.Is(err, errHook) {
		return 0, err
	}
	if refusal, ok := errors.AsType[*mqtt.Error](err); ok && slices.Contains(answers, refusal.Code) {
		return refusal.Code, nil
	}
	return mqtt.ImplementationSpecificError, nil
}

// These are the reason codes with which a hook may refuse. The codes for publishes are valid in
// PUBACK, PUBREC and CONNACK.
var (
	publishRefusals = []mqtt.ReasonCode{
		mqtt.UnspecifiedError, mqtt.NotAuthorized, mqtt.TopicNameInvalid, mqtt.QuotaExceeded, mqtt.PayloadFormatInvalid,
	}
	subscribeRefusals = []mqtt.ReasonCode{
		mqtt.UnspecifiedError, mqtt.NotAuthorized, mqtt.TopicFilterInvalid, mqtt.QuotaExceeded,
	}
)

// errHook ends the connection of a client whose hook failed.
var errHook = hookcall.ErrFailed

// callHook calls a hook on the goroutine that reads the client's packets. Only a few such
// goroutines may handle packets at a time; if the hook is slow, another one is allowed to run
// meanwhile. See hookcall.Call.Run.
func (c *client) callHook(f func(context.Context) error) error {
	if c.input.call == nil {
		ctx := c.publisher.context()
		c.input.call = c.broker.calls.NewCall(ctx, c.broker.config.Hooks.Timeout, c, &c.source, c.number)
	}
	err := c.input.call.Run(f)
	if c.input.call.Used() {
		c.input.call = nil // the Call is also the hook's context, which the hook may still hold, so it cannot be reused
	}
	return err
}

// HookPanicked logs the panic of a hook.
func (c *client) HookPanicked(cause any) {
	c.logTo(c.broker.config.Log, zap.ErrorLevel, "hook panicked; client disconnected",
		zap.Any("panic", cause), zap.ByteString("stack", debug.Stack()))
}

// HookStuck logs that a hook did not return in time.
func (c *client) HookStuck() {
	c.logTo(c.broker.config.Log, zap.ErrorLevel, "hook did not return in time; client disconnected")
}

// EndWithoutReader ends the connection of a client whose reader goroutine is stuck in a hook, or
// has exited in one.
func (c *client) EndWithoutReader() {
	if c.served {
		c.cleanUp(errHook)
		return
	}
	c.refuse(errHook)
	c.cleanUp(errRefused)
}

// invalidHookResult logs that a hook returned something invalid, and returns the error that ends
// the connection.
func (c *client) invalidHookResult(hook, what string) error {
	c.logTo(c.broker.config.Log, zap.ErrorLevel, "hook returned something invalid; client disconnected",
		zap.String("hook", hook),
		zap.String("invalid", what))
	return errHook
}
