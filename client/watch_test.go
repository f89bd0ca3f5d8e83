package client_test

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

func (c program) mustRetain(t testing.TB, topic, payload string) {
	t.Helper()
	m := client.Message{Topic: topic, Payload: []byte(payload), QoS: 1, Retain: true}
	kit.Must(t, errorOf(c.Publish(kit.Context(t), m)))
}

// expectChanges checks the next changes, each written as TOPIC=VALUE, -TOPIC or synced. A prefix is enough.
func expectChanges(t *testing.T, w *client.Watcher, all ...string) {
	t.Helper()
	for _, want := range all {
		change, err := w.Next(kit.Context(t))
		got := change.Topic + "=" + string(change.Payload)
		switch {
		case change.Synced:
			got = "synced"
		case change.Deleted:
			got = "-" + change.Topic
		}
		if err != nil || !strings.HasPrefix(got, want) {
			t.Fatalf("got %.80s, %v; want %s", got, err, want)
		}
	}
}

func expectValues(t *testing.T, values []client.Retained, want ...string) {
	t.Helper()
	var got []string
	for _, r := range values {
		got = append(got, r.Topic+"="+string(r.Payload))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the values are %q, want %q", got, want)
	}
}

func TestWatchReportsTheStateAndThenItsChanges(t *testing.T) {
	eachKind(t, func(t *testing.T, k kind) {
		c, ctx := k.join(t, singlenode.StartRisen(t), "p"), kit.Context(t)
		c.mustRetain(t, "a/2", "x")
		c.mustRetain(t, "a/1", "y")

		w := must(c.Watch(ctx, "a/#"))
		expectValues(t, w.Values(), "a/1=y", "a/2=x")
		expectValues(t, must(c.List(ctx, "a/#")), "a/1=y", "a/2=x")

		c.mustPublish(t, "a/1", "not retained")
		c.mustRetain(t, "a/absent", "")
		c.mustRetain(t, "a/1", "")
		brief := client.Message{Topic: "a/2", Payload: []byte("z"), QoS: 1, Retain: true, Expiry: 4 * time.Second}
		must(c.Publish(ctx, brief))
		expectChanges(t, w, "a/2=x", "a/1=y", "synced", "-a/1", "a/2=z", "-a/2")
		expectValues(t, w.Values())

		expectError(t, errorOf(c.Watch(ctx, "$queue/jobs")), 0, "would take its messages")
		c.Close()
		if _, err := w.Next(ctx); !errors.Is(err, client.ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
	})
}

func TestWatchReportsWhatHasGoneDuringAnOutage(t *testing.T) {
	t.Parallel()
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	agent := dial(t, client.DialOptions{Servers: []string{n.Addr}, ClientID: "ann"})
	other := join(t, n, "other")
	must(agent.Own(ctx, "agents/ann", []byte("scout")))
	must(agent.Claim(ctx, "leader"))
	must(other.Claim(ctx, "stays"))
	other.mustRetain(t, "agents/stays", "1")

	c, network := dialThroughOutage(t, n.Addr, client.DialOptions{})
	presence := must(c.Watch(ctx, "$foxmq/presence/ann"))
	holders := must(c.Watch(ctx, "$foxmq/holder/#"))
	registry := must(c.Watch(ctx, "agents/#"))

	network.during(func() {
		agent.Close()
		kit.Await(t, "the agent to go", func() bool { return must(other.Get(ctx, "agents/ann")).Payload == nil })
		other.mustRetain(t, "agents/new", "2")
	})
	expectChanges(t, presence, "$foxmq/presence/ann=", "synced", "-$foxmq/presence/ann", "synced")
	expectChanges(t, holders, "$foxmq/holder/", "$foxmq/holder/", "synced", "-$foxmq/holder/leader", "synced")
	expectChanges(t, registry, "agents/ann=", "agents/stays=", "synced", "-agents/ann", "agents/new=2", "synced")
}

func TestOnGapNeedsNoMessage(t *testing.T) {
	t.Parallel()
	n := singlenode.StartRisen(t)
	other := join(t, n, "other")

	for _, option := range []client.SubscribeOption{client.MaxQoS(0), client.MaxQoS(1), client.NoLocal()} {
		c, network := dialThroughOutage(t, n.Addr, client.DialOptions{})
		got := make(inbox, 9)
		var gaps atomic.Int32
		c.mustSubscribe(t, "a", got.handle, option, client.OnGap(func() { gaps.Add(1) }))

		network.interrupt()
		kit.Await(t, "the gap", func() bool { return gaps.Load() > 0 })
		other.mustPublish(t, "a", "1")
		if m := got.expect(t, "1"); !m.Gap || gaps.Load() != 1 {
			t.Errorf("%d calls; the next message has Gap: %v", gaps.Load(), m.Gap)
		}
	}
}

func TestAHandlerLearnsWhoHasGoneDuringAnOutage(t *testing.T) {
	t.Parallel()
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	agent := dial(t, client.DialOptions{Servers: []string{n.Addr}, ClientID: "ann"})
	other := join(t, n, "other")
	must(other.Claim(ctx, "stays"))

	c, network := dialThroughOutage(t, n.Addr, client.DialOptions{})
	presence, holders := make(inbox, 9), make(inbox, 9)
	c.mustSubscribe(t, "$foxmq/presence/ann", presence.handle)
	c.mustSubscribe(t, "$foxmq/holder/#", holders.handle)
	must(agent.Claim(ctx, "leader"))
	presence.next(t)
	holders.next(t)
	holders.next(t)

	network.during(func() { agent.Close() })
	presence.expect(t, "")
	if m := holders.expect(t, ""); m.Topic != "$foxmq/holder/leader" || !m.Gap {
		t.Errorf("%s has gone, with Gap: %v", m.Topic, m.Gap)
	}
	if m := holders.next(t); m.Topic != "$foxmq/holder/stays" || m.Payload == nil {
		t.Errorf("then came %s=%s", m.Topic, m.Payload)
	}
}
