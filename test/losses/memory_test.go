package losses

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/memory"
	"github.com/foxmq/foxmq/test/kit"
)

// With this heap a node uses 87 % of this memory. So it offers no room for the state to grow, but
// does not refuse its clients yet.
const (
	nodeMemory = 256 << 20
	liveHeap   = 127 << 20
)

type fixedHeap struct{ readings atomic.Uint64 }

func (h *fixedHeap) Read() memory.Reading {
	return memory.Reading{Collections: h.readings.Add(1), Live: liveHeap, Objects: liveHeap}
}
func (*fixedHeap) Collect()    {}
func (*fixedHeap) Leave(int64) {}

// startShortOfMemory starts a node that will set the memory bound. It cannot be restarted.
func startShortOfMemory(t *testing.T) *node {
	n, configure := newNode(t)
	all, err := foxmq.LocalCluster(t.TempDir(), 1)
	n.must(err)

	options := all[0]
	options.AllowAnonymousLogin = true
	options.MaxMemory = nodeMemory
	configure(&options)
	server, err := foxmq.New(options)
	n.must(err)
	n.server = func() *foxmq.Server { return server }

	machine := platform.From(t.Context())
	machine.Heap = &fixedHeap{}
	ctx, stop := context.WithCancel(platform.With(context.Background(), machine))
	ended := make(chan error, 1)
	go func() { ended <- server.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		<-ended
	})

	n.must(server.Ready(kit.Context(t)))
	return n
}

// largeMessage is larger than what a pool may hold in spite of the memory bound.
func largeMessage(topic string) *mqtt.Publish {
	return &mqtt.Publish{Topic: topic, Payload: make([]byte, 1<<20), QoS: 1, PacketID: 1}
}

// dropForMemory sends messages to a sleeper until the memory bound is set and drops one.
func (n *node) dropForMemory() {
	n.connect(persistent).subscribe("t", 1).leave()
	kit.Await(n.t, "the memory bound", func() bool {
		n.publish(1, largeMessage("t"))
		if len(n.lost()) > 0 {
			return true
		}

		c := n.connect(persistent)
		n.must(c.Send(&mqtt.Puback{PacketID: c.takes()}))
		c.leave()
		return false
	})
}

func TestARefusalForMemoryIsNoticed(t *testing.T) {
	t.Parallel()
	n := startShortOfMemory(t)
	n.dropForMemory()

	c := n.connect(persistent)
	c.Expect("PUBACK 97", largeMessage("$foxmq/delay/60/t"))
	owner := loss.Owner{Kind: loss.Pool, Name: "timer_bytes", User: truck.User}
	way{reason: loss.MemoryRefused, owner: owner}.findReports(n)
}
