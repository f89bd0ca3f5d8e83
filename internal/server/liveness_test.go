package server_test

import (
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/inside"
)

// A node whose applier is stuck goes on making events, and its clients go on submitting. It loses
// its work and closes them, also one whose reader waits for the applier. The program's own client
// publishes again when the node has recovered.
func TestStuckApplierHoldsUpNobody(t *testing.T) {
	t.Parallel()
	const jobs = 20
	c := foxmqtest.Start(t, 4, func(o *foxmq.Options) { o.NodeTimeout, o.AllowAnonymousLogin = 2*time.Second, true })
	var done sync.Map
	healthy := kit.Dial(t, c.Addr(0), client.Options{OnMessage: func(p *mqtt.Publish) {
		done.Store(string(p.Payload), true)
	}})
	worker := kit.Dial(t, c.Addr(3), client.Options{})
	reader := kit.Dial(t, c.Addr(3), client.Options{Version: mqtt.V311})
	kit.Subscribe(t, healthy, "$share/g/jobs", 1)
	kit.Subscribe(t, worker, "$share/g/jobs", 1)
	program := c.Client(3)

	held := make(chan struct{})
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	inside.Server(c.Server(3)).HoldApplier(held)
	go reader.Subscribe(t.Context(), "other", 0)
	for job := range jobs {
		kit.Publish(t, healthy, "jobs", strconv.Itoa(job), 1, false)
	}
	for job := range jobs {
		kit.Await(t, "the healthy worker to get all jobs", func() bool {
			_ = worker.PublishAsync("other", nil, 0, nil)
			_, ok := done.Load(strconv.Itoa(job))
			return ok
		})
	}
	kit.Await(t, "the clients to be closed", func() bool { return worker.Err() != nil && reader.Err() != nil })
	_, err := client.Dial(kit.Context(t), c.Addr(3), client.Options{})
	if refused, ok := errors.AsType[*client.RefusedError](err); !ok || refused.Code != mqtt.ServerUnavailable {
		t.Errorf("a new client gets %v", err)
	}

	release()
	if err := c.Server(3).Ready(kit.Context(t)); err != nil {
		t.Fatal(err)
	}
	if _, err := program.Publish(kit.Context(t), foxmq.Message{Topic: "other", QoS: 1}); err != nil {
		t.Error(err)
	}
}

// Nobody publishes, so only a client that waits for the applier shows that it is stuck.
func TestStuckApplierLosesItsClientsInAnIdleCluster(t *testing.T) {
	t.Parallel()
	c := foxmqtest.Start(t, 4, func(o *foxmq.Options) { o.NodeTimeout, o.AllowAnonymousLogin = 2*time.Second, true })
	reader := kit.Dial(t, c.Addr(3), client.Options{})

	held := make(chan struct{})
	defer close(held)
	inside.Server(c.Server(3)).HoldApplier(held)
	go reader.Subscribe(t.Context(), "other", 0)
	kit.Await(t, "the client to be closed", func() bool { return reader.Err() != nil })
}
