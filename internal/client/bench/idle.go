package bench

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// A cluster counts as idle after idleAfter without a new event. idleTimeout limits the wait
	// for that.
	idleAfter   = time.Second
	idleTimeout = 30 * time.Second
)

// Idleness is the result of Idle.
type Idleness struct {
	Target  string
	Nodes   int
	Elapsed time.Duration
	CPU     time.Duration // processor time of all nodes together
	Events  uint64        // consensus events that all nodes together have created
}

// String returns a sentence for the report.
func (i *Idleness) String() string {
	share := 100 * i.CPU.Seconds() / i.Elapsed.Seconds() / float64(i.Nodes)
	return fmt.Sprintf("Idle for %.0f s, %d nodes (%s): %.2f %% of a core per node, %d events created.",
		i.Elapsed.Seconds(), i.Nodes, i.Target, share, i.Events)
}

// EventCounter returns how many consensus events a broker's nodes have created so far.
type EventCounter func(context.Context, Broker) (uint64, error)

// Idle starts a target, waits until it is idle, and measures its processor time and consensus
// events for the duration d.
func Idle(ctx context.Context, t Target, d time.Duration, countEvents EventCounter) (*Idleness, error) {
	idle, err := withTarget(ctx, t, func(b Broker) (*Idleness, error) {
		return watchIdle(ctx, t.Name, b, d, countEvents)
	})
	if err != nil {
		return nil, fmt.Errorf("measure %s idle: %w", t.Name, err)
	}
	return idle, nil
}

func watchIdle(
	ctx context.Context, name string, b Broker, d time.Duration, countEvents EventCounter,
) (*Idleness, error) {
	before, err := awaitIdle(ctx, b, countEvents)
	if err != nil {
		return nil, err
	}
	start, cpu := time.Now(), CPUTime(b.PIDs...)
	if !pace.Sleep(ctx, d) {
		return nil, ctx.Err()
	}
	idle := &Idleness{Target: name, Nodes: len(b.Addrs), Elapsed: time.Since(start), CPU: CPUTime(b.PIDs...) - cpu}
	after, err := countEvents(ctx, b)
	idle.Events = after - before
	return idle, err
}

// awaitIdle waits until the nodes create no more events, and returns how many they have created so
// far. If the cluster never becomes idle, it returns after idleTimeout without an error, so that
// the result shows the activity.
func awaitIdle(ctx context.Context, b Broker, countEvents EventCounter) (uint64, error) {
	start := time.Now()
	count, err := countEvents(ctx, b)
	for err == nil && time.Since(start) <= idleTimeout && pace.Sleep(ctx, idleAfter) {
		before := count
		count, err = countEvents(ctx, b)
		if count == before {
			break
		}
	}
	return count, cmp.Or(err, ctx.Err())
}
