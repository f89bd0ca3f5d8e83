package bridge

import (
	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica"
)

func inward(m *connector.Message) replica.Message {
	return replica.Message{
		Topic: m.Topic, Payload: m.Payload, Properties: m.Properties, Expiry: m.Expiry, HasExpiry: m.HasExpiry, QoS: m.QoS, Retain: m.Retain,
	}
}

func outward(m *replica.Message) connector.Message {
	return connector.Message{
		Topic: m.Topic, Payload: m.Payload, Properties: m.Properties, Expiry: m.Expiry, HasExpiry: m.HasExpiry, QoS: m.QoS, Retain: m.Retain,
	}
}
