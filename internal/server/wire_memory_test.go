package foxmq

import (
	"cmp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// emptyHeap hides the memory of other tests from a node.
type emptyHeap struct{ memory.GoHeap }

func (emptyHeap) Read() memory.Reading { return memory.Reading{} }

func TestOfferAndBuffersFollowTheMemory(t *testing.T) {
	t.Parallel()
	for name, queued := range map[string]int{"fitted queues": 0, "the operator's queues": 100 << 20} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var limit atomic.Int64
			limit.Store(512 << 20)
			i := startWithMemory(t, Options{MaxQueuedBytesTotal: queued}, &limit)

			for _, bytes := range []int64{256 << 20, 1 << 30} {
				limit.Store(bytes)
				awaitOffer(t, i, bytes/5, bytes/3)
				if err := i.server.limits.Change(map[string]string{"max-inflight": "5"}); err != nil {
					t.Fatal(err)
				}

				incoming := max(bytes/16, 4*int64(i.options.MaxPacketSize))
				got := [2]int64{i.broker.PoolSize(quota.PoolQueuedBytes), i.broker.PoolSize(quota.PoolIncomingBytes)}
				if want := [2]int64{cmp.Or(int64(queued), bytes/6), incoming}; got != want {
					t.Errorf("with %d bytes, the buffers have %d, want %d", bytes, got, want)
				}

				pending := max(int(bytes/32), leastBuffer(i.options.MaxPacketSize))
				if got := i.server.limits.options().MaxPendingBytes; got != pending {
					t.Errorf("with %d bytes, %d may be pending, want %d", bytes, got, pending)
				}
			}
		})
	}
}

func startWithMemory(t *testing.T, o Options, limit *atomic.Int64) *instance {
	server, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	machine := platform.From(t.Context())
	machine.Heap = emptyHeap{}
	machine.Memory = func() memory.Limit { return memory.Limit{Bytes: limit.Load(), Source: memory.FromContainer} }

	ended := make(chan error)
	go func() { ended <- server.Run(platform.With(t.Context(), machine)) }()
	t.Cleanup(func() { <-ended })

	var running *instance
	err = server.await(t.Context(), func(i *instance) (bool, string) {
		running = i
		return i.Ready()
	})
	if err != nil {
		t.Fatal(err)
	}
	return running
}

func awaitOffer(t *testing.T, i *instance, least, most int64) {
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		offer, _ := i.node.OfferedMemory()
		if least < offer && offer < most {
			return
		}
		if time.Since(began) > time.Minute {
			t.Fatalf("the node offers %d bytes, want %d to %d", offer, least, most)
		}
	}
}
