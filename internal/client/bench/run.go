package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// At most dialsAtOnce clients connect at the same time, and all clients must be connected
	// within dialWithin.
	dialsAtOnce = 16
	dialWithin  = 30 * time.Second
	// lookEvery is how often a run checks for progress.
	lookEvery = 20 * time.Millisecond
)

// run is a workload running against a broker.
type run struct {
	workload    Workload
	broker      Broker
	config      Config
	started     time.Time // start of the run's clock
	began       int64     // start of the measurement, in ns on the run's clock
	publishers  []*publisher
	subscribers []*subscriber
	measuring   atomic.Bool
	stop        chan struct{}  // closed to stop the publishers
	group       sync.WaitGroup // waits for the publishers' goroutines
	active      atomic.Int32   // publishers still running

	failed context.Context // ends at the first call of fail; its cause is the note
	abort  context.CancelCauseFunc
}

func newRun(w Workload, b Broker, c Config) *run {
	failed, abort := context.WithCancelCause(context.Background())
	return &run{
		workload: w, broker: b, config: c,
		started: time.Now(),
		stop:    make(chan struct{}), failed: failed, abort: abort,
	}
}

// now returns the time on the run's clock, in ns since the run was created.
func (r *run) now() int64 { return int64(time.Since(r.started)) }

// fail ends the run, with a note for its result. Only the first call has an effect.
func (r *run) fail(note string) { r.abort(errors.New(note)) }

// measure runs the workload. An error means that there is no result: the clients could not connect,
// or ctx has ended.
func (r *run) measure(ctx context.Context) (Result, error) {
	defer r.close()
	stop := sync.OnceFunc(func() { close(r.stop) })
	defer stop() // deferred because Config.During may call runtime.Goexit
	if err := r.connect(ctx); err != nil {
		return Result{}, err
	}
	var result Result
	if r.workload.Burst > 0 {
		result = r.measureDuring(func() {
			r.start()
			r.drain(ctx)
		})
	} else if r.start(); r.warmUp(ctx) {
		result = r.measureDuring(func() { r.wait(ctx) })
	}
	stop()
	r.drain(ctx)
	r.close()
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}
	r.collect(&result)
	return result, nil
}

// connect connects the clients, subscribers first.
func (r *run) connect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, dialWithin)
	defer cancel()
	prefix := "foxmq-bench/" + rand.Text() + "/"
	w := &r.workload
	for i := range w.Publishers {
		gate := newGate(max(1, w.Window/w.Publishers), w.copies())
		r.publishers = append(r.publishers, &publisher{run: r, index: i, topic: w.topic(prefix, i), gate: gate})
	}
	for range w.Subscribers {
		r.subscribers = append(r.subscribers, &subscriber{run: r, next: make([]uint64, w.Publishers)})
	}
	err := each(ctx, r.subscribers, func(ctx context.Context, i int, s *subscriber) (err error) {
		addr := subscriberAt(r.broker.Addrs, i)
		if w.Echo {
			addr = r.broker.Addrs[i%len(r.broker.Addrs)]
		}
		s.client, err = r.dial(ctx, addr, s.take)
		if err != nil {
			return err
		}
		return s.client.Subscribe(ctx, w.filter(prefix, i), w.QoS)
	})
	if err != nil {
		return fmt.Errorf("subscribe: %w", err)
	}
	return each(ctx, r.publishers, func(ctx context.Context, i int, p *publisher) (err error) {
		if w.Echo {
			p.client = r.subscribers[i].client
			return nil
		}
		p.client, err = r.dial(ctx, publisherAt(r.broker.Addrs, i), nil)
		return err
	})
}

// each calls f for every client, a few at a time.
func each[T any](ctx context.Context, clients []T, f func(context.Context, int, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(dialsAtOnce)
	for i, c := range clients {
		group.Go(func() error { return f(ctx, i, c) })
	}
	return group.Wait()
}

func (r *run) dial(ctx context.Context, addr string, take func(*mqtt.Publish)) (*client.Client, error) {
	options := client.Options{
		Version:   r.config.Version,
		Inflight:  r.workload.Inflight,
		OnMessage: take,
		OnClose:   func(err error) { r.fail("connection lost: " + err.Error()) },
	}
	if r.workload.Persistent && take != nil {
		options.ClientID = "foxmq-bench-" + rand.Text()
		options.Resume = true
		options.SessionExpiry = 60
	}
	if r.broker.Dial != nil {
		return r.broker.Dial(ctx, addr, options)
	}
	return client.Dial(ctx, addr, options)
}

func (r *run) start() {
	r.active.Store(int32(len(r.publishers)))
	for _, p := range r.publishers {
		r.group.Go(p.publish)
	}
}

// warmUp runs the load without measuring, and returns false if the run fails. With Config.Settle it
// also waits until Workload.Window messages are delivered, because a slow broker first buffers that
// many messages, and only then delivers at its steady rate.
func (r *run) warmUp(ctx context.Context) bool {
	w := &r.workload
	settled := func() bool { return !r.config.Settle || w.Rate > 0 || r.received() >= uint64(w.Window*w.copies()) }
	return r.watch(ctx, r.config.Warmup, never) && r.watch(ctx, math.MaxInt64, settled)
}

// measureDuring measures the time, processor time and memory that are used until the function
// wait returns.
func (r *run) measureDuring(wait func()) Result {
	cpu, own := CPUTime(r.broker.PIDs...), CPUTime(os.Getpid())
	r.began = r.now()
	r.measuring.Store(true)
	wait()
	r.measuring.Store(false)
	return Result{
		Elapsed: time.Duration(r.now() - r.began),
		CPU:     max(0, CPUTime(r.broker.PIDs...)-cpu),
		LoadCPU: CPUTime(os.Getpid()) - own,
		Memory:  peakMemory(r.broker.PIDs...),
	}
}

// wait returns when the run has measured for long enough.
func (r *run) wait(ctx context.Context) {
	if r.config.During != nil {
		r.config.During()
		return
	}
	r.watch(ctx, r.config.Duration, never)
}

// drain waits until all published messages have arrived, or are known to be lost.
func (r *run) drain(ctx context.Context) {
	r.watch(ctx, math.MaxInt64, func() bool { return r.active.Load() == 0 && r.received()+r.skipped() >= r.expected() })
}

func (r *run) skipped() uint64 {
	return container.Sum(r.subscribers, func(s *subscriber) uint64 { return s.skipped.Load() })
}

func (r *run) received() uint64 {
	return container.Sum(r.subscribers, func(s *subscriber) uint64 { return s.received.Load() })
}

func (r *run) expected() uint64 {
	return container.Sum(r.publishers, func(p *publisher) uint64 { return p.sent.Load() }) * uint64(r.workload.copies())
}

// watch returns true when d has passed or done() returns true, and false if the run fails first. It
// fails the run if no message arrives for Config.Patience.
func (r *run) watch(ctx context.Context, d time.Duration, done func() bool) bool {
	ticks := time.Tick(lookEvery)
	end := time.After(d)
	received, moved := r.received(), time.Now()
	for !done() {
		select {
		case <-ctx.Done():
			return false
		case <-r.failed.Done():
			return false
		case <-end:
			return true
		case <-ticks:
		}
		if now := r.received(); now != received {
			received, moved = now, time.Now()
		} else if time.Since(moved) > r.config.Patience {
			r.fail(fmt.Sprintf("nothing arrived for %v, %d messages are missing", r.config.Patience, r.expected()-now))
		}
	}
	return true
}

func never() bool { return false }

// close ends the clients and the publishers.
func (r *run) close() {
	for _, s := range r.subscribers {
		if s.client != nil {
			s.client.Close()
		}
	}
	for _, p := range r.publishers {
		if p.client != nil {
			p.client.Close()
		}
	}
	r.group.Wait()
}
