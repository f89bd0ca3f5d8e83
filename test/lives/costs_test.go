package lives

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// These tests guard the speed of everyday loads by counts, which no busy machine changes. They read
// counters of the whole process, so they must not run beside other tests.

const costDelay = 10 * time.Millisecond

// runCounted runs a test on a cluster that behaves much the same in every run.
func runCounted(t *testing.T, members int, test func(*life)) {
	// With several processors, their speeds would decide how a burst is split into batches.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	prepare := func(l *life) {
		l.size = members
		l.network.delay = costDelay
		l.network.equal = true // drawn delays depend on which link is used first
	}
	runCalm(t, prepare, test)
}

// cost is what the process has used so far.
type cost struct {
	allocations float64 // also those of the clients and the simulated network
	writes      float64 // to the logs of all nodes
	delays      float64 // virtual time, in costDelay
}

func (l *life) cost() cost {
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)

	c := cost{allocations: float64(memory.Mallocs), delays: float64(time.Since(l.began)) / float64(costDelay)}
	for _, h := range l.hosts {
		c.writes += float64(h.disk.writes.Load())
	}
	return c
}

func (l *life) expectAtMost(what string, got, most float64) {
	l.t.Logf("%s: %.2f", what, got)
	if got > most {
		l.errorf("%s: %.2f, want at most %g", what, got, most)
	}
}

// A burst is what a client sends before it waits for the acknowledgements.
func TestABurstCostsLittle(t *testing.T) {
	for _, c := range []struct {
		members, burst int
		most           cost
	}{
		{1, 1, cost{allocations: 85, writes: 1.1, delays: 0}},
		{1, 20, cost{allocations: 220, writes: 2, delays: 0}},
		{4, 1, cost{allocations: 8000, writes: 110, delays: 4.15}},
	} {
		t.Run(fmt.Sprintf("%d members, %d messages", c.members, c.burst), func(t *testing.T) {
			runCounted(t, c.members, func(l *life) {
				got := l.costOfBurst(c.burst)
				l.expectAtMost("allocations", got.allocations, c.most.allocations)
				l.expectAtMost("writes", got.writes, c.most.writes)
				l.expectAtMost("delays", got.delays, c.most.delays)
			})
		})
	}
}

// costOfBurst returns the mean cost of publishing so many messages at QoS 1 to one subscriber.
func (l *life) costOfBurst(messages int) cost {
	const bursts = 100

	subscriber := l.dialWith(l.hosts[len(l.hosts)-1], client.Options{OnMessage: func(*mqtt.Publish) {}})
	l.check(subscriber.Subscribe(l.ctx, "cost", 1))
	publisher := l.dialWith(l.hosts[0], client.Options{})
	payload := make([]byte, 200)

	before := l.cost()
	for range bursts {
		for range messages {
			l.check(publisher.PublishAsync("cost", payload, 1, nil))
		}
		l.check(publisher.Flush(l.ctx))
	}
	after := l.cost()

	return cost{
		allocations: (after.allocations - before.allocations) / bursts,
		writes:      (after.writes - before.writes) / bursts,
		delays:      (after.delays - before.delays) / bursts,
	}
}

// Waking a process costs more than most of its periodic tasks, so they run together (pace.Next).
func TestAnIdleNodeSeldomWakes(t *testing.T) {
	const seconds, step = 10, 10 * time.Millisecond

	runCounted(t, 1, func(l *life) {
		l.sleep(time.Minute + step/2)
		runtime.SetBlockProfileRate(1)
		defer runtime.SetBlockProfileRate(0)
		l.sleep(time.Minute) // only waits that begin under the profiler are counted

		moments := 0
		first := wakeUps()
		last := first
		for range seconds * time.Second / step {
			time.Sleep(step) // the profiler does not count this
			if now := wakeUps(); now > last {
				moments++
				last = now
			}
		}

		// Five are the node's, and one is the test's own poke. A ticker of a second that starts with the
		// node adds none, since the liveness monitor has such a one.
		l.expectAtMost("moments in a second at which a goroutine wakes", float64(moments)/seconds, 6.5)
		l.expectAtMost("wake-ups of goroutines in a second", float64(last-first)/seconds, 48)
	})
}

// wakeUps returns how many waits for a channel or a lock have ended under the block profiler.
func wakeUps() (sum int64) {
	var records []runtime.BlockProfileRecord
	n, complete := runtime.BlockProfile(nil)
	for !complete {
		records = make([]runtime.BlockProfileRecord, 2*n)
		n, complete = runtime.BlockProfile(records)
	}

	for _, r := range records[:n] {
		sum += r.Count
	}
	return sum
}
