package client_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/test/kit"
)

func TestASuccessorFirstGetsWhatHasWaitedForAKilledProgram(t *testing.T) {
	t.Parallel()
	const group = "$share/valves/order"
	cluster := foxmqtest.Start(t, 1, admitUsers)
	ctx, got := kit.Context(t), make(inbox, 9)

	life, kill := context.WithCancel(ctx)
	defer kill()
	mortal := proxy(t, cluster.Addr(0), func(conn net.Conn) net.Conn {
		context.AfterFunc(life, func() { conn.Close() })
		return conn
	})
	dial(t, client.DialOptions{Servers: []string{mortal}}).mustSubscribe(t, group, echo)

	successor := dialAs(t, cluster, "bob")
	kill()
	kit.Await(t, "the end of the program's connections", func() bool {
		for _, present := range must(successor.List(ctx, "$foxmq/presence/#")) {
			if !strings.Contains(present.Topic, "bob") {
				return false
			}
		}
		return true
	})

	successor.mustPublish(t, "order", "open")
	successor.mustSubscribe(t, group, got.handle)
	successor.mustPublish(t, "order", "shut")
	got.expect(t, "open")
	got.expect(t, "shut")
}
