package client_test

import (
	"context"
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

func TestWildcardsSeeNoElection(t *testing.T) {
	t.Parallel()
	cluster := foxmqtest.Start(t, 1, grants(map[string]foxmq.Grant{"bob": {Rules: allow("a", "foxmq/%u/durable/#")}}))
	all, got := make(inbox, 9), make(inbox, 9)
	program{cluster.Client(0)}.mustSubscribe(t, "#", all.handle)

	c := dialAs(t, cluster, "bob")
	holder := c.mustSubscribe(t, "a", inbox(nil).handle, client.Durable("d"))
	standby := dialAs(t, cluster, "bob").mustSubscribe(t, "a", got.handle, client.Durable("d"))
	holder.Close()
	c.mustPublish(t, "a", "1")
	got.expect(t, "1")

	standby.Close()
	<-standby.Done()
	kit.Must(t, c.Forget(kit.Context(t), "d"))
	c.mustPublish(t, "a", "2")
	all.expect(t, "1")
	all.expect(t, "2")
	expectValues(t, must(cluster.Client(0).List(kit.Context(t), "$election/#")))

	foreign := client.Message{Topic: "$election/foxmq/ann/durable/d", QoS: 1}
	expectError(t, errorOf(c.Publish(kit.Context(t), foreign)), mqtt.NotAuthorized)
}

// Release 0.4.0 knows only the topic that is named like the session.
func TestAnElectionMovesToTheTopicOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	const id = "foxmq//durable/d"
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	old, got, requests := join(t, n, "old"), make(inbox, 9), make(inbox, 99)
	old.mustRetain(t, "$election/"+id, "held by new")
	old.mustSubscribe(t, id, requests.handle)

	c := dialled.join(t, n, "p")
	s := c.mustSubscribe(t, "a", got.handle, client.Durable("d"))
	old.mustRetain(t, id, "held by old")
	requests.expect(t, "held by old")
	requests.next(t)
	expectValues(t, must(old.List(ctx, "$election/#")))

	old.mustRetain(t, "a", "1")
	old.mustRetain(t, id, "free")
	got.expect(t, "1")

	s.Close()
	<-s.Done()
	kit.Must(t, c.Forget(ctx, "d"))
	expectValues(t, must(old.List(ctx, id)))
}

func TestHooksGuardAndMoveElections(t *testing.T) {
	t.Parallel()
	move := func(from *foxmq.ClientInfo, name *string) error {
		if strings.HasPrefix(*name, "foxmq/ann/") {
			return &client.ReasonError{Code: byte(mqtt.NotAuthorized)}
		}
		*name = from.User + "/" + *name
		return nil
	}
	hooks := foxmq.Hooks{
		Authenticate: func(context.Context, *foxmq.Login) (*foxmq.Grant, error) {
			return &foxmq.Grant{Open: true}, nil
		},
		Publish: func(_ context.Context, from *foxmq.ClientInfo, m *foxmq.Message) error {
			return move(from, &m.Topic)
		},
		Subscribe: func(_ context.Context, from *foxmq.ClientInfo, s *foxmq.SubscribeRequest) error {
			return move(from, &s.Filter)
		},
	}
	cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) { o.Hooks = []foxmq.Hooks{hooks} })

	for _, user := range []string{"bob", "$hidden"} {
		c, got := dialAs(t, cluster, user), make(inbox, 9)
		foreign := client.Message{Topic: "$election/foxmq/ann/durable/d", QoS: 1}
		expectError(t, errorOf(c.Publish(kit.Context(t), foreign)), mqtt.NotAuthorized)

		c.mustSubscribe(t, "a", got.handle, client.Durable("d"))
		c.mustPublish(t, "a", "1")
		got.expect(t, "1")
	}
	expectValues(t, must(cluster.Client(0).List(kit.Context(t), "#")))
}
