package status

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/cores"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	checkInterval = time.Second
	// Reading the queues delays messages, so the pause between readings grows by checkInterval for
	// every queuesPerCheck queues.
	queuesPerCheck = 1000
)

// Monitor finds a node's problems, and logs when each begins and ends. Its methods may be called
// from any goroutine.
type Monitor struct {
	// Processor measures the processor use; nil: it is unknown. Set it before Run.
	Processor cores.Meter
	// ShortOfProcessor is told after each check whether the process gets too little processor time.
	// It may be nil. Set it before Run.
	ShortOfProcessor func(bool)
	// State has the cluster's limits, and Asked returns the values that this node wants them to have.
	// Either may be nil. Set them before Run.
	State State
	Asked func() limit.Values
	// Followers lists them, and may block until the node stops; nil on a follower. Set it before Run.
	Followers func() ([]node.FollowerStatus, error)
	// Checked gets the status after each periodic check. It may be nil. Set it before Run.
	Checked func(*Status)

	read       func() Status
	readQueues func() ([]replica.QueueView, error)
	queues     atomic.Pointer[[]replica.QueueView]
	limits     atomic.Pointer[replica.LimitsView] // nil until the node has read its disk
	scan       atomic.Pointer[inspect.Scan]
	bottleneck atomic.Value // the name of one of loadKinds, or ""
	journal    *journal     // only Run uses it

	mu    sync.Mutex
	meter loadMeter         // guarded by mu
	past  counters          // guarded by mu
	since map[key]time.Time // when each condition that holds was first seen; guarded by mu

	followers []node.FollowerStatus // guarded by mu; the elements never change
}

// NewMonitor returns a Monitor of a node's status and queues. The function queues may block until
// the node stops.
func NewMonitor(read func() Status, queues func() ([]replica.QueueView, error), log *zap.Logger) *Monitor {
	m := &Monitor{read: read, readQueues: queues, journal: newJournal(log), past: counters{}}
	m.queues.Store(new([]replica.QueueView))
	m.scan.Store(&inspect.Scan{})
	return m
}

// Run checks for problems until ctx ends, so that they are logged even if nobody requests
// the status.
func (m *Monitor) Run(ctx context.Context) {
	var (
		reader sync.WaitGroup
		queues atomic.Int64 // the number of work queues
	)
	defer reader.Wait()
	// The queues can only be read on the goroutine that applies transactions. Read them from a
	// separate goroutine, so that other problems are still found if that one is stuck.
	reader.Go(func() {
		for {
			var views []replica.QueueView
			if queues.Load() > 0 {
				views, _ = m.readQueues() // it fails only when the node stops
			}
			m.queues.Store(&views)
			if !pace.Sleep(ctx, pace.Next(checkInterval)+checkInterval*time.Duration(len(views)/queuesPerCheck)) {
				return
			}
		}
	})
	if m.State != nil {
		reader.Go(func() { m.follow(ctx, m.viewLimits) })
		reader.Go(func() { m.follow(ctx, m.scanLimits) })
	}
	followersDue := pace.NewSignal()
	if m.Followers != nil {
		reader.Go(func() { m.readFollowers(ctx, followersDue) })
	}

	var scarcity cores.Shortage
	times, ok := m.sleep(ctx, 0)
	for ; ok; times, ok = m.sleep(ctx, pace.Next(checkInterval)) {
		if m.ShortOfProcessor != nil {
			m.ShortOfProcessor(scarcity.Update(times, time.Now()))
		}

		s := m.measure(times)
		queues.Store(int64(s.Node.Machine.WorkQueues))
		if s.Node.Machine.Followers > 0 || len(s.Followers) > 0 {
			followersDue.Raise()
		}
		if m.Checked != nil {
			m.Checked(&s)
		}
		m.journal.update(s.Problems, time.Now())
		m.bottleneck.Store(container.Find(s.Problems, isShortage).Kind)
	}
	m.journal.finish(m.Status().Problems, time.Now())
}

// Bottleneck says what was too slow for the load at the last check, or returns "". It gives no
// figures and takes no lock, so that anybody may ask.
func (m *Monitor) Bottleneck() string {
	name, _ := m.bottleneck.Load().(string)
	return container.Find(loadKinds, func(k kind) bool { return k.name == name }).title
}

// sleep waits for d, and returns the processor times. ok is false if ctx has ended.
func (m *Monitor) sleep(ctx context.Context, d time.Duration) (t cores.Times, ok bool) {
	if m.Processor == nil {
		return cores.Times{}, pace.Sleep(ctx, d)
	}

	m.mu.Lock()
	closely := m.meter.mayLackProcessor(m.Processor.WokeLate())
	m.mu.Unlock()
	return m.Processor.Sleep(ctx, d, closely)
}

// measure is like Status, but first updates the load.
func (m *Monitor) measure(processor cores.Times) Status {
	m.mu.Lock()
	defer m.mu.Unlock()

	s, now := m.read(), time.Now()
	m.meter.add(&reading{at: now, node: s.Node, peers: s.Peers, processor: processor})
	return m.examine(s, now)
}

// Status returns the node's status with its problems.
func (m *Monitor) Status() Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.examine(m.read(), time.Now())
}

func (m *Monitor) examine(s Status, now time.Time) Status {
	s.Load = m.meter.loadWith(s.Peers)
	s.Followers = m.followers
	l := check{Status: &s, queues: *m.queues.Load(), now: now, past: m.past, shortage: m.meter.shortage}
	m.addClusterLimits(&l)

	s.Problems = m.dropTooRecent(l.all(), now)
	m.past.forget(now)
	return s
}

// dropTooRecent records since when each condition holds, and returns only those that have held long
// enough to be problems.
func (m *Monitor) dropTooRecent(found []inspect.Problem, now time.Time) []inspect.Problem {
	problems, since := []inspect.Problem{}, map[key]time.Time{}
	for _, p := range found {
		id := key{p.Kind, p.Subject}
		p.Since = cmp.Or(m.since[id], now)
		since[id] = p.Since
		if now.Sub(p.Since) >= kindOf(&p).after {
			problems = append(problems, p)
		}
	}
	m.since = since
	sortProblems(problems)
	return problems
}

const (
	// recentWindow is how long a past event counts as a problem. The alert rules use the
	// same window.
	recentWindow = 10 * time.Minute
	sampleEvery  = 30 * time.Second
)

// key identifies a problem, or a counter that is watched to find a kind of problem.
type key struct{ kind, subject string }

// counters has the earlier values of counters, oldest first.
type counters map[key][]sample

type sample struct {
	at    time.Time
	value uint64
}

// growth records a counter's value, and returns its increase within recentWindow. The first value
// counts as no increase, since some counters are restored from the disk.
func (c counters) growth(k key, value uint64, now time.Time) uint64 {
	samples := c[k]
	switch n := len(samples); {
	case n == 0 || value < samples[n-1].value: // a new or reset counter
		samples = []sample{{now, value}}
	case now.Sub(samples[n-1].at) >= sampleEvery:
		samples = append(samples, sample{now, value})
	}
	for len(samples) > 1 && now.Sub(samples[1].at) >= recentWindow {
		samples = samples[1:]
	}
	c[k] = samples
	return value - samples[0].value
}

// forget removes the counters that are no longer watched, such as those of a bridge that
// was removed.
func (c counters) forget(now time.Time) {
	maps.DeleteFunc(c, func(_ key, samples []sample) bool { return now.Sub(samples[len(samples)-1].at) > recentWindow })
}
