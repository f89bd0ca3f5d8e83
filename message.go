package foxmq

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Message is an MQTT message. Only Topic must be set.
type Message struct {
	Topic   string // names levels between slashes, such as "bid/7", without wildcards
	Payload []byte

	// QoS is how the message goes to subscribers outside the program: at most once (0), at least once (1) or exactly once (2).
	// At 0 it is dropped for those who do not keep up, or are not connected. Whatever it is, Publish waits for the order.
	QoS byte

	// Retain has the cluster keep the message for who subscribes later, instead of the one before; without a payload it only
	// removes that. In a Delivery it says that the message is such an old one.
	Retain bool

	// Expiry is for how long the message may wait for its subscribers, in whole seconds; 0: for ever. In a Delivery it is what
	// is left of it.
	Expiry time.Duration

	Text            bool       // the payload is UTF-8
	ContentType     string     // such as "application/json"
	ResponseTopic   string     // where a reply is expected; Request sets it
	CorrelationData []byte     // comes back with the reply; Request sets it
	Properties      []Property // whatever else there is to say, in this order
}

// Property is a name and a value that go with a Message. Names may repeat.
type Property struct{ Name, Value string }

// Place is where a message stands in the order that is the same on all nodes. A message with a higher Index comes later.
type Place struct {
	Index uint64
	Time  time.Time // when the cluster has ordered it; it strictly increases with Index
	// Number orders the messages of one Index, from 0. There are several when wills are published.
	Number uint32
}

// packet checks the message: the server would close the connection for what MQTT cannot express.
func (m *Message) packet() (p mqtt.Publish, err error) {
	switch {
	case !topic.ValidName(m.Topic), m.ResponseTopic != "" && !topic.ValidName(m.ResponseTopic):
		return p, &ReasonError{Code: byte(mqtt.TopicNameInvalid)}
	case m.QoS > 2:
		return p, &ReasonError{Code: byte(mqtt.QoSNotSupported)}
	case m.Expiry < 0:
		return p, errors.New("foxmq: a message's expiry is negative")
	}
	f := mqtt.Forwarded{
		Text: m.Text, ContentType: m.ContentType, ResponseTopic: m.ResponseTopic, CorrelationData: m.CorrelationData,
	}
	long := max(len(m.ContentType), len(m.CorrelationData))
	for _, property := range m.Properties {
		long = max(long, len(property.Name), len(property.Value))
		f.UserProperties = f.UserProperties.Add(property.Name, property.Value)
	}
	forward := f.Append(nil)
	if long > math.MaxUint16 || !mqtt.CheckForward(forward) {
		return p, errors.New("foxmq: a message's property is longer than 65,535 bytes, or not UTF-8 without U+0000")
	}
	if !mqtt.FitsPayload(forward, m.Payload) {
		return p, &ReasonError{Code: byte(mqtt.PayloadFormatInvalid)}
	}
	seconds := (m.Expiry + time.Second - 1) / time.Second
	return mqtt.Publish{
		Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: m.Retain, Forward: forward,
		HasExpiry: seconds > 0, Expiry: uint32(min(seconds, math.MaxUint32)),
	}, nil
}

// messageOf returns what a packet holds, as a copy, and the message's place if the server has told it.
func messageOf(p *mqtt.Publish) (m Message, at Place) {
	m = Message{Topic: p.Topic, QoS: p.QoS, Retain: p.Retain}
	if len(p.Payload) > 0 {
		m.Payload = slices.Clone(p.Payload)
	}
	if p.HasExpiry {
		m.Expiry = max(time.Duration(p.Expiry), 1) * time.Second
	}
	if len(p.Forward) == 0 {
		return m, at
	}
	f, err := mqtt.ParseForward(p.Forward)
	if err != nil {
		return m, at // cannot be: the packet was decoded
	}
	m.Text, m.ContentType, m.ResponseTopic = f.Text, f.ContentType, f.ResponseTopic
	m.CorrelationData = slices.Clone(f.CorrelationData)
	at = Place(client.TakePlace(&f))
	for name, value := range f.UserProperties.All() {
		m.Properties = append(m.Properties, Property{name, value})
	}
	return m, at
}
