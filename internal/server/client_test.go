package server_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/inside"
)

// These tests of the client need private parts of the server. The others are in package client.

// subscribe returns a subscription to the topic "a", and a function that checks its next message.
func subscribe(
	t *testing.T, c *foxmq.Client, options ...foxmq.SubscribeOption,
) (s *foxmq.Subscription, expect func(payload string) *foxmq.Delivery) {
	t.Helper()
	got := make(chan *foxmq.Delivery, 9)
	s, err := c.Subscribe(kit.Context(t), "a", func(_ context.Context, m *foxmq.Delivery) error {
		got <- m
		return nil
	}, options...)
	kit.Must(t, err)

	return s, func(payload string) *foxmq.Delivery {
		t.Helper()
		kit.Await(t, "the message "+payload, func() bool { return len(got) > 0 })
		m := <-got
		if string(m.Payload) != payload {
			t.Fatalf("got %q, want %q", m.Payload, payload)
		}
		return m
	}
}

func publish(t *testing.T, c *foxmq.Client, topic, payload string, qos byte) {
	t.Helper()
	_, err := c.Publish(kit.Context(t), foxmq.Message{Topic: topic, Payload: []byte(payload), QoS: qos})
	kit.Must(t, err)
}

// dial connects a client until the test ends.
func dial(t *testing.T, servers ...string) *foxmq.Client {
	t.Helper()
	c, err := foxmq.Dial(kit.Context(t), foxmq.DialOptions{Servers: servers})
	kit.Must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func TestADurableSubscriptionIsNotDoneBeforeItsAcknowledgementIsOrdered(t *testing.T) {
	t.Parallel()
	cluster := foxmqtest.Start(t, 1)
	s, expect := subscribe(t, cluster.Client(0), foxmq.Durable("d"), foxmq.ManualAck())
	publish(t, cluster.Client(0), "a", "1", 1)
	m := expect("1")

	held, release := context.WithCancel(t.Context())
	inside.Server(cluster.Server(0)).HoldApplier(held.Done())
	m.Ack()
	s.Close()
	time.AfterFunc(100*time.Millisecond, release)

	<-s.Done()
	if held.Err() == nil {
		t.Error("the subscription is done while the node applies nothing")
	}
}

func TestADialledClientLeavesANodeThatOrdersNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("the client takes up to 17 seconds to be sure")
	}
	t.Parallel()

	// Without a node timeout, the stuck node keeps its clients and answers their pings.
	cluster := foxmqtest.Start(t, 4, func(o *foxmq.Options) { o.NodeTimeout = foxmq.Off })
	c, ctx := dial(t, cluster.Addr(3), cluster.Addr(0)), kit.Context(t)
	_, expectPlain := subscribe(t, c)
	_, expectDurable := subscribe(t, c, foxmq.Durable("d"))
	_, err := c.Get(ctx, "b")
	kit.Must(t, err)

	held := make(chan struct{})
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	inside.Server(cluster.Server(3)).HoldApplier(held)

	var read sync.WaitGroup
	read.Go(func() {
		if _, err := c.Get(ctx, "b"); err != nil {
			t.Errorf("get: %v", err)
		}
	})
	publish(t, c, "a", "1", 2)
	expectPlain("1")
	expectDurable("1")
	read.Wait()

	// What the node does late must neither repeat the message nor end the client.
	release()
	publish(t, cluster.Client(3), "b", "", 0)
	publish(t, c, "a", "2", 1)
	expectPlain("2")
	expectDurable("2")
}

func TestUpdateDropsStoredInstructions(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 1), kit.Context(t)
	stored := mqtt.UserProperties(nil).Add("foxmq-delay", "1h").Add("unit", "m").Add("foxmq-if", "absent")
	kit.Must(t, inside.Server(cluster.Server(0)).PublishUnchecked(ctx, command.Message{
		Topic: "a", Payload: []byte("1"), Properties: stored, Retain: true,
	}))

	c := dial(t, cluster.Addr(0))
	_, err := c.Update(ctx, "a", func(m *foxmq.Message) error {
		m.Payload = []byte("2")
		return nil
	})
	kit.Must(t, err)

	r, err := c.Get(ctx, "a")
	if string(r.Payload) != "2" || !slices.Equal(r.Properties, []foxmq.Property{{Name: "unit", Value: "m"}}) {
		t.Errorf("got %q with %+v, %v", r.Payload, r.Properties, err)
	}
}
