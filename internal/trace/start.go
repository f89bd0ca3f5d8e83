package trace

import (
	"context"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/gossip/rpc"
)

// A new trace warms up: it follows messages but keeps none. Otherwise a busy cluster would fill it with messages that were under way
// already, whose first steps nobody has seen.
const (
	settleWithin = 2 * time.Second // for each node to apply what its pool had
	settlePoll   = 20 * time.Millisecond
	catchUp      = 250 * time.Millisecond // for the other nodes to apply that too
)

// Start starts a trace on all nodes that answer, and returns when it keeps messages.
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
	t.settle.Each(ctx, nodes, func(int) *struct{} { return nil })
	trace, err := t.beginHere(ctx, &spec.Name)
	t.begin.Each(ctx, nodes[1:], func(int) *string { return &spec.Name })
	time.Sleep(catchUp)
	return trace, err
}

func (t *Tracer) startHere(ctx context.Context, spec *Spec) (Trace, error) {
	if err := spec.Check(); err != nil {
		return Trace{}, err
	}
	select {
	case <-t.graph.Watch():
	case <-ctx.Done():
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
	r := &recording{Spec: *spec, addresses: spec.network(), ordered: map[key]*Way{}, unordered: map[key]*Way{}}
	r.beginIn(2 * rpc.Timeout) // unless it is told to earlier
	t.recordings = append(t.recordings, r)
	t.crowded.Store(false)
	t.review()
	select {
	case t.wakes <- struct{}{}:
	default:
	}
	return r.describe(), nil
}

// settleHere waits until as many transactions have left the pool as are in it now.
func (t *Tracer) settleHere(ctx context.Context, _ *struct{}) (struct{}, error) {
	waiting, left := t.pool()
	goal, end := left+uint64(waiting), time.Now().Add(settleWithin)
	for waiting > 0 && left < goal && time.Now().Before(end) && ctx.Err() == nil {
		time.Sleep(settlePoll)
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
