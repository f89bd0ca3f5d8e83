package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Condition is a test that the cluster makes at the moment when it would publish a message. It is a
// value of the user property foxmq-if.
type Condition string

// IfAbsent holds if nothing is retained on the topic. An empty topic means the message's own, and
// then the message must have Retain.
func IfAbsent(topic string) Condition { return IfUnchanged(topic, Place{}) }

// IfUnchanged holds if the message that is retained on the topic has this position, which is its
// version. With the zero Place it is IfAbsent. An empty topic means the message's own, and then the
// message must have Retain.
func IfUnchanged(topic string, version Place) Condition {
	text := "absent"
	if version.Index > 0 {
		text = mqttclient.Position(version).String()
	}
	if topic != "" {
		text += " " + topic
	}
	return Condition(text)
}

// ConflictError says that a message was not published, because one of its conditions did not hold.
// Find it with errors.As.
type ConflictError struct {
	Condition Condition // the first one that did not hold
	Found     Place     // the version that is retained on the condition's topic; zero if there is none
}

// Error implements error.
func (e *ConflictError) Error() string {
	return fmt.Sprintf("foxmq: the condition %.200q does not hold", e.Condition)
}

// Unwrap returns the *ReasonError that an MQTT client would get.
func (e *ConflictError) Unwrap() error {
	return &ReasonError{Code: byte(mqtt.ImplementationSpecificError)}
}

// Sender names the publisher of a message.
type Sender struct {
	User     string // as the publisher's node has checked it; empty for anonymous clients, bridges and trusted programs
	ClientID string // as the publisher has chosen it
}

// Retained is the message that is retained on a topic. If there is none, only its Topic is set.
type Retained struct {
	Message
	Place          // its version, for IfUnchanged
	Sender *Sender // nil if the message was stored below machine level 7
}

// Get returns the message that is retained on a topic. It sees every message whose publisher got
// its answer before the call, on any node. So it waits while the cluster cannot order messages.
func (c *Client) Get(ctx context.Context, name string) (Retained, error) {
	// A form stands for another topic, so Update would never see its own writes.
	if !topic.ValidName(name) || topic.IsForm(name) {
		return Retained{}, &ReasonError{Code: byte(mqtt.TopicNameInvalid)}
	}

	found, err := c.read(ctx, name)
	switch {
	case err != nil:
		return Retained{}, c.failed("get", name, err)
	case len(found) == 0:
		return Retained{Topic: name}, nil
	}
	return found[0], nil
}

// List returns the retained messages that match a filter, sorted by topic. It reads them all at one
// position in the order, and is as up to date as Get. It also reads $foxmq/presence/ and
// $foxmq/holder/.
func (c *Client) List(ctx context.Context, filter string) ([]Retained, error) {
	found, err := c.read(ctx, filter)
	return found, c.failed("list", filter, err)
}

func (c *Client) read(ctx context.Context, filters ...string) ([]Retained, error) {
	var found []*mqttclient.Received
	err := c.withAgreement(ctx, func(ctx context.Context) (err error) {
		found, err = c.reader.ReadAll(ctx, filters, 2)
		return err
	})
	if err != nil {
		return nil, c.explainTimeout(err)
	}
	return container.Map(found, retainedOf), nil
}

// retainedOf returns a copy of a retained message.
func retainedOf(received *mqttclient.Received) (r Retained) {
	r.Message, r.Place = messageOf(&received.Publish)
	if received.Sender != nil {
		r.Sender = new(Sender(*received.Sender))
	}
	return r
}

// First retains a value on a topic that has none, and reports whether this call has won. The winner
// learns that also if its connection is lost meanwhile. ErrUncertain means that ctx ended, or that no
// server could be reached for 100 seconds, before the outcome was known; Get then shows the winner.
func (c *Client) First(ctx context.Context, name string, value []byte) (won bool, err error) {
	_, err = c.Publish(ctx, Message{Topic: topic.FirstPrefix + name, Payload: value, QoS: 1, Once: rand.Text()})
	if errors.As(err, new(*ConflictError)) {
		return false, nil
	}
	return err == nil, c.failed("bid on", name, err)
}

// withAgreement waits until an embedded server knows its machine level, and then calls f, with a
// context that also ends when the client is closed.
func (c *Client) withAgreement(ctx context.Context, f func(context.Context) error) error {
	return c.untilClosed(ctx, func(ctx context.Context) error {
		if await := c.server.AwaitAgreement; await != nil {
			if err := await(ctx); err != nil {
				return err
			}
		}
		return f(ctx)
	})
}

// untilClosed calls f with a context that also ends when the client is closed, and converts
// its error.
func (c *Client) untilClosed(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()

	err := c.ctx.Err()
	if err == nil {
		err = f(ctx)
	}
	if err != nil && c.ctx.Err() != nil {
		return c.closedError()
	}
	return c.publicError(err)
}

// Update changes the message that is retained on a topic, without losing anybody else's change. It
// gets the message, lets the function change edit it, and publishes it at QoS 1 if the topic is
// still unchanged. Otherwise it begins again, so change may be called many times. The payload is
// empty if nothing is retained, and an empty payload deletes the message. The function may add
// conditions of its own. Repeated attempts take turns, as in Transact.
//
// The message comes with what remains of its Expiry, so an update does not renew it. For that, let
// change set a new Expiry, or 0: then the nodes' setting message-expiry applies again.
//
// Update returns the new version, or the error of change, or a *ConflictError for an added
// condition. The change takes effect at most once. ErrUncertain means that ctx ended, or 100
// seconds passed, before it was known whether it did.
func (c *Client) Update(ctx context.Context, name string, change func(*Message) error) (Place, error) {
	at, outdated, err := c.tryUpdate(ctx, name, change, "")
	for outdated {
		at, outdated, err = c.tryUpdate(ctx, name, change, name)
	}
	return at, err
}

// tryUpdate makes one attempt, which is outdated if somebody else has changed the topic. With a
// contested topic, it first waits for its turn.
func (c *Client) tryUpdate(
	ctx context.Context, name string, change func(*Message) error, contested string,
) (_ Place, outdated bool, _ error) {
	turn, err := c.turns.take(ctx, contested)
	if err != nil {
		return Place{}, false, c.failed("update", name, err)
	}
	defer turn.end()

	r, err := c.Get(ctx, name)
	if err != nil {
		return Place{}, false, err
	}

	m := r.Message
	// Earlier releases stored properties such as foxmq-delay like any others. The cluster would
	// follow them if they were published again.
	m.Properties = slices.DeleteFunc(m.Properties, func(p Property) bool { return mqtt.IsInstruction(p.Name) })
	turn.run(func() bool {
		err = change(&m)
		return err == nil
	})
	if err != nil {
		return Place{}, false, err
	}
	if m.Topic != name || m.Delay != 0 || !m.At.IsZero() || m.Cancel != "" {
		return Place{}, false, errors.New("foxmq: an update cannot change the topic or use a timer")
	}

	unchanged := IfUnchanged("", r.Place)
	m.If = append([]Condition{unchanged}, m.If...)
	m.QoS = 1
	m.Retain = true
	m.Once = cmp.Or(m.Once, rand.Text()) // a resent message must not take effect twice

	window, cancel := context.WithTimeout(ctx, mqttclient.ResendWindow)
	defer cancel()
	at, err := c.Publish(window, m)

	conflict, ok := errors.AsType[*ConflictError](err)
	return at, ok && conflict.Condition == unchanged, err
}
