package broker

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// If a SUBSCRIBE has the user property senderProperty, its messages name their publisher in
// senderUserProperty and senderClientProperty.
const (
	senderProperty       = "foxmq-sender"
	senderUserProperty   = "foxmq-sender-user"
	senderClientProperty = "foxmq-sender-client"
)

// asksForSenders reports whether a CONNECT announces that its client will trust senders. Forged ones
// are then removed even from the messages that wait in its session, which precede any SUBSCRIBE. A
// mistyped value counts too, so that it lets no forgery through.
func asksForSenders(p *mqtt.Connect) bool {
	for name, value := range p.UserProperties.All() {
		if name == senderProperty && value != "0" {
			return true
		}
	}
	return false
}

// withSender returns the properties of a message as the client is to get them. If named is true,
// they name the message's sender.
//
// A publisher could forge these two properties, and a client cannot tell which subscription a
// message came by. So once the client has asked for senders, the publisher's copies are removed
// from all its messages. Direct messages always lose them: they may precede the SUBSCRIBE.
func (c *client) withSender(properties []byte, m *command.Message, named bool) []byte {
	trustsSenders := named || m.Direct || c.wantsSenders.Load()
	if trustsSenders && bytes.Contains(properties, []byte(senderProperty)) && c.announcedLevel() >= level.Senders {
		properties = mqtt.CutUserProperties(properties, func(name, _ string) bool {
			return name == senderUserProperty || name == senderClientProperty
		})
	}

	s := m.Sender
	if !named || s == nil {
		return properties
	}

	const framing = 2*5 + len(senderUserProperty) + len(senderClientProperty)
	all := mqtt.UserProperties(slices.Grow(slices.Clip(properties), framing+len(s.User)+len(s.ClientID)))

	// A login hook or a faulty node may name a user that MQTT cannot carry.
	if !s.UserUnknown && utf8.ValidString(s.User) && !strings.Contains(s.User, "\x00") && c.takesText(s.User) {
		all = all.Add(senderUserProperty, s.User)
	}
	if c.takesText(s.ClientID) {
		all = all.Add(senderClientProperty, s.ClientID)
	}
	return all
}
