package client

import (
	"errors"
	"math"
	"slices"
	"time"

	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Message is an MQTT message. Only Topic must be set.
type Message struct {
	Topic   string // levels separated by slashes, such as "bid/7"; no wildcards
	Payload []byte

	// QoS is the guarantee for subscribers outside the program: at most once (0), at least once (1)
	// or exactly once (2). At 0 the message is dropped for subscribers that are too slow or not
	// connected. Publish waits until it is ordered, except at QoS 0 on a client from Dial.
	QoS byte

	// Retain makes the cluster keep the message for later subscribers, replacing the topic's
	// previous retained message. An empty payload only removes the previous one. In a Delivery,
	// Retain means that the message was retained before the subscription began.
	Retain bool

	// Expiry is how long the message may wait for its subscribers, rounded up to whole seconds; 0
	// means no limit, unless the nodes set message-expiry. In a Delivery it is the remaining time.
	Expiry time.Duration

	Text            bool       // the payload is UTF-8
	ContentType     string     // such as "application/json"
	ResponseTopic   string     // the topic on which a reply is expected; Request sets it
	CorrelationData []byte     // copied into the reply, to match it with its request; Request sets it
	Properties      []Property // MQTT user properties, in this order

	// The other fields are instructions to the cluster. They need machine level 7, and subscribers
	// and hooks do not see them.

	// If has up to 16 conditions. Unless all hold, nobody gets the message, and Publish returns
	// a *ConflictError.
	If []Condition
	// Once is an ID of up to 64 bytes. Another message with it within two minutes has no effect,
	// and gets the position of the first.
	Once string

	Delay  time.Duration // the cluster keeps the message and publishes it this much later; conditions are tested now
	At     time.Time     // instead of Delay: when to publish it
	Timer  string        // names a delayed message, which replaces a waiting one of that name
	Cancel string        // removes the waiting message with this Timer; nothing is published

	// Until makes the message an owned value, and implies Retain. After this time the cluster
	// deletes it, unless the topic was written again, and subscribers get an empty message. It needs
	// machine level 8 and a payload, and cannot be combined with Expiry or a timer.
	Until time.Duration
}

func (m *Message) instructions() mqttclient.Instructions {
	in := mqttclient.Instructions{Once: m.Once, At: m.At, Timer: m.Timer, Cancel: m.Cancel}
	if m.Delay != 0 {
		in.Delay = m.Delay.String()
	}
	if m.Until != 0 {
		in.Until = m.Until.String()
	}
	for _, condition := range m.If {
		in.If = append(in.If, string(condition))
	}
	return in
}

// Property is an MQTT user property: a name and a value that are sent with a Message. Names
// may repeat.
type Property struct{ Name, Value string }

// Place is the position of a message in the order, which is the same on all nodes. A message with a
// higher Index comes later.
type Place struct {
	Index uint64
	Time  time.Time // when the cluster ordered the message; increases with Index, except at foxmq set-time
	// Number tells apart messages with the same Index, counting from 0. Wills that are published
	// together share an Index.
	Number uint32
}

// packet converts the message to a PUBLISH. It refuses a message that is not valid MQTT, for which
// the server would close the connection.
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
	longest := max(len(m.ContentType), len(m.CorrelationData))
	for _, property := range m.Properties {
		longest = max(longest, len(property.Name), len(property.Value))
		f.UserProperties = f.UserProperties.Add(property.Name, property.Value)
	}

	forward := f.Append(nil)
	if longest > math.MaxUint16 || !mqtt.CheckForward(forward) {
		return p, errors.New("foxmq: a message's property is longer than 65,535 bytes, or not UTF-8 without U+0000")
	}
	if !mqtt.FitsPayload(forward, m.Payload) {
		return p, &ReasonError{Code: byte(mqtt.PayloadFormatInvalid)}
	}

	return mqtt.Publish{
		Topic:     m.Topic,
		Payload:   m.Payload,
		QoS:       m.QoS,
		Retain:    m.Retain,
		Forward:   forward,
		HasExpiry: m.Expiry > 0,
		Expiry:    wholeSeconds(m.Expiry),
	}, nil
}

// wholeSeconds rounds a duration up, as far as MQTT can express it.
func wholeSeconds(d time.Duration) uint32 {
	d = min(d, math.MaxUint32*time.Second)
	return uint32((d + time.Second - 1) / time.Second)
}

// asWill converts the message to a will.
func (m *Message) asWill(delay time.Duration) (*mqtt.Will, error) {
	switch {
	case delay < 0:
		return nil, errors.New("its delay is negative")
	case len(m.Payload) > math.MaxUint16:
		return nil, errors.New("its payload is longer than 65,535 bytes")
	case m.Once != "" || m.Until != 0 || !m.At.IsZero():
		return nil, errors.New("it cannot have Once, Until or At")
	}

	p, err := m.packet()
	if err != nil {
		return nil, err
	}
	in := m.instructions()
	if err := in.AddTo(&p); err != nil {
		return nil, err
	}

	return &mqtt.Will{
		Topic:     p.Topic,
		Payload:   slices.Clone(p.Payload),
		QoS:       p.QoS,
		Retain:    p.Retain,
		HasExpiry: p.HasExpiry,
		Expiry:    p.Expiry,
		Delay:     wholeSeconds(delay),
		Forward:   p.Forward,
	}, nil
}

// messageOf returns a copy of the message in a packet, and its position if the server has
// included it.
func messageOf(p *mqtt.Publish) (m Message, at Place) {
	m = Message{Topic: p.Topic, QoS: p.QoS, Retain: p.Retain}
	if len(p.Payload) > 0 {
		m.Payload = slices.Clone(p.Payload)
	}
	if p.HasExpiry {
		m.Expiry = max(time.Duration(p.Expiry), 1) * time.Second // 0 would mean no limit
	}

	if len(p.Forward) == 0 {
		return m, at
	}
	f, err := mqtt.ParseForward(p.Forward)
	if err != nil {
		return m, at // impossible: the decoder has checked the properties
	}

	m.Text = f.Text
	m.ContentType = f.ContentType
	m.ResponseTopic = f.ResponseTopic
	m.CorrelationData = slices.Clone(f.CorrelationData)
	at = Place(mqttclient.TakePosition(&f))
	for name, value := range f.UserProperties.All() {
		m.Properties = append(m.Properties, Property{name, value})
	}
	return m, at
}
