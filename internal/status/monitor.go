package status

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/inspect"
	"github.com/foxmq/foxmq/internal/replica"
)

const (
	lookEvery = time.Second
	// maxSubjects is how many problems of one kind a node names. One more entry counts the rest.
	maxSubjects = 20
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
		reader  sync.WaitGroup
		reading atomic.Bool
	)
	defer reader.Wait()
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for {
		s := m.Status()
		m.journal.note(s.Problems, time.Now())
		// The queues are read on the apply goroutine. If that is stuck, all else must still be found.
		if s.Node.Machine.WorkQueues == 0 {
			m.queues.Store(new([]replica.QueueView))
		} else if reading.CompareAndSwap(false, true) {
			reader.Go(func() {
				defer reading.Store(false)
				if queues, err := m.readQueues(); err == nil { // else the node has stopped
					m.queues.Store(&queues)
				}
			})
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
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
	s.Problems = m.lasting(bounded(l.all()), now)
	m.past.forget(now)
	return s
}

// bounded leaves maxSubjects of each kind in a list that is sorted by kind, and counts the others in one more problem.
func bounded(found []inspect.Problem) (kept []inspect.Problem) {
	count := map[string]int{}
	for _, p := range found {
		count[p.Kind]++
		switch more := count[p.Kind] - maxSubjects; {
		case more <= 0:
			kept = append(kept, p)
		case more == 1:
			p.Subject = "others"
			kept = append(kept, p)
			fallthrough
		default:
			kept[len(kept)-1].Text = fmt.Sprintf("%s: %d more of this kind", kindOf(&p).title, more)
		}
	}
	return kept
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
