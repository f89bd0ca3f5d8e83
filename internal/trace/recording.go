package trace

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	maxTraces = 8
	// linger is how long a node keeps a message's steps in case another node asks it to add
	// them to a trace (a claim). It is also how long messages are still followed after their
	// trace has stopped.
	linger  = 3 * time.Second
	keptFor = time.Hour // how long a trace is kept after it has stopped
)

// recording is a trace on one node.
type recording struct {
	Spec
	addresses netip.Prefix
	stopped   atomic.Bool

	// Guarded by Tracer.mu.
	from, until time.Time
	shared      map[key]*Timeline // messages that were ordered, or have bypassed the stream
	local       map[key]*Timeline // messages that were refused, or still wait to be ordered
	unclaimed   []key             // shared messages for which the other nodes have not been sent a claim yet
}

func (r *recording) describe() Trace {
	t := Trace{Spec: r.Spec, Status: Running, StartAt: r.from, EndAt: r.until, Count: len(r.shared) + len(r.local)}
	if r.stopped.Load() {
		t.Status = Stopped
	}
	return t
}

func (r *recording) warmsUp() bool { return time.Now().Before(r.from) }

func (r *recording) stop() {
	r.stopped.Store(true)
	if now := time.Now(); now.Before(r.until) {
		r.until = now
	}
}

// keep adds the timeline of a message that the trace selects, unless the trace is full, stopped or
// in its warm-up (see start.go). It reports whether the trace has the timeline.
func (r *recording) keep(w *Timeline) bool {
	switch {
	case r.shared[w.key] != nil || r.local[w.key] != nil:
	case r.stopped.Load() || r.warmsUp():
		return false
	case w.key.shared():
		r.add(w)
		r.unclaimed = append(r.unclaimed, w.key)
	case len(r.local) < r.MaxMessages:
		r.local[w.key] = w
	default:
		return false
	}
	return true
}

// add adds the timeline of a shared message. Above MaxMessages it drops the message with the
// highest key. So all nodes end up with the same messages, although they begin to record
// at different positions in the stream.
func (r *recording) add(w *Timeline) {
	r.shared[w.key] = w
	if len(r.shared) > r.MaxMessages {
		delete(r.shared, slices.MaxFunc(slices.Collect(maps.Keys(r.shared)), key.compare))
	}
	if len(r.shared) >= r.MaxMessages {
		r.stop()
	}
}

// named returns a recording, or nil. The caller holds mu.
func (t *Tracer) named(name string) *recording {
	return container.Find(t.recordings, func(r *recording) bool { return r.Name == name })
}

// updateActive stops and drops the recordings whose time is over, and updates Tracer.active. The
// caller holds mu.
func (t *Tracer) updateActive() {
	t.recordings = slices.DeleteFunc(t.recordings, func(r *recording) bool { return time.Since(r.until) > keptFor })
	var active []*recording
	for _, r := range t.recordings {
		over := time.Since(r.until)
		if over >= 0 {
			r.stop()
		}
		if over < linger {
			active = append(active, r)
		}
	}
	if active == nil {
		t.active.Store(nil)
		t.claimed.Store(0)
	} else {
		t.active.Store(&active)
	}
}

// ending asks a node to stop a trace.
type ending struct {
	Name   string `json:"name"`
	Forget bool   `json:"forget"`
}

func (t *Tracer) endHere(_ context.Context, e *ending) (found bool, _ error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.named(e.Name)
	if r == nil {
		return false, nil
	}
	r.stop()
	if e.Forget {
		t.recordings = slices.DeleteFunc(t.recordings, func(other *recording) bool { return other == r })
		t.updateActive()
	}
	return true, nil
}

func (t *Tracer) listHere(context.Context, *struct{}) ([]Trace, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return container.Map(t.recordings, (*recording).describe), nil
}
