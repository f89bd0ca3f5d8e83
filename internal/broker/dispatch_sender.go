package broker

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

// additions say which user properties the node adds to a message for one subscriber.
type additions struct {
	order  bool // the message's position in the stream
	sender bool // its publisher
}

// properties returns the message's properties with the additions, in wire form. It returns nil if there are no additions.
func (a additions) properties(m *replica.Message, at position) []byte {
	switch {
	case a.order && a.sender:
		return withSender(at.properties(m), m.Sender)
	case a.order:
		return at.properties(m)
	case a.sender:
		return withSender(m.Properties, m.Sender)
	}
	return nil
}

// index returns a different number below 4 for each combination.
func (a additions) index() (i int) {
	if a.order {
		i |= 1
	}
	if a.sender {
		i |= 2
	}
	return i
}

// propertiesOf returns the properties with the additions that a delivery asks for, or nil if it asks for none.
func propertiesOf(d *replica.Delivery) []byte {
	return additions{d.Order, d.Sender}.properties(d.Message, positionOfDelivery(d))
}

// propertiesFor is like propertiesOf, but also handles direct messages, which need no subscription. They name their sender if the
// connection has asked for any senders. They never have a forged one, since a client cannot tell by which way a message has come.
func (c *client) propertiesFor(d *replica.Delivery) []byte {
	switch m := d.Message; {
	case !m.Direct || d.Sender:
		return propertiesOf(d)
	case c.routes.wantsSenders:
		return withSender(m.Properties, m.Sender)
	case bytes.Contains(m.Properties, []byte(replica.SenderProperty)) && c.broker.hasShares():
		return withSender(m.Properties, nil)
	}
	return nil
}

// withSender returns a copy of a message's properties that names the sender, which may be nil. The publisher's own properties of these names
// are left out in any case. The result is never nil.
func withSender(properties []byte, s *replica.Sender) []byte {
	if bytes.Contains(properties, []byte(replica.SenderProperty)) {
		properties = mqtt.CutUserProperties(properties, func(name, _ string) bool {
			return name == replica.SenderUserProperty || name == replica.SenderClientProperty
		})
	}
	if s == nil {
		return append([]byte{}, properties...)
	}
	const framing = 2*5 + len(replica.SenderUserProperty) + len(replica.SenderClientProperty)
	all := mqtt.UserProperties(slices.Grow(slices.Clip(properties), framing+len(s.User)+len(s.ClientID)))
	if utf8.ValidString(s.User) && !strings.Contains(s.User, "\x00") { // a login hook or a faulty node may name a user that MQTT cannot carry
		all = all.Add(replica.SenderUserProperty, s.User)
	}
	return all.Add(replica.SenderClientProperty, s.ClientID)
}

// noteSenders remembers if the request has asked for senders. It runs on the apply goroutine.
func (q *request) noteSenders() {
	q.client.routes.wantsSenders = q.client.routes.wantsSenders || q.sender
}
