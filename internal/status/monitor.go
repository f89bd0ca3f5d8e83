package status

import (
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
	// settle is how long a brief kind of problem must last before it is logged, and how long any problem must be gone before its end
	// is. So one that comes and goes makes two lines.
	settle = 10 * time.Second
	// maxSubjects is how many problems of one kind a node names. One more entry counts the rest.
	maxSubjects = 20
	// The beginnings of one kind are logged logBurst times at once, and then once in logEvery. An end is logged if its beginning was.
	logBurst = maxSubjects + 1
	logEvery = 30 * time.Second
)

// Monitor finds a node's problems, and logs when each begins and ends. Its methods may be called from any goroutine.
type Monitor struct {
	read       func() Status
	readQueues func() ([]replica.QueueView, error)
	log        *zap.Logger
	queues     atomic.Pointer[[]replica.QueueView]

	mu     sync.Mutex
	past   counters             // guarded by mu
	known  map[key]*episode     // guarded by mu
	rested map[string]time.Time // by kind, when it may log a whole burst again; guarded by mu
}

// episode is a problem from when its condition was first seen until it has been gone for the time to settle.
type episode struct {
	inspect.Problem
	seen   time.Time // last
	holds  bool      // at the last look
	logged bool
}

// NewMonitor returns a Monitor of a node's status and queues. Reading the queues may wait for as long as the node runs.
func NewMonitor(read func() Status, queues func() ([]replica.QueueView, error), log *zap.Logger) *Monitor {
	m := &Monitor{read: read, readQueues: queues, log: log, past: counters{}, known: map[key]*episode{}, rested: map[string]time.Time{}}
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
		// The queues are read on the apply goroutine. If that is stuck, all else must still be found.
		if m.Status().Node.Machine.WorkQueues == 0 {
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
	s, now := m.read(), time.Now()
	l := look{Status: &s, queues: *m.queues.Load(), now: now, past: m.past}
	s.Problems = m.follow(bounded(l.all()), now)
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
			kept[len(kept)-1].Text = fmt.Sprintf("%s: %d more of this kind", kinds[kindIndex(p.Kind)].title, more)
		}
	}
	return kept
}

// follow compares what was found with what is known, logs the difference, and returns what has lasted long enough to be a problem.
func (m *Monitor) follow(found []inspect.Problem, now time.Time) []inspect.Problem {
	problems := []inspect.Problem{}
	for _, p := range found {
		k, id := &kinds[kindIndex(p.Kind)], key{p.Kind, p.Subject}
		e := m.known[id]
		if e == nil || !e.holds && !e.logged {
			e = &episode{Problem: inspect.Problem{Since: now}}
			m.known[id] = e
		}
		p.Since = e.Since
		e.Problem, e.seen = p, now
		lasted := now.Sub(p.Since)
		if lasted < k.after {
			continue
		}
		if !e.logged && (!k.brief || lasted >= settle) && m.mayLog(k, now) {
			e.logged = true
			m.logBegin(k, &p)
		}
		problems = append(problems, p)
	}
	for id, e := range m.known {
		if e.holds = e.seen.Equal(now); e.holds || e.logged && now.Sub(e.seen) < settle {
			continue
		}
		if delete(m.known, id); e.logged {
			m.log.Info("problem ended: "+kinds[kindIndex(id.kind)].title,
				logFields(&e.Problem, zap.Duration("lasted", e.seen.Sub(e.Since).Round(time.Second)))...)
		}
	}
	sortProblems(problems)
	return problems
}

// mayLog reports whether a problem of the kind may be logged now, and if so, counts that.
func (m *Monitor) mayLog(k *kind, now time.Time) bool {
	wait := max(m.rested[k.name].Sub(now), 0)
	if wait > (logBurst-1)*logEvery {
		return false
	}
	m.rested[k.name] = now.Add(wait + logEvery)
	return true
}

func (m *Monitor) logBegin(k *kind, p *inspect.Problem) {
	level := zap.WarnLevel
	if p.Severity == inspect.Info {
		level = zap.InfoLevel
	}
	m.log.Log(level, "problem: "+k.title, logFields(p, optional("hint", p.Remedy))...)
}

func logFields(p *inspect.Problem, last zap.Field) []zap.Field {
	return []zap.Field{zap.String("kind", p.Kind), optional("subject", p.Subject), zap.String("detail", p.Text), last}
}

func optional(name, value string) zap.Field {
	if value == "" {
		return zap.Skip()
	}
	return zap.String(name, value)
}
