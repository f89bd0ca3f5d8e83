package compare

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/kit"
)

// inbox is what a client has received in one step. MQTT does not order answers against messages.
type inbox struct {
	answers  []string
	messages []message
}

// message is what is compared of a PUBLISH. Packet identifiers and aliases are the broker's choice.
type message struct {
	topic        string
	payload      string
	properties   string
	ids          uint64 // a bit for each subscription identifier
	qos          byte
	retain       bool
	dup          bool
	beforeSuback bool
}

func newMessage(space namespace, p *mqtt.Publish) message {
	m := message{topic: space.remove(p.Topic), payload: string(p.Payload), qos: p.QoS, retain: p.Retain, dup: p.Dup}
	if len(p.Payload) > 40 && !m.isNotice() {
		m.payload = fmt.Sprintf("%.10s (%d bytes, CRC %x)", p.Payload, len(p.Payload), crc32.ChecksumIEEE(p.Payload))
	}
	for _, id := range p.SubscriptionIDs {
		m.ids |= 1 << id
	}

	var own mqtt.UserProperties
	others := mqtt.CutUserProperties(p.Forward, func(name, value string) bool {
		isOwn := strings.HasPrefix(name, propertyPrefix)
		if isOwn {
			own = own.Add(name, value)
		}
		return isOwn
	})

	m.properties = when(len(others) > 0, fmt.Sprintf(" properties=%q", others)) + describeProperties(own)
	if p.HasExpiry {
		m.properties += fmt.Sprintf(" expiry=%dh", (int64(p.Expiry)+1800)/3600)
	}
	return m
}

func (m message) isNotice() bool { return strings.HasPrefix(m.topic, "$foxmq/") }

func (m message) String() string {
	text := fmt.Sprintf("%q %q qos=%d", m.topic, m.payload, m.qos)
	if m.isNotice() {
		text = fmt.Sprintf("%q %s qos=%d", m.topic, m.payload, m.qos) // JSON is hard to read in quotes
	}
	text += when(m.retain, " retain") + when(m.dup, " dup") + when(m.beforeSuback, " before SUBACK")
	for id := range 64 {
		text += when(m.ids&(1<<id) != 0, fmt.Sprintf(" id=%d", id))
	}
	return text + m.properties
}

func when(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// describeConnack leaves out the limits that a broker announces, except those that take away a
// feature or shorten what the client has asked for.
func describeConnack(p *mqtt.Connack) string {
	lacking := p.HasMaximumQoS || p.RetainUnavailable || p.WildcardsUnavailable || p.IDsUnavailable ||
		p.SharedUnavailable
	return kit.Describe(p) +
		when(p.AssignedClientID != "", " assigned") +
		when(lacking, " lacks features") +
		when(p.HasSessionExpiry, fmt.Sprint(" session=", p.SessionExpiry)) +
		when(p.HasServerKeepAlive && p.ServerKeepAlive < 65535, fmt.Sprint(" keepalive=", p.ServerKeepAlive))
}

// describeDetails returns the parts of an answer that only a release is expected to have in common
// with today's FoxMQ. Reason strings are among them, because FoxMQ's clients compare some.
func describeDetails(packet mqtt.Packet) string {
	explain := func(reason string, properties mqtt.UserProperties) string {
		return when(reason != "", " ("+reason+")") + describeProperties(properties)
	}

	switch p := packet.(type) {
	case *mqtt.Connack:
		return describeLimits(p) + explain(p.ReasonString, p.UserProperties)
	case *mqtt.Puback:
		return explain(p.ReasonString, p.UserProperties)
	case *mqtt.Pubrec:
		return explain(p.ReasonString, p.UserProperties)
	case *mqtt.Suback:
		return explain(p.ReasonString, p.UserProperties)
	case *mqtt.Unsuback:
		return explain(p.ReasonString, p.UserProperties)
	case *mqtt.Disconnect:
		return explain(p.ReasonString, p.UserProperties)
	}
	return ""
}

func describeLimits(p *mqtt.Connack) string {
	if p.MaximumPacketSize == 0 {
		return "" // a refusal, or MQTT 3
	}
	return fmt.Sprintf(" limits=%d/%d/%d", p.ReceiveMaximum, p.MaximumPacketSize, p.TopicAliasMaximum)
}

func describeProperties(all mqtt.UserProperties) (text string) {
	for name, value := range all.All() {
		text += " " + name + "=" + value
	}
	return text
}

// rewrite changes every text in the inbox.
func (in *inbox) rewrite(change func(string) string) {
	in.answers = container.Map(in.answers, change)
	for i := range in.messages {
		m := &in.messages[i]
		m.topic = change(m.topic)
		m.payload = change(m.payload)
		m.properties = change(m.properties)
	}
}

func (in *inbox) equal(other *inbox) bool {
	return slices.Equal(in.answers, other.answers) && slices.Equal(in.messages, other.messages)
}

func (in *inbox) String() string {
	all := slices.Concat(abridge(in.answers), abridge(in.messages))
	return cmp.Or(strings.Join(all, ", "), "nothing")
}

func abridge[T any](items []T) []string {
	if len(items) > 16 {
		return []string{fmt.Sprintf("%d from %v to %v", len(items), items[0], items[len(items)-1])}
	}
	return container.Map(items, func(item T) string { return fmt.Sprint(item) })
}

// sortAmong sorts the chosen messages, and leaves the others in their places.
func (in *inbox) sortAmong(chosen func(message) bool) {
	places := container.Indexes(len(in.messages), func(i int) bool { return chosen(in.messages[i]) })
	sorted := container.Map(places, func(i int) message { return in.messages[i] })
	slices.SortFunc(sorted, func(a, b message) int { return strings.Compare(a.String(), b.String()) })
	for n, i := range places {
		in.messages[i] = sorted[n]
	}
}
