package mqttbridge

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// passingInbox passes on all that it is offered.
type passingInbox struct {
	listInbox
	passed int
}

func (in *passingInbox) PassOn(*connector.Incoming) bool { in.passed++; return true }

func TestQoS0DoesNotWaitBehindAStalledQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, _ := distantBroker(t, &Settings{})
		ended, cancel := context.WithCancel(t.Context())
		cancel()

		var inbox passingInbox
		_ = conn.Receive(ended, &inbox) // so nothing drains the queue
		conn.bridge.In = []connector.From{{Name: "lamp"}}
		conn.queue = connector.NewQueue[delivery]()
		conn.arrive(t.Context(), &mqtt.Publish{Topic: "lamp", QoS: 1, PacketID: 1})
		conn.arrive(t.Context(), &mqtt.Publish{Topic: "lamp"})

		if inbox.passed != 1 || conn.acknowledged.Load() != 1 {
			t.Errorf("%d messages are passed on, and %d are done", inbox.passed, conn.acknowledged.Load())
		}
	})
}
