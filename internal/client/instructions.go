package client

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/envelope"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// ErrNoAgreement means that Options.Agreement is set, and the server's CONNACK names no
// machine level.
var ErrNoAgreement = errors.New(
	"the server has no conditions, claims, senders or timers; they take MQTT 5 and FoxMQ at machine level 7",
)

// ResendWindow is how long a message with a deduplication ID (Instructions.Once) can safely be
// resent, counted from the first attempt. The cluster remembers the ID for two minutes; the window
// is shorter to allow for inexact clocks.
const ResendWindow = 100 * time.Second

// Instructions tell the cluster whether and when to publish a message. Each field is a user
// property, such as foxmq-if.
type Instructions struct {
	If                         []string
	Once, Delay, Timer, Cancel string
	At                         time.Time
	Until                      string // implies RETAIN
}

// IsZero reports whether there is no instruction.
func (in *Instructions) IsZero() bool {
	return len(in.If) == 0 && cmp.Or(in.Once, in.Delay, in.Timer, in.Cancel, in.Until) == "" && in.At.IsZero()
}

// AddTo adds the instructions to a packet's properties. It checks only that MQTT can express them;
// the server checks the rest.
func (in *Instructions) AddTo(p *mqtt.Publish) (err error) {
	p.Forward = slices.Clip(p.Forward)
	add := func(name, value string, set bool) {
		switch {
		case len(value) > math.MaxUint16:
			err = fmt.Errorf("%s: it has %d bytes; want at most 65,535", name, len(value))
		case !mqtt.CheckForward(mqtt.UserProperties(nil).Add(name, value)):
			err = fmt.Errorf("%s: want UTF-8 without U+0000", name)
		case set:
			p.Forward = mqtt.UserProperties(p.Forward).Add(name, value)
		}
	}

	for _, condition := range in.If {
		add(mqtt.IfProperty, condition, true)
	}
	add(mqtt.OnceProperty, in.Once, in.Once != "")
	add(mqtt.DelayProperty, in.Delay, in.Delay != "")
	add(mqtt.AtProperty, in.At.UTC().Format(time.RFC3339Nano), !in.At.IsZero())
	add(mqtt.TimerProperty, in.Timer, in.Timer != "")
	add(mqtt.CancelProperty, in.Cancel, in.Cancel != "")
	add(mqtt.UntilProperty, in.Until, in.Until != "")
	p.Retain = p.Retain || in.Until != ""
	return err
}

// resending decides whether a Publisher may resend a message with a condition or an ID, and what a
// refusal then means.
type resending struct {
	conditional bool
	inOrder     bool      // it must not take effect after a later message
	id          string    // see Instructions.Once
	until       time.Time // the end of ResendWindow; zero without an ID
	mayRepeat   bool      // the sender has not asked for the ID, and accepts a duplicate
	droppedID   bool      // earlier attempts had an ID, for which the cluster has no room
	noRoom      bool      // the latest attempt was refused with QuotaExceeded
	unknown     bool      // an earlier attempt may have taken effect
	owned       bool      // the message is an owned value
	atomic      bool      // the payload is an envelope, which is resent only with an ID
}

func resendingOf(p *mqtt.Publish) (r resending) {
	if p.Topic == envelope.Topic {
		return resending{atomic: true}
	}

	r.conditional = strings.HasPrefix(p.Topic, topic.FirstPrefix)
	if bytes.Contains(p.Forward, []byte("foxmq-")) {
		f, _ := mqtt.ParseForward(p.Forward) // the server refuses invalid properties
		r.conditional = r.conditional || f.UserProperties.Get(mqtt.IfProperty) != ""
		r.owned = f.UserProperties.Get(mqtt.UntilProperty) != ""
		r.id = f.UserProperties.Get(mqtt.OnceProperty)
		if r.id != "" {
			r.conditional, r.until = true, time.Now().Add(ResendWindow)
		}
	}
	return r
}

func (r *resending) hasID() bool { return !r.until.IsZero() }

// expired reports whether the cluster may have forgotten the message's ID, so that another attempt
// could take effect a second time.
func (r *resending) expired() bool {
	return r.unknown && r.hasID() && !r.mayRepeat && time.Now().After(r.until)
}

// misleads reports whether an earlier attempt may have taken effect although this one was refused.
// A failed condition rules that out while the cluster remembers the message's ID, since the cluster
// would have recognized the repeat instead of checking the condition. Without a remembered ID, the
// earlier attempt itself may have made the condition fail.
func (r *resending) misleads(refused *RefusedError) bool {
	instructed := r.conditional || r.owned || r.atomic || r.droppedID
	return instructed && r.unknown && (refused.Failed == "" || !time.Now().Before(r.until))
}

// Sender names the publisher of a message.
type Sender struct{ User, ClientID string }

// senderProperty, with the value 1, makes the messages of a SUBSCRIBE name their senders. On a
// CONNECT, it removes forged senders from the messages that come before the first SUBSCRIBE.
const senderProperty = "foxmq-sender"

// takeSender moves the sender from the user properties to r.Sender. Trust it only if the SUBSCRIBE
// had senderProperty: otherwise the publisher may have set these user properties itself.
func (r *Received) takeSender() {
	found := map[string]string{}
	r.Forward = mqtt.CutUserProperties(r.Forward, func(name, value string) bool {
		found[name] = value
		return name == "foxmq-sender-user" || name == "foxmq-sender-client"
	})
	if user, ok := found["foxmq-sender-user"]; ok {
		r.Sender = &Sender{user, found["foxmq-sender-client"]}
	}
}
