package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

func TestThePasswordIsAskedForAtEachConnect(t *testing.T) {
	t.Parallel()
	var unused sync.Map
	authenticate := func(_ context.Context, l *foxmq.Login) (*foxmq.Grant, error) {
		if _, valid := unused.LoadAndDelete(string(l.Password)); !valid {
			return nil, &client.ReasonError{Code: byte(mqtt.BadUserNameOrPassword)}
		}
		return &foxmq.Grant{Rules: allow("a")}, nil
	}
	withHook := func(o *foxmq.Options) { o.Hooks = []foxmq.Hooks{{Authenticate: authenticate}} }
	addr := foxmqtest.Start(t, 1, withHook).Addr(0)
	ctx := kit.Context(t)

	o := client.DialOptions{Servers: []string{addr}, User: "bob", Password: "old"}
	expectError(t, errorOf(client.Dial(ctx, o)), mqtt.BadUserNameOrPassword, addr)
	o.GetPassword = func(context.Context) (string, error) { return "", errors.New("the vault is sealed") }
	expectError(t, errorOf(client.Dial(ctx, o)), 0, "the vault is sealed")

	var serial atomic.Int32
	o.GetPassword = func(context.Context) (string, error) {
		token := fmt.Sprint(serial.Add(1))
		unused.Store(token, nil)
		return token, nil
	}
	c, network := dialThroughOutage(t, addr, o)
	network.interrupt()
	must(c.Update(ctx, "a", increment))
}

func TestADeniedCallNamesItsServer(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 1, grants(map[string]foxmq.Grant{"bob": {Rules: allow("a")}})), kit.Context(t)
	c := dialAs(t, cluster, "bob")
	for _, err := range []error{
		errorOf(c.Publish(ctx, client.Message{Topic: "b", QoS: 1})),
		errorOf(c.List(ctx, "b/#")),
		errorOf(c.Watch(ctx, "b/#")),
		errorOf(c.First(ctx, "b", []byte("1"))),
		errorOf(c.Own(ctx, "b", []byte("1"))),
		errorOf(c.Transact(ctx, []string{"a", "b"}, transfer)),
		errorOf(c.Work(ctx, "q/b", inbox(nil).handle)),
		c.Hold(ctx, "b", nil),
	} {
		expectError(t, err, mqtt.NotAuthorized, cluster.Addr(0))
	}

	writeB := func(tx *client.Tx) error {
		tx.Delete("b")
		return nil
	}
	expectError(t, errorOf(c.Transact(ctx, []string{"b"}, writeB)), mqtt.NotAuthorized, `read "b"`)
	expectError(t, errorOf(c.Transact(ctx, []string{"a"}, writeB)), mqtt.NotAuthorized, `write "b"`)
	expectError(t, errorOf(c.Publish(ctx, client.Message{Topic: "b", QoS: 1})), mqtt.NotAuthorized, `publish to "b"`)

	large := client.Message{Topic: "a", Payload: make([]byte, 30<<20)}
	expectError(t, errorOf(c.Publish(ctx, large)), mqtt.PacketTooLarge, `"a"`, "takes at most")
}

func TestATimeoutNamesItsLikelyCause(t *testing.T) {
	t.Parallel()
	c := dial(t, client.DialOptions{Servers: []string{singlenode.StartRisen(t).Addr}})
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()

	_, err := c.Get(ctx, "a")
	expectError(t, err, 0, `get "a"`, "no quorum")
}

func TestAWillIsPublishedOnlyForALostConnection(t *testing.T) {
	t.Parallel()
	n, got := singlenode.StartRisen(t), make(inbox, 9)
	other := join(t, n, "other")
	other.mustSubscribe(t, "a", got.handle)

	for _, delay := range []time.Duration{0, time.Hour} {
		will := &client.Message{Topic: "a", Payload: []byte("will"), QoS: 1}
		c, network := dialThroughOutage(t, n.Addr, client.DialOptions{Will: will, WillDelay: delay})
		c.mustSubscribe(t, "b", got.handle)
		network.interrupt()
		c.mustPublish(t, "a", "back")
		c.Close()
		other.mustPublish(t, "a", "closed")

		if delay == 0 {
			got.expect(t, "will")
		}
		got.expect(t, "back")
		got.expect(t, "closed")
	}
}

func TestAClientIDGetsDirectMessagesUntilItIsTakenOver(t *testing.T) {
	t.Parallel()
	n, got := singlenode.StartRisen(t), make(inbox, 9)
	o := client.DialOptions{Servers: []string{n.Addr}, ClientID: "ann"}
	c := dial(t, o)
	s := c.mustSubscribe(t, "$to/ann/#", got.handle)
	join(t, n, "other").mustPublish(t, "$to/ann/orders", "1")
	got.expect(t, "1")
	expectError(t, errorOf(c.Subscribe(kit.Context(t), "$to/bob/#", got.handle)), 0, "$to/ann/#")

	expectError(t, errorOf(c.Work(kit.Context(t), "jobs/#", got.handle)), 0, "all topics")
	worker := must(c.Work(kit.Context(t), "jobs/jobs/#", got.handle))
	err := c.Hold(kit.Context(t), "leader", func(ctx context.Context, _ *client.Claim) error {
		dial(t, o)
		<-ctx.Done()
		return ctx.Err()
	})
	expectError(t, err, mqtt.SessionTakenOver)

	<-s.Done()
	<-worker.Done()
	expectError(t, worker.Err(), mqtt.SessionTakenOver)
	expectError(t, errorOf(c.Publish(kit.Context(t), client.Message{Topic: "a", QoS: 1})), mqtt.SessionTakenOver)
}
