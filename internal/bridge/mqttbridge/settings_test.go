package mqttbridge

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/test/kit"
)

// Otherwise the next message would find the connection dead, and be dropped with it.
func TestAnIdleBridgeThatDropsQoS0WatchesItsConnection(t *testing.T) {
	for _, queues := range []bool{true, false} {
		traits, err := (&Settings{URL: "a", QueueQoS0: &queues}).Check(connector.Bridge{Out: true})
		if err != nil || traits.Watches == queues || traits.DropsQoS0 == queues {
			t.Errorf("with queue-qos0 = %v: %+v, %v", queues, traits, err)
		}
	}
}

func TestAQueryTellsBrokersApart(t *testing.T) {
	traits := func(url string) connector.Traits {
		s := Settings{URL: url, Version: "3.1.1", ClientID: "c"}
		found, err := s.Check(connector.Bridge{})
		kit.Must(t, err)
		return found
	}

	a, b := traits("ws://broker.test/mqtt?tenant=a"), traits("ws://broker.test/mqtt?tenant=b")
	if slices.Equal(a.Exclusive, b.Exclusive) || slices.Equal(a.Unmarked, b.Unmarked) {
		t.Errorf("they count as one: %q, %q", a.Exclusive, a.Unmarked)
	}
}
