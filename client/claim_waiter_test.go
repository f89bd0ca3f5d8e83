package client_test

import (
	"context"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// Under a new id, the waiter would stand in line behind its own lost connection.
func TestAWaiterKeepsItsClientID(t *testing.T) {
	t.Parallel()
	ids := make(chan string, 99)
	note := func(_ context.Context, from *foxmq.ClientInfo, _ *foxmq.SubscribeRequest) error {
		ids <- from.ID
		return nil
	}
	cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) {
		grants(map[string]foxmq.Grant{"bob": {Open: true}})(o)
		o.Hooks = append(o.Hooks, foxmq.Hooks{Subscribe: note})
	})

	var cut cutter
	servers := []string{proxy(t, cluster.Addr(0), cut.wrap)}
	c := dial(t, client.DialOptions{Servers: servers, User: "bob", Password: "secret"})
	cut.during(t, mqtt.TypePublish, func() { must(c.Claim(kit.Context(t), "leader")) })
	if first, second := <-ids, <-ids; first != second {
		t.Errorf("it has joined the line as %s and as %s", first, second)
	}
}
