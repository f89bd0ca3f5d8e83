package client_test

import (
	"bytes"
	"context"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
)

func TestALoginByClientIDGetsMessagesOrAnError(t *testing.T) {
	t.Parallel()
	byID := func(_ context.Context, l *foxmq.Login) (*foxmq.Grant, error) {
		switch {
		case l.ID == l.User:
			return &foxmq.Grant{Rules: allow("orders/#")}, nil
		case l.User == "bound":
			return nil, &client.ReasonError{Code: byte(mqtt.BadUserNameOrPassword)}
		}
		return &foxmq.Grant{Rules: allow("orders/all/#")}, nil
	}
	cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) { o.Hooks = []foxmq.Hooks{{Authenticate: byID}} })
	ctx := kit.Context(t)

	c := dial(t, client.DialOptions{Servers: addresses(cluster, 0), User: "robot", ClientID: "robot"})
	_, err := c.Subscribe(ctx, "orders/#", echo)
	expectError(t, err, mqtt.NotAuthorized, "%u")
	_, err = c.Watch(ctx, "orders/#")
	expectError(t, err, mqtt.NotAuthorized, "%u")
	_, err = c.List(ctx, "orders/#")
	expectError(t, err, mqtt.NotAuthorized, "%u")

	// Both remedies work, and a client without an ID of its own misses nothing.
	c.mustSubscribe(t, "orders/all/#", echo)
	got := make(inbox, 1)
	c.mustSubscribe(t, "orders/#", got.handle, client.NoLocal())
	program{cluster.Client(0)}.mustPublish(t, "orders/robot", "go")
	got.expect(t, "go")
	dialAs(t, cluster, "robot").mustSubscribe(t, "orders/#", echo)

	c = dial(t, client.DialOptions{Servers: addresses(cluster, 0), User: "bound", ClientID: "bound"})
	_, err = c.Work(ctx, "orders/orders/#", echo)
	expectError(t, err, mqtt.BadUserNameOrPassword, "a worker needs a connection of its own", `"bound/*"`)
	expectError(t, errorOf(c.Subscribe(ctx, "a", echo)), mqtt.BadUserNameOrPassword, `"bound/*"`)
	expectError(t, errorOf(c.Get(ctx, "a")), mqtt.BadUserNameOrPassword, `"bound/*"`)
	expectError(t, errorOf(c.Claim(ctx, "a")), mqtt.BadUserNameOrPassword, `"bound/*"`)
}

func TestALaterRuleByClientIDEndsASubscription(t *testing.T) {
	t.Parallel()
	var file string
	cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) { file = filepath.Join(o.Dir, "permissions.toml") })
	ctx := kit.Context(t)

	c := dial(t, client.DialOptions{Servers: addresses(cluster, 0), ClientID: "robot"})
	subscriptions := []*client.Subscription{
		c.mustSubscribe(t, "#", echo),
		c.mustSubscribe(t, "orders/robot", echo, client.MaxQoS(0)),
		c.mustSubscribe(t, "orders/#", echo, client.Durable("orders")),
		c.mustSubscribe(t, "$share/robots/orders/robot", echo),
	}

	const rules = `default = "allow"
[permissions.'*']
topic = [{ filter = "orders/%c", allowed = ["subscribe"] }, { filter = "orders/#", allowed = [] }]`
	kit.Must(t, os.WriteFile(file, []byte(rules), 0o600))
	for _, s := range subscriptions {
		pace.Await(ctx, s.Done())
		expectError(t, s.Err(), mqtt.NotAuthorized, "%u")
	}
}

func TestALostPermissionEndsWorkersAndOtherWaits(t *testing.T) {
	t.Parallel()
	var file string
	cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) { file = filepath.Join(o.Dir, "permissions.toml") })
	ctx := kit.Context(t)
	permit := func(rules string) {
		kit.Must(t, os.WriteFile(file, []byte("default = 'allow'\n[permissions.'*']\ntopic = ["+rules+"]"), 0o600))
	}

	c := dial(t, client.DialOptions{Servers: addresses(cluster, 0)})
	got, finish := make(inbox, 9), make(chan struct{})
	busy := must(c.Work(ctx, "q/jobs/#", func(ctx context.Context, m *client.Delivery) error {
		got <- m
		pace.Await(ctx, finish)
		return nil
	}, client.QueueSetting("max-attempts", 1)))
	operator := program{cluster.Client(0)}
	operator.mustPublish(t, "jobs/1", "held")
	got.expect(t, "held")

	named := dial(t, client.DialOptions{Servers: addresses(cluster, 0), ClientID: "robot"})
	watcher := must(named.Watch(ctx, "jobs/#"))
	waiting := []*client.Subscription{
		must(c.Work(ctx, "q", got.handle)),
		must(c.Work(ctx, "q", got.handle, client.Durable("worker"))),
		named.mustSubscribe(t, "jobs/#", echo),
		named.mustSubscribe(t, "jobs/#", echo, client.Durable("reader")),
	}

	permit("{ filter = 'jobs/#', allowed = [] }")
	for _, s := range waiting {
		pace.Await(ctx, s.Done())
		expectError(t, s.Err(), mqtt.NotAuthorized, "")
	}
	kit.Await(t, "the watcher's end", func() bool { return watcher.Err() != nil })
	expectError(t, watcher.Err(), mqtt.NotAuthorized, "")

	// The job has only one attempt, which the lost permission has not used up.
	other := must(operator.Work(ctx, "q", got.handle))
	got.expect(t, "held")
	other.Close()
	pace.Await(ctx, other.Done())
	close(finish)
	pace.Await(ctx, busy.Done())
	expectError(t, busy.Err(), mqtt.NotAuthorized, "")

	operator.mustPublish(t, "jobs/2", "later")
	permit("")
	kit.Await(t, "the permission", func() bool {
		_, err := c.Work(ctx, "q", got.handle)
		return err == nil
	})
	got.expect(t, "later")
}

func TestMosquittosACLRefusesOnlyFiltersThatDependOnTheClientID(t *testing.T) {
	t.Parallel()
	const acl = "topic fleet/#\ntopic deny fleet/secret\ntopic orders/all/#\npattern orders/%c\n"
	dir := t.TempDir()
	source := "[[source]]\ntype = 'mosquitto'\nversion = '2.1'\nallow-anonymous = true\n" +
		"unlisted-users = 'certified'\nacl-file = '" + filepath.Join(dir, "acl") + "'\n"
	kit.Must(t, os.WriteFile(filepath.Join(dir, "acl"), []byte(acl), 0o600))
	kit.Must(t, os.WriteFile(filepath.Join(dir, "foxmq.toml"), []byte(source), 0o600))
	cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) {
		o.SourcesFile = filepath.Join(dir, "foxmq.toml")
		o.AllowAnonymousLogin = false
	})

	c := dial(t, client.DialOptions{Servers: addresses(cluster, 0), ClientID: "robot"})
	c.mustSubscribe(t, "fleet/#", echo)
	_, err := c.Subscribe(kit.Context(t), "orders/#", echo)
	expectError(t, err, mqtt.NotAuthorized, "%u")
}

// olderConn hides the node's machine level from the client, and foxmq-secondary from the node.
type olderConn struct{ net.Conn }

func (c olderConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	return copy(b, bytes.ReplaceAll(b[:n], []byte("foxmq-level"), []byte("other-level"))), err
}

func (c olderConn) Write(b []byte) (int, error) {
	return c.Conn.Write(bytes.ReplaceAll(b, []byte("foxmq-secondary"), []byte("other-secondary")))
}

func TestAnOlderNodeMustPermitTheWholeFilter(t *testing.T) {
	t.Parallel()
	cluster := foxmqtest.Start(t, 1, grants(map[string]foxmq.Grant{"bob": {Rules: allow("orders/%c", "orders/all/#")}}))
	ctx := kit.Context(t)

	conn, err := net.Dial("tcp", cluster.Addr(0))
	kit.Must(t, err)
	c, err := mqttclient.Connect(ctx, olderConn{conn},
		mqttclient.Options{Username: "bob", Password: "secret", Secondary: true})
	kit.Must(t, err)
	defer c.Close()

	kit.Must(t, c.Subscribe(ctx, "orders/all/#", 1))
	expectError(t, c.Subscribe(ctx, "orders/#", 1), 0, "%u")
}

func TestAWorkerThatMayOnlyJoinWaitsForItsQueue(t *testing.T) {
	t.Parallel()
	var logins atomic.Int64
	var lastID atomic.Value
	joinOnly := func(_ context.Context, l *foxmq.Login) (*foxmq.Grant, error) {
		logins.Add(1)
		lastID.Store(l.ID)
		return &foxmq.Grant{Rules: allow("$queue/q")}, nil
	}
	cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) { o.Hooks = []foxmq.Hooks{{Authenticate: joinOnly}} })
	ctx, server := kit.Context(t), cluster.Server(0)

	c, got := dialAs(t, cluster, "robot"), make(inbox, 1)
	_, err := c.Work(ctx, "q/jobs/#", got.handle)
	expectError(t, err, mqtt.NotAuthorized, "")

	settings := foxmq.QueueSettings{Filter: "jobs/#"}
	kit.Must(t, server.SetQueue(ctx, "q", settings))
	worker := must(c.Work(ctx, "q/jobs/#", got.handle))

	before := logins.Load()
	kit.Must(t, server.RemoveQueue(ctx, "q"))
	kit.Must(t, server.Disconnect(ctx, lastID.Load().(string)))
	kit.Await(t, "a login after the refusal", func() bool { return logins.Load() >= before+2 || worker.Err() != nil })
	kit.Must(t, worker.Err())

	kit.Must(t, server.SetQueue(ctx, "q", settings))
	program{cluster.Client(0)}.mustPublish(t, "jobs/1", "later")
	got.expect(t, "later")
}
