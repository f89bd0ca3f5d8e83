package lives

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// handlingTime is what a client needs for each message, so that they arrive one by one.
const handlingTime = 20 * time.Microsecond

// Without the wait for its refills, a window takes six delays. The reports of a persistent
// subscriber's acknowledgements must not keep the rounds from waiting.
func TestAFullWindowSavesARound(t *testing.T) {
	for _, c := range []struct {
		name       string
		subscriber client.Options
		delays     float64
	}{
		{"clean subscriber", client.Options{}, 4.5},
		{"persistent subscriber", client.Options{ClientID: "persistent", SessionExpiry: 3600}, 4.5},
	} {
		t.Run(c.name, func(t *testing.T) {
			runCounted(t, 4, func(l *life) {
				c.subscriber.OnMessage = func(*mqtt.Publish) { time.Sleep(handlingTime) }
				l.check(l.dialWith(l.hosts[3], c.subscriber).Subscribe(l.ctx, "cost", 1))
				l.expectAtMost("delays", l.delaysOfWindow(20), c.delays)
			})
		})
	}
}

// delaysOfWindow returns how long a publisher that keeps so many messages under way needs for as
// many.
func (l *life) delaysOfWindow(size int) float64 {
	const windows = 30

	publisher := l.dialWith(l.hosts[0], client.Options{Inflight: size})
	payload := make([]byte, 200)
	publish := func(messages int) {
		for range messages {
			l.check(publisher.PublishAsync("cost", payload, 1, nil))
			time.Sleep(handlingTime)
		}
	}
	publish(10 * size)

	before := l.cost()
	publish(windows * size)
	return (l.cost().delays - before.delays) / windows
}
