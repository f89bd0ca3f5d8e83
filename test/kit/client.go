package kit

import (
	"context"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// Dial connects a client, which is closed when the test ends.
func Dial(t testing.TB, addr string, o client.Options) *client.Client {
	t.Helper()
	c, err := client.Dial(Context(t), addr, o)
	if err != nil {
		t.Fatalf("%s: %v", o.ClientID, err)
	}
	t.Cleanup(c.Close)
	return c
}

// Publish publishes a message and waits until it is acknowledged.
func Publish(t testing.TB, c *client.Client, topic, payload string, qos byte, retain bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	if err := c.Publish(ctx, topic, []byte(payload), qos, retain); err != nil {
		t.Fatalf("publish %.100q: %v", payload, err)
	}
}

// Subscribe subscribes, and fails the test unless that QoS is granted.
func Subscribe(t testing.TB, c *client.Client, filter string, qos byte) {
	t.Helper()
	if err := c.Subscribe(Context(t), filter, qos); err != nil {
		t.Fatalf("subscribe to %s: %v", filter, err)
	}
}

// ExpectRetained fails the test unless the node at addr retains payload on topic.
func ExpectRetained(t testing.TB, addr, topic, payload string) {
	t.Helper()
	got := make(chan string, 1)
	c := Dial(t, addr, client.Options{OnMessage: func(p *mqtt.Publish) { got <- string(p.Payload) }})
	defer c.Close()
	Subscribe(t, c, topic, 1)
	select {
	case p := <-got:
		if p != payload {
			t.Errorf("%s retains %q on %s, not %q", addr, p, topic, payload)
		}
	case <-Context(t).Done():
		t.Fatalf("%s retains nothing on %s", addr, topic)
	}
}
