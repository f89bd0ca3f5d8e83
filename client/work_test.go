package client_test

import (
	"context"
	"slices"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

func TestAWorkerHoldsOneJobAndReturnsItWhenClosed(t *testing.T) {
	eachKind(t, func(t *testing.T, k kind) {
		c, ctx := k.join(t, singlenode.StartRisen(t), "p"), kit.Context(t)
		got, dead := make(inbox, 9), make(inbox, 9)
		blocked := must(c.Work(ctx, "q/jobs/#", func(ctx context.Context, m *client.Delivery) error {
			got <- m
			<-ctx.Done()
			return ctx.Err()
		}, client.QueueSetting("max-attempts", 1)))
		c.mustPublish(t, "jobs/1", "long")
		c.mustPublish(t, "jobs/2", "bad")
		got.expect(t, "long")

		must(c.Work(ctx, "q.dead", dead.handle))
		must(c.Work(ctx, "$queue/q", func(ctx context.Context, m *client.Delivery) error {
			if string(m.Payload) == "bad" {
				panic("a bad job")
			}
			return got.handle(ctx, m)
		}))
		dead.expect(t, "bad")

		blocked.Close()
		got.expect(t, "long")
	})
}

func TestAJobRunsOnceAcrossAReconnect(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 1), kit.Context(t)
	c, network := dialThroughOutage(t, cluster.Addr(0), client.DialOptions{})
	got, finish := make(inbox, 9), make(chan struct{})
	for range 2 {
		must(c.Work(ctx, "q/jobs/#", func(_ context.Context, m *client.Delivery) error {
			got <- m
			<-finish
			return nil
		}))
	}
	c.mustPublish(t, "jobs/1", "1")
	got.expect(t, "1")

	network.during(func() { close(finish) })
	kit.Await(t, "an empty queue", func() bool {
		q := must(cluster.Server(0).Queues(ctx))[0]
		return q.Waiting+q.InFlight == 0
	})
	if len(got) > 0 {
		t.Error("the job has run again")
	}
}

func TestAClosedWorkerFinishesItsJobAcrossAReconnect(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 1), kit.Context(t)
	c, network := dialThroughOutage(t, cluster.Addr(0), client.DialOptions{})

	for _, queue := range []string{"online", "offline"} { // how the job ends
		got, finish := make(inbox, 9), make(chan struct{})
		worker := must(c.Work(ctx, queue+"/"+queue, func(_ context.Context, m *client.Delivery) error {
			got <- m
			<-finish
			return nil
		}))
		c.mustPublish(t, queue, "long")
		got.expect(t, "long")
		worker.Close()

		if queue == "offline" {
			network.during(func() { close(finish) })
		} else {
			network.interrupt()
			c.mustPublish(t, "connected", "again")
			close(finish)
		}
		pace.Await(ctx, worker.Done())
	}

	kit.Await(t, "empty queues", func() bool {
		holdsJob := func(q foxmq.Queue) bool { return q.Waiting+q.InFlight > 0 }
		return !slices.ContainsFunc(must(cluster.Server(0).Queues(ctx)), holdsJob)
	})
}
