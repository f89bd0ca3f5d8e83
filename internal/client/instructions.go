package client

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// ErrNoAgreement means that Options.Agreement is set, and the server's CONNACK names no machine level.
var ErrNoAgreement = errors.New("the server has no conditions, claims, senders or timers; they take MQTT 5 and FoxMQ at machine level 7")

// ResendWindow is how long after its first sending a message with Instructions.Once can safely be sent again. The cluster remembers the ID
// for two minutes; the difference allows for inexact clocks.
const ResendWindow = 100 * time.Second

// Instructions tell the cluster whether and when to publish a message. Each field is a user property, such as foxmq-if.
type Instructions struct {
	If            []string
	Once          string
	Delay         time.Duration
	At            time.Time
	Timer, Cancel string
}

// IsZero reports whether there is no instruction.
func (in *Instructions) IsZero() bool {
	return len(in.If) == 0 && in.Once == "" && in.Delay == 0 && in.At.IsZero() && in.Timer == "" && in.Cancel == ""
}

// AddTo adds the instructions to a packet's properties. It checks only that MQTT can express them; the server checks the rest.
func (in *Instructions) AddTo(p *mqtt.Publish) (err error) {
	all := mqtt.UserProperties(slices.Clip(p.Forward))
	add := func(name, value string, set bool) {
		switch {
		case !set:
		case len(value) > math.MaxUint16 || !mqtt.CheckForward(mqtt.UserProperties(nil).Add(name, value)):
			err = fmt.Errorf("%s: want at most 65,535 bytes of UTF-8 without U+0000", name)
		default:
			all = all.Add(name, value)
		}
	}
	for _, condition := range in.If {
		add("foxmq-if", condition, true)
	}
	add("foxmq-once", in.Once, in.Once != "")
	add("foxmq-delay", in.Delay.String(), in.Delay != 0)
	add("foxmq-at", in.At.UTC().Format(time.RFC3339Nano), !in.At.IsZero())
	add("foxmq-timer", in.Timer, in.Timer != "")
	add("foxmq-cancel", in.Cancel, in.Cancel != "")
	p.Forward = all
	return err
}

// resending is what a Publisher must know to resend a message with instructions.
type resending struct {
	instructed bool
	until      time.Time // the end of ResendWindow; zero without foxmq-once
	unknown    bool      // an earlier attempt may have taken effect
}

func resendingOf(p *mqtt.Publish) (r resending) {
	if !bytes.Contains(p.Forward, []byte("foxmq-")) {
		return r
	}
	f, _ := mqtt.ParseForward(p.Forward) // the server refuses invalid properties
	if r.instructed = property(f.UserProperties, "foxmq-if") != ""; property(f.UserProperties, "foxmq-once") != "" {
		r.instructed, r.until = true, time.Now().Add(ResendWindow)
	}
	return r
}

// expired reports whether another attempt could take effect a second time, although the message has an ID.
func (r *resending) expired() bool {
	return r.unknown && !r.until.IsZero() && time.Now().After(r.until)
}

// misleads reports whether a refusal could hide that an earlier attempt took effect. A condition can fail against that very attempt, unless
// the cluster still remembers the message's ID.
func (r *resending) misleads(refused *RefusedError) bool {
	return r.instructed && r.unknown && (refused.Failed == "" || !time.Now().Before(r.until))
}

// Sender names the publisher of a message.
type Sender struct{ User, ClientID string }

// SenderProperty, with the value 1, makes the messages of a SUBSCRIBE name their senders.
const SenderProperty = "foxmq-sender"

// TakeSender removes the user properties that name a message's sender, and returns the sender, or nil. Only with SenderProperty do they
// come from the server.
func TakeSender(p *mqtt.Publish) *Sender {
	var s Sender
	found := false
	p.Forward = mqtt.CutUserProperties(p.Forward, func(name, value string) bool {
		switch name {
		case "foxmq-sender-user":
			s.User, found = value, true
		case "foxmq-sender-client":
			s.ClientID = value
		default:
			return false
		}
		return true
	})
	if !found {
		return nil
	}
	return &s
}
