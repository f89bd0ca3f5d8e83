package bridges_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// TestLongOutage lets more wait than fits into memory: with -full, an hour's messages at 1,000
// a second.
func TestLongOutage(t *testing.T) {
	if !*full {
		t.Parallel()
	}
	s, total, size := start(t, sized(1, 4)), sized(5000, 3_600_000), sized(4096, 100)
	var back atomic.Bool
	var next atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var batch []struct{ Payload string }
		if !back.Load() || json.NewDecoder(r.Body).Decode(&batch) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		for _, m := range batch {
			n, _ := strconv.ParseInt(m.Payload, 10, 64)
			next.CompareAndSwap(n, n+1)
		}
	}))
	defer server.Close()
	s.apply(hookConfig, server.Listener.Addr(), "webhook.batch = true")
	owner := s.avoidOwner("hook")
	var memory []float64
	for quarter := range 4 {
		end := total / 4 * (quarter + 1)
		s.publish(end-total/4, end, func(n int) (string, string) { return "out/a", fmt.Sprintf("%0*d", size, n) })
		b := s.await("hook", "all to be counted", lags(end))
		kit.Await(t, "the disk to have what the list says", func() bool {
			return max(s.disk()-b.Bytes, b.Bytes-s.disk()) < 2<<20
		})
		m := s.Metrics(owner)
		memory = append(memory, m.Memory())
		t.Logf("%d wait: backlog %d MiB, files %d MiB, owner's memory %.0f MiB",
			end, b.Bytes>>20, s.disk()>>20, m.Memory())
	}
	if *full && memory[3] > 1.5*memory[0] {
		t.Errorf("the owner's memory grew with the backlog: %.0f MiB", memory)
	}
	back.Store(true)
	s.await("hook", "all to arrive in order", func(b *bridge.Bridge) bool {
		return idle(b) && next.Load() == int64(total)
	})
	kit.Await(t, "the disk to be freed", func() bool { return s.disk() < 4<<20 })
}

// disk returns the space that the stream's files take, in whole blocks.
func (s *location) disk() (bytes int64) {
	const block = 4096
	files, _ := os.ReadDir(filepath.Join(s.DataDir(s.at), store.HistoryDir))
	for _, f := range files {
		if info, err := f.Info(); err == nil {
			bytes += (info.Size() + block - 1) / block * block
		}
	}
	return bytes
}

// TestKafkaRate prints how fast four nodes order without a bridge, and how fast the same messages
// are committed in Kafka.
func TestKafkaRate(t *testing.T) {
	if !*full {
		t.Skip("make bench OF=bridges")
	}
	const publishers, each = 8, 75_000
	s, kafka, payload := start(t, 4), remotes.Kafka(t), fmt.Sprintf("%0100d", 0)
	rate := func(then func()) float64 {
		began := time.Now()
		var all sync.WaitGroup
		for i := range publishers {
			at, topic := location{s.Cluster, t, i % len(s.Nodes)}, fmt.Sprint("out/", i)
			all.Go(func() { at.publish(0, each, func(int) (string, string) { return topic, payload }) })
		}
		all.Wait()
		then()
		return publishers * each / time.Since(began).Seconds()
	}
	alone := rate(func() {})
	s.apply(`bridge = [{ name = "b", out = [{ filter = "out/#", to = "out" }], kafka.brokers = [%q] }]`, kafka.Addr)
	s.await("b", "an owner", idle)
	bridged := rate(func() {
		s.await("b", "all to be sent", func(b *bridge.Bridge) bool { return b.Sent >= publishers*each })
	})
	t.Logf("ordered without a bridge: %.0f msg/s; ordered and committed in Kafka: %.0f msg/s, %.0f%%",
		alone, bridged, 100*bridged/alone)
	kit.Await(t, "a consumer to have all", func() bool { return len(kafka.Read()) == publishers*each })
}
