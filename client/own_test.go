package client_test

import (
	"testing"

	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

func TestReleaseDeletesOnlyTheClientsOwnValue(t *testing.T) {
	eachKind(t, func(t *testing.T, k kind) {
		n, ctx := singlenode.StartRisen(t), kit.Context(t)
		c, other := k.join(t, n, "p"), join(t, n, "other")
		w := must(other.Watch(ctx, "a"))

		owned := must(c.Own(ctx, "a", []byte("1")))
		expectError(t, errorOf(c.Own(ctx, "a", []byte("x"))), 0, "use Owned.Set")
		expectError(t, errorOf(c.Own(ctx, "a/#", []byte("x"))), mqtt.TopicNameInvalid)
		expectError(t, owned.Set(ctx, nil), 0, "is empty")
		kit.Must(t, owned.Set(ctx, []byte("2")))
		kit.Must(t, owned.Release(ctx))
		expectError(t, owned.Set(ctx, []byte("x")), 0, "closed")

		owned = must(c.Own(ctx, "a", []byte("3")))
		other.mustRetain(t, "a", "4")
		kit.Must(t, owned.Release(ctx))

		must(c.Own(ctx, "a", []byte("5")))
		c.Close()
		expectChanges(t, w, "synced", "a=1", "a=2", "-a", "a=3", "a=4", "a=5", "-a")
	})
}

func TestAnOwnedValueReturnsAfterARestart(t *testing.T) {
	eachKind(t, func(t *testing.T, k kind) {
		n, ctx := singlenode.StartRisen(t), kit.Context(t)
		c := k.join(t, n, "p")
		kit.Must(t, must(c.Own(ctx, "a/released", []byte("1"))).Release(ctx))
		owned := must(c.Own(ctx, "a/kept", []byte("1")))
		kit.Must(t, owned.Set(ctx, []byte("2")))
		before := must(c.Get(ctx, "a/kept"))

		n.Restart(0)
		kit.Await(t, "the value", func() bool { return must(c.Get(ctx, "a/kept")).Index > before.Index })
		expectValues(t, must(c.List(ctx, "a/#")), "a/kept=2")
		kit.Must(t, owned.Err())
	})
}

func TestAnOwnedValueOutlastsALostAcknowledgement(t *testing.T) {
	t.Parallel()
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	var cut cutter
	c := dial(t, client.DialOptions{Servers: []string{proxy(t, n.Addr, cut.wrap)}})

	var owned *client.Owned
	cut.during(t, mqtt.TypePuback, func() { owned = must(c.Own(ctx, "a", []byte("1"))) })
	expectValues(t, must(c.List(ctx, "a")), "a=1")
	cut.during(t, mqtt.TypePuback, func() { kit.Must(t, owned.Release(ctx)) })
	kit.Await(t, "the deletion", func() bool { return len(must(c.List(ctx, "a"))) == 0 })
}
