package trace

import (
	"context"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A new trace first warms up: it records the steps of messages, but adds no message to the trace.
// Otherwise a busy cluster would fill it with messages that were already in flight, whose first
// steps were not recorded.
const (
	drainTimeout = 2 * time.Second // how long each node waits for its pending transactions to be applied
	drainPoll    = 20 * time.Millisecond
	catchUp      = 250 * time.Millisecond // time for the other nodes to apply those transactions too
)

// Start starts a trace on all nodes that answer, and returns after its warm-up.
func (t *Tracer) Start(ctx context.Context, spec Spec) (Trace, error) {
	if _, err := t.start.One(ctx, t.members.Self(), &spec); err != nil {
		return Trace{}, err
	}
	ctx = context.WithoutCancel(ctx)
	started, _ := t.start.Each(ctx, t.peers(), func(int) *Spec { return &spec })
	nodes := []int{t.members.Self()}
	for _, a := range started {
		nodes = append(nodes, a.Node)
	}
	t.drain.Each(ctx, nodes, func(int) *struct{} { return nil })
	trace, err := t.beginHere(ctx, &spec.Name)
	t.begin.Each(ctx, nodes[1:], func(int) *string { return &spec.Name })
	time.Sleep(catchUp)
	return trace, err
}

func (t *Tracer) startHere(ctx context.Context, spec *Spec) (Trace, error) {
	if err := spec.Check(); err != nil {
		return Trace{}, err
	}
	if !pace.Await(ctx, t.graph.Watch()) {
		return Trace{}, ctx.Err()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.named(spec.Name) != nil {
		return Trace{}, ErrExists
	}
	if len(t.recordings) == maxTraces {
		oldest := slices.IndexFunc(t.recordings, func(r *recording) bool { return r.stopped.Load() })
		if oldest < 0 {
			return Trace{}, ErrTooMany
		}
		t.recordings = slices.Delete(t.recordings, oldest, oldest+1)
	}
	r := &recording{
		Spec:      *spec,
		addresses: Network(spec.IPAddress),
		shared:    map[key]*Timeline{},
		local:     map[key]*Timeline{},
	}
	r.beginIn(2 * rpc.Timeout) // beginHere usually ends the warm-up earlier
	t.recordings = append(t.recordings, r)
	t.recentFull.Store(false)
	t.updateActive()
	t.wakes.Raise()
	return r.describe(), nil
}

// drainHere waits until the node's transactions that are pending now have been applied, or
// drainTimeout is over.
func (t *Tracer) drainHere(ctx context.Context, _ *struct{}) (struct{}, error) {
	waiting, left := t.pool()
	goal, end := left+uint64(waiting), time.Now().Add(drainTimeout)
	for waiting > 0 && left < goal && time.Now().Before(end) && ctx.Err() == nil {
		time.Sleep(drainPoll)
		waiting, left = t.pool()
	}
	return struct{}{}, nil
}

func (t *Tracer) beginHere(_ context.Context, name *string) (Trace, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.named(*name)
	if r == nil {
		return Trace{}, ErrNotFound
	}
	if time.Until(r.from) > catchUp && !r.stopped.Load() {
		r.beginIn(catchUp)
	}
	return r.describe(), nil
}

func (r *recording) beginIn(d time.Duration) {
	r.from = time.Now().Add(d)
	r.until = r.from.Add(time.Duration(r.Seconds) * time.Second)
}
