package cli

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// object is a message as JSON, with the same keys as mosquitto_sub uses. A payload that is not
// UTF-8 goes into payload_base64.
type object struct {
	Time       string     `json:"tst"`
	Index      uint64     `json:"index,omitempty"`
	Number     uint64     `json:"number,omitempty"`
	Topic      string     `json:"topic"`
	User       *string    `json:"sender_user,omitempty"`
	ClientID   string     `json:"sender_client,omitempty"`
	QoS        byte       `json:"qos"`
	Retain     int        `json:"retain"`
	Length     int        `json:"payloadlen"`
	PacketID   uint16     `json:"mid,omitempty"`
	Properties properties `json:"properties,omitzero"`
	Payload    any        `json:"payload,omitempty"`
	Binary     []byte     `json:"payload_base64,omitempty"`
}

type properties struct {
	Format          int      `json:"payload-format-indicator,omitempty"`
	Expiry          uint32   `json:"message-expiry-interval,omitempty"`
	ContentType     string   `json:"content-type,omitempty"`
	ResponseTopic   string   `json:"response-topic,omitempty"`
	CorrelationData string   `json:"correlation-data,omitempty"`
	SubscriptionID  uint32   `json:"subscription-identifier,omitempty"`
	User            userJSON `json:"user-properties,omitempty"`
}

// userJSON writes user properties as a JSON object. A name may appear twice in it, as MQTT allows.
type userJSON mqtt.UserProperties

// MarshalJSON implements json.Marshaler.
func (u userJSON) MarshalJSON() ([]byte, error) {
	object := []byte{'{'}
	for name, value := range mqtt.UserProperties(u).All() {
		if len(object) > 1 {
			object = append(object, ',')
		}
		object = append(append(object, encode(name)...), ':')
		object = append(object, encode(value)...)
	}
	return append(object, '}'), nil
}

// encode returns a value as one line of JSON, without HTML escapes.
func encode(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err) // the types in this file can always be encoded
	}
	return bytes.TrimSuffix(b.Bytes(), []byte{'\n'})
}

// JSON returns the message as one line of JSON. If "embed" is true, a payload that is valid JSON is
// embedded as such, not as a string.
func (m *Message) JSON(embed bool) []byte {
	p := m.properties()
	o := object{
		Time:     m.Time.Format("2006-01-02T15:04:05.000000-0700"),
		Index:    m.Index,
		Number:   m.Within,
		Topic:    m.Topic,
		QoS:      m.QoS,
		Retain:   flag(m.Retain),
		Length:   len(m.Payload),
		PacketID: m.PacketID,
		Properties: properties{
			Format: flag(p.Text), Expiry: m.Expiry, ContentType: p.ContentType, ResponseTopic: p.ResponseTopic,
			CorrelationData: string(p.CorrelationData), User: userJSON(p.UserProperties),
		},
	}
	if len(m.SubscriptionIDs) > 0 {
		o.Properties.SubscriptionID = m.SubscriptionIDs[0]
	}
	if m.Sender != nil {
		o.User, o.ClientID = &m.Sender.User, m.Sender.ClientID
	}
	switch {
	case embed && json.Valid(m.Payload):
		o.Payload = json.RawMessage(m.Payload)
	case utf8.Valid(m.Payload):
		o.Payload = string(m.Payload)
	default:
		o.Binary = m.Payload
	}
	return encode(&o)
}
