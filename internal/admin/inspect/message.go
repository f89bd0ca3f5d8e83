package inspect

import (
	"encoding/base64"
	"time"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/envelope"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// Message is an MQTT message.
type Message struct {
	Topic      string     `json:"topic"`
	QoS        byte       `json:"qos"`
	Retain     bool       `json:"retain"`
	Size       int        `json:"payload_size" jsonschema:"bytes of the whole payload"`
	Payload    string     `json:"payload,omitzero"`
	Encoding   string     `json:"payload_encoding" jsonschema:"plain; base64 if the payload is not UTF-8; hidden for the role viewer, which sees no properties either"`
	Truncated  bool       `json:"truncated,omitzero" jsonschema:"the payload is cut off, or long properties are left out"`
	Properties Properties `json:"properties,omitzero"`
	Index      uint64     `json:"index,omitzero" jsonschema:"the message's index in the stream, if known"`
	Unordered  bool       `json:"unordered,omitzero" jsonschema:"the message was delivered without being ordered, so it has no index and no time"`
	Time       time.Time  `json:"publish_at,omitzero" jsonschema:"the message's consensus time, if known"`
	From       string     `json:"from_clientid,omitzero" jsonschema:"the client that published a retained message"`
	FromUser   string     `json:"from_username,omitzero" jsonschema:"that client's user, if it is known"`
	Version    string     `json:"version,omitzero" jsonschema:"the version of a retained message, for use in conditions"`
	ExpiresAt  time.Time  `json:"expires_at,omitzero" jsonschema:"when a retained message expires"`
	Age        int64      `json:"age,omitzero" jsonschema:"seconds; only with older_than"`
	Until      string     `json:"until,omitzero" jsonschema:"what an owned value ends with: connection, session or time"`
}

// Properties are the MQTT 5 properties of a message.
type Properties = envelope.Properties

const (
	maxPayloadLimit = 64 << 10
	shownProperties = 4 << 10 // bytes of properties that are shown, in addition to the payload's limit
)

// Payloads says how much of the payloads and properties of messages is shown.
type Payloads struct {
	PayloadLimit int  `query:"payload_limit" default:"1024" to:"65536" jsonschema:"bytes shown of each payload"`
	Visible      bool // the caller may see payloads
}

// Show describes a message.
func (p Payloads) Show(m *command.Message) Message {
	shown := Message{Topic: m.Topic, QoS: m.QoS, Retain: m.Retain, Size: len(m.Payload), Encoding: "hidden"}
	if !p.Visible {
		return shown
	}
	head := m.Payload[:min(len(m.Payload), max(p.PayloadLimit, 0))]
	shown.Truncated = len(head) < len(m.Payload)
	text := head // without a last character that the limit has cut in two
	for shown.Truncated && len(text) > 0 && len(head)-len(text) < utf8.UTFMax-1 &&
		!utf8.RuneStart(m.Payload[len(text)]) {
		text = text[:len(text)-1]
	}
	if utf8.Valid(text) {
		shown.Payload, shown.Encoding = string(text), "plain"
	} else {
		shown.Payload, shown.Encoding = base64.StdEncoding.EncodeToString(head), "base64"
	}
	if len(m.Properties)-shownProperties > p.PayloadLimit {
		shown.Truncated = true
	} else {
		shown.Properties = propertiesOf(m)
	}
	return shown
}

func propertiesOf(m *command.Message) Properties {
	f, _ := mqtt.ParseForward(m.Properties) // the decoder has checked them
	p := envelope.PropertiesOf(&f)
	p.Expiry = m.Expiry
	return p
}

func (p Payloads) showDelivery(d *effect.Delivery) Message {
	shown := p.Show(d.Message)
	shown.QoS, shown.Retain = d.QoS, d.Retain
	shown.Index = d.Position.Index
	if shown.Index != 0 {
		shown.Time = time.Unix(0, d.Time+d.Position.Gaps).UTC()
	}
	return shown
}
