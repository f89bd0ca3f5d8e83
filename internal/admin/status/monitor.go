package status

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/replica"
)

const (
	lookEvery = time.Second
	// queuesPerLook spaces out the readings of many queues, since messages wait meanwhile.
	queuesPerLook = 1000
)

// Monitor finds a node's problems, and logs when each begins and ends. Its methods may be called from any goroutine.
type Monitor struct {
	read       func() Status
	readQueues func() ([]replica.QueueView, error)
	queues     atomic.Pointer[[]replica.QueueView]
	journal    *journal // only Run uses it

	mu    sync.Mutex
	past  counters          // guarded by mu
	since map[key]time.Time // when each condition that holds was first seen; guarded by mu
}

// NewMonitor returns a Monitor of a node's status and queues. Reading the queues may wait for as long as the node runs.
func NewMonitor(read func() Status, queues func() ([]replica.QueueView, error), log *zap.Logger) *Monitor {
	m := &Monitor{read: read, readQueues: queues, journal: newJournal(log), past: counters{}}
	m.queues.Store(new([]replica.QueueView))
	return m
}

// Run looks for problems until ctx ends, so that they are logged though nobody asks.
func (m *Monitor) Run(ctx context.Context) {
	var (
		reader sync.WaitGroup
		queues atomic.Int64 // how many there are
	)
	defer reader.Wait()
	// The queues are read on the apply goroutine. If that is stuck, all else must still be found.
	reader.Go(func() {
		repeat(ctx, func() time.Duration {
			var views []replica.QueueView
			if queues.Load() > 0 {
				views, _ = m.readQueues() // it fails only when the node stops
			}
			m.queues.Store(&views)
			return lookEvery * time.Duration(1+len(views)/queuesPerLook)
		})
	})
	repeat(ctx, func() time.Duration {
		s := m.Status()
		queues.Store(int64(s.Node.Machine.WorkQueues))
		m.journal.note(s.Problems, time.Now())
		return lookEvery
	})
}

// repeat calls f until ctx ends, and pauses between the calls for as long as f says.
func repeat(ctx context.Context, f func() time.Duration) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(f()):
		}
	}
}

// Status returns the node's status with its problems.
func (m *Monitor) Status() Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.examine(m.read(), time.Now())
}

func (m *Monitor) examine(s Status, now time.Time) Status {
	l := look{Status: &s, queues: *m.queues.Load(), now: now, past: m.past}
	s.Problems = m.lasting(l.all(), now)
	m.past.forget(now)
	return s
}

// lasting notes since when each condition holds, and returns those that have lasted long enough to be problems.
func (m *Monitor) lasting(found []inspect.Problem, now time.Time) []inspect.Problem {
	problems, since := []inspect.Problem{}, map[key]time.Time{}
	for _, p := range found {
		id := key{p.Kind, p.Subject}
		p.Since = cmp.Or(m.since[id], now)
		if since[id] = p.Since; now.Sub(p.Since) >= kindOf(&p).after {
			problems = append(problems, p)
		}
	}
	m.since = since
	sortProblems(problems)
	return problems
}
