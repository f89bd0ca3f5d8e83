package server_test

import (
	"cmp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/server"
	"github.com/foxmq/foxmq/internal/util/memory"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/inside"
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
			s := startWithMemory(t, foxmq.Options{MaxQueuedBytesTotal: queued}, &limit)
			kit.Must(t, s.Ready(kit.Context(t)))
			i := inside.Instance(t, s)
			settings := inside.Server(s).Settings()
			packet := settings.BrokerLimits().MaxPacketSize

			for _, bytes := range []int64{256 << 20, 1 << 30} {
				limit.Store(bytes)
				awaitOffer(t, i, bytes/5, bytes/3)
				if err := settings.Change(map[string]string{"max-inflight": "5"}); err != nil {
					t.Fatal(err)
				}

				incoming := max(bytes/16, 4*int64(packet))
				size := i.Broker().PoolSize
				got := [2]int64{size(quota.PoolQueuedBytes), size(quota.PoolIncomingBytes)}
				if want := [2]int64{cmp.Or(int64(queued), bytes/6), incoming}; got != want {
					t.Errorf("with %d bytes, the buffers have %d, want %d", bytes, got, want)
				}

				pending := max(int(bytes/32), (packet+320)*3/2)
				if got := settings.Limits().MaxPendingBytes; got != pending {
					t.Errorf("with %d bytes, %d may be pending, want %d", bytes, got, pending)
				}
			}
		})
	}
}

func startWithMemory(t *testing.T, o foxmq.Options, limit *atomic.Int64) *foxmq.Server {
	s, err := foxmq.New(o)
	if err != nil {
		t.Fatal(err)
	}
	machine := platform.From(t.Context())
	machine.Heap = emptyHeap{}
	machine.Memory = func() memory.Limit { return memory.Limit{Bytes: limit.Load(), Source: memory.FromContainer} }

	ended := make(chan error)
	go func() { ended <- s.Run(platform.With(t.Context(), machine)) }()
	t.Cleanup(func() { <-ended })
	return s
}

func awaitOffer(t *testing.T, i *server.Instance, least, most int64) {
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		offer, _ := i.Node().OfferedMemory()
		if least < offer && offer < most {
			return
		}
		if time.Since(began) > time.Minute {
			t.Fatalf("the node offers %d bytes, want %d to %d", offer, least, most)
		}
	}
}
