package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
)

// expectSessions waits until the cluster has this many sessions, but not until they would expire.
func expectSessions(t *testing.T, cluster *foxmqtest.Cluster, want int) {
	t.Helper()
	sessions := func() int { return must(cluster.Server(0).Stats(kit.Context(t))).Sessions }
	if !kit.Comes(kit.Patience*3/4, func() bool { return sessions() == want }) {
		t.Fatalf("the cluster has %d sessions, want %d", sessions(), want)
	}
}

func TestARefusedDurableSubscriptionEndsOnlyItsOwnSession(t *testing.T) {
	t.Parallel()
	cluster := foxmqtest.Start(t, 1, grants(map[string]foxmq.Grant{"bob": {Rules: allow("a", "foxmq/%u/durable/#")}}))
	c, ctx, got := dialAs(t, cluster, "bob"), kit.Context(t), make(inbox, 9)

	expectError(t, errorOf(c.Subscribe(ctx, "b", got.handle, client.Durable("d"))), mqtt.NotAuthorized)
	expectSessions(t, cluster, 1)

	s := c.mustSubscribe(t, "a", got.handle, client.Durable("d"))
	s.Close()
	<-s.Done()

	// Until the release is ordered, another subscription only stands by.
	kit.Await(t, "a refusal", func() bool {
		s, err := c.Subscribe(ctx, "b", got.handle, client.Durable("d"))
		if err == nil {
			s.Close()
			<-s.Done()
			return false
		}
		expectError(t, err, mqtt.NotAuthorized)
		return true
	})
	c.mustPublish(t, "a", "kept")
	c.mustSubscribe(t, "a", got.handle, client.Durable("d"))
	got.expect(t, "kept")
}

func TestASubscribeThatLosesItsConnectionLeavesNoSession(t *testing.T) {
	t.Parallel()
	cluster := foxmqtest.Start(t, 1, admitUsers)
	var cut cutter
	c := dial(t, client.DialOptions{Servers: []string{proxy(t, cluster.Addr(0), cut.wrap)}})

	for _, lost := range []mqtt.Type{mqtt.TypeConnack, mqtt.TypeSuback} {
		cut.during(t, lost, func() { c.mustSubscribe(t, "a", echo).Close() })
	}
	expectSessions(t, cluster, 1)
}

// tripwire calls a function before it passes on the server's next packet of one type.
type tripwire struct {
	net.Conn
	at   *atomic.Int32 // an mqtt.Type
	trip func()
}

func (w tripwire) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	if n > 0 && w.at.CompareAndSwap(int32(b[0]>>4), 0) {
		w.trip()
	}
	return n, err
}

func TestACancelledSubscribeLeavesNothing(t *testing.T) {
	t.Parallel()
	cluster := foxmqtest.Start(t, 1, admitUsers)
	var at atomic.Int32
	tripped, goOn := make(chan struct{}), make(chan struct{})
	trip := func() {
		tripped <- struct{}{}
		<-goOn
	}
	wrap := func(conn net.Conn) net.Conn { return tripwire{new(cutter).wrap(conn), &at, trip} }
	c := dial(t, client.DialOptions{Servers: []string{proxy(t, cluster.Addr(0), wrap)}})

	cancelAt := func(answer mqtt.Type, filter string, options ...client.SubscribeOption) {
		t.Helper()
		ctx, cancel := context.WithCancel(kit.Context(t))
		go func() {
			<-tripped
			cancel()
		}()

		at.Store(int32(answer))
		if _, err := c.Subscribe(ctx, filter, echo, options...); !errors.Is(err, context.Canceled) {
			t.Fatalf("at %s: %v", answer, err)
		}
		goOn <- struct{}{}
	}

	cancelAt(mqtt.TypeConnack, "a")
	cancelAt(mqtt.TypeSuback, "a")
	expectSessions(t, cluster, 1)

	// The next subscription on the publisher's connection waits until the cancelled one is removed.
	cancelAt(mqtt.TypeSuback, "a", client.NoLocal())
	c.mustSubscribe(t, "b", echo, client.NoLocal())
	kit.Await(t, "one subscription", func() bool {
		all := must(cluster.Server(0).Clients(kit.Context(t)))
		return container.Sum(all, func(c foxmq.ClientState) int { return c.Subscriptions }) == 1
	})
}

// A durable subscription's session would never expire, and only CONNACK tells whether it is new.
func TestACancelledDurableSubscribeLeavesNoSession(t *testing.T) {
	t.Parallel()
	cluster := foxmqtest.Start(t, 1, admitUsers)
	tripped, goOn := make(chan struct{}), make(chan struct{})

	var at, connections atomic.Int32
	at.Store(int32(mqtt.TypeConnack))
	wrap := func(conn net.Conn) net.Conn {
		if connections.Add(1) != 3 { // the publisher and the election come first
			return conn
		}

		// A SUBACK could be faster than the cancellation, and the subscription would then exist.
		mutable := &mutedConn{Conn: conn}
		return tripwire{mutable, &at, func() {
			mutable.muted.Store(true)
			close(tripped)
			<-goOn
		}}
	}
	c := dial(t, client.DialOptions{Servers: []string{proxy(t, cluster.Addr(0), wrap)}})

	ctx, cancel := context.WithCancel(kit.Context(t))
	go func() {
		<-tripped
		cancel()
	}()
	if _, err := c.Subscribe(ctx, "a", echo, client.Durable("d")); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}

	close(goOn)
	expectSessions(t, cluster, 1)
}

func TestConcurrentCallsShareFewConnections(t *testing.T) {
	t.Parallel()
	var logins atomic.Int64
	count := func(context.Context, *foxmq.Login) (*foxmq.Grant, error) {
		logins.Add(1)
		return &foxmq.Grant{Open: true}, nil
	}
	cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) { o.Hooks = []foxmq.Hooks{{Authenticate: count}} })
	c, ctx := dialAs(t, cluster, "bob"), kit.Context(t)
	c.mustRetain(t, "a/7", "seven")

	pace.Parallel(make([]int, 500), func(i, _ int) {
		r, err := c.Get(ctx, fmt.Sprint("a/", i))
		if err != nil || (string(r.Payload) == "seven") != (i == 7) {
			t.Errorf("a/%d is %q: %v", i, r.Payload, err)
		}
	})
	if n := logins.Load(); n > 250 { // at most 65 or so, unless a stall ends connections
		t.Errorf("%d logins", n)
	}
}
