package bridge

import (
	"github.com/foxmq/foxmq/internal/bridge/side"
	"github.com/foxmq/foxmq/internal/replica"
)

func inward(m *side.Message) replica.Message {
	return replica.Message{
		Topic: m.Topic, Payload: m.Payload, Properties: m.Properties, Expiry: m.Expiry, HasExpiry: m.HasExpiry, QoS: m.QoS, Retain: m.Retain,
	}
}

func outward(m *replica.Message) side.Message {
	return side.Message{
		Topic: m.Topic, Payload: m.Payload, Properties: m.Properties, Expiry: m.Expiry, HasExpiry: m.HasExpiry, QoS: m.QoS, Retain: m.Retain,
	}
}
