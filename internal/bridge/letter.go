package bridge

import (
	"encoding/json"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

// incomingID begins the IDs of refused messages that came in. Those of the others are their places.
const incomingID = "in-"

// The user properties that come before a refused message's own, in this order, with replica.RefusedFrom before the client.
const (
	reasonNote  = "foxmq-reason"
	detailsNote = "foxmq-details" // absent if a node of machine level 6 has set the message aside
	clientNote  = "foxmq-client"
	emptyNote   = "foxmq-empty" // only if the payload was empty, which cannot be retained
)

// letter is a refused message with all that is needed to send it again.
type letter struct {
	Message        replica.Message // with the topic that it had
	Reason, Client string
	details
}

// details are kept as JSON.
type details struct {
	QoS    byte    `json:"qos"`
	Retain bool    `json:"retain,omitzero"`
	Expiry *uint32 `json:"expiry,omitzero"`
	Empty  bool    `json:"empty,omitzero"`

	// Of what leaves.
	Time   time.Time `json:"time,omitzero"`
	Node   int       `json:"node,omitzero"`
	User   string    `json:"user,omitzero"`
	Event  string    `json:"event,omitzero"`
	Ending string    `json:"ending,omitzero"` // the reason of a disconnection

	// Of what comes in: the rule, and the values of its placeholders, which need not be text.
	From  string `json:"from,omitzero"`
	Topic []byte `json:"topic,omitempty"`
	Name  []byte `json:"name,omitempty"`
	Key   []byte `json:"key,omitempty"`
	Cut   bool   `json:"cut,omitzero"` // payload or properties are incomplete
}

// seal returns the payload and the properties that are retained.
func (l *letter) seal() (payload, properties []byte) {
	const longest = 60_000 // a property has at most 65,535 bytes
	m, d := &l.Message, l.details
	if d.QoS, d.Retain, d.Empty = m.QoS, m.Retain, len(m.Payload) == 0; m.HasExpiry {
		d.Expiry = &m.Expiry
	}
	text, _ := json.Marshal(d) // none of these types can fail
	if len(text) > longest {
		d.User, d.From, d.Topic, d.Name, d.Key = "", "", nil, nil, nil
		text, _ = json.Marshal(d)
	}
	notes := mqtt.UserProperties(nil).Add(reasonNote, l.Reason).Add(detailsNote, string(text)).Add(replica.RefusedFrom, m.Topic).Add(clientNote, l.Client)
	if payload = m.Payload; len(payload) == 0 {
		payload, notes = []byte{'-'}, notes.Add(emptyNote, "1")
	}
	return payload, append(notes, m.Properties...)
}

// readLetter is the inverse of seal. It goes by the order of the notes, since a publisher may use their names too.
func readLetter(kept *replica.Message) (l letter) {
	m := &l.Message
	m.Payload, m.Properties = kept.Payload, kept.Properties
	next := func(want string) string {
		for name, value := range mqtt.UserProperties(m.Properties).All() {
			if name != want {
				break
			}
			m.Properties = m.Properties[len(mqtt.UserProperties(nil).Add(name, value)):]
			return value
		}
		return ""
	}
	l.Reason = next(reasonNote)
	detailed := json.Unmarshal([]byte(next(detailsNote)), &l.details) == nil
	m.Topic, l.Client = next(replica.RefusedFrom), next(clientNote)
	if (l.Empty || !detailed && string(m.Payload) == "-") && next(emptyNote) != "" {
		m.Payload = nil
	}
	if !detailed {
		l.QoS, l.Cut = 1, len(m.Payload) == maxInvalid
		if m.Payload == nil && m.Topic == connector.Connected {
			l.Event = m.Topic
		} else if m.Payload == nil && m.Topic == connector.Disconnected {
			l.Event, l.Ending = m.Topic, "closed"
		}
	}
	if m.QoS, m.Retain, m.HasExpiry = l.QoS, l.Retain, l.Expiry != nil; m.HasExpiry {
		m.Expiry = *l.Expiry
	}
	return l
}
