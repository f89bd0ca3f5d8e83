package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/sim"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// smallMembers is the largest cluster size that counts as small. With -minutes, nine in ten runs are small.
	smallMembers = 7
	// traceEvery means that one run in this many is repeated, to check that both runs take the same steps.
	traceEvery = 50
	// shrinkEach is how many failures of one kind and invariant are simplified with sim.Shrink.
	shrinkEach = 2
	// progressEvery is the interval between two progress lines.
	progressEvery = 30 * time.Second
	// drawTries limits how many seeds are skipped to find a scenario with a small cluster.
	drawTries = 50
)

// soak is a soak test: it runs many scenarios on all cores. The fields after mu are guarded by it.
type soak struct {
	options
	w     io.Writer
	start time.Time

	mu       sync.Mutex
	kinds    []string          // the kinds of scenario to run in rotation; empty if the seed determines the kind
	used     map[string]uint64 // number of seeds used, by kind
	jobs     int
	large    int // jobs with more than smallMembers members
	rows     map[string]*row
	shrunk   map[string]int // number of failures, by kind and invariant
	failures []string
}

// job is one scenario for a worker to run.
type job struct {
	number   int
	scenario sim.Scenario
}

func newSoak(o options, w io.Writer) *soak {
	s := &soak{
		options: o,
		w:       w,
		start:   time.Now(),
		used:    map[string]uint64{},
		rows:    map[string]*row{},
		shrunk:  map[string]int{},
	}
	if o.minutes > 0 {
		s.kinds = sim.Kinds()
		if o.kind != "" {
			s.kinds = []string{o.kind}
		}
	}
	return s
}

// run runs scenarios until the time or the seeds are used up, and prints the results.
func (s *soak) run(ctx context.Context) error {
	if s.minutes > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, time.Duration(s.minutes*float64(time.Minute)))
		defer stop()
	}
	var workers errgroup.Group
	for range s.workers {
		workers.Go(func() error { return s.work(ctx) })
	}
	watching, stopWatching := context.WithCancel(context.Background())
	go s.watch(watching)
	err := workers.Wait()
	stopWatching()
	if err != nil {
		return err
	}
	return s.conclude()
}

// watch prints the progress periodically, until ctx ends.
func (s *soak) watch(ctx context.Context) {
	for pace.Sleep(ctx, progressEvery) {
		s.mu.Lock()
		fmt.Fprintf(s.w, "%v: %d runs, %d failures\n", time.Since(s.start).Round(time.Second), s.jobs,
			len(s.failures))
		s.mu.Unlock()
		s.write()
	}
}

// conclude prints the table and the failures.
func (s *soak) conclude() error {
	fmt.Fprint(s.w, s.write())
	if len(s.failures) > 0 {
		return fmt.Errorf("%d failures", len(s.failures))
	}
	return nil
}

// write returns the table, and saves it if a file was given. An error in saving does not stop the soak.
func (s *soak) write() string {
	s.mu.Lock()
	text := s.table()
	s.mu.Unlock()
	if s.out != "" {
		if err := os.WriteFile(s.out, []byte(text), 0o644); err != nil {
			fmt.Fprintln(s.w, err)
		}
	}
	return text
}

func (s *soak) work(ctx context.Context) error {
	for ctx.Err() == nil {
		j, err := s.next()
		if err != nil || j == nil {
			return err
		}
		start := time.Now()
		r, f := sim.Try(j.scenario)
		took := time.Since(start)
		if f == nil && j.number%traceEvery == 0 {
			f = again(j.scenario, r)
		}
		s.note(j.scenario, r, f, took)
	}
	return nil
}

// again runs a scenario a second time, and checks that both runs take the same steps by comparing their trace hashes.
func again(s sim.Scenario, first sim.Result) *sim.Failure {
	second, f := sim.Try(s)
	if f == nil && second.Trace != first.Trace {
		f = &sim.Failure{Invariant: sim.OneTrace, Detail: "two runs of the scenario took different steps"}
	}
	return f
}

// next returns the next job, or nil if all seeds are used.
func (s *soak) next() (*job, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seeds > 0 && s.jobs == s.seeds {
		return nil, nil
	}
	o := s.options
	if len(s.kinds) > 0 {
		o.kind = s.kinds[s.jobs%len(s.kinds)]
	}
	s.jobs++
	for try := 0; ; try++ {
		seed := s.seed + s.used[o.kind]
		s.used[o.kind]++
		sc, err := o.scenario(seed)
		if err != nil {
			return nil, err
		}
		if sc.Members > smallMembers {
			if s.minutes > 0 && 10*(s.large+1) > s.jobs && try < drawTries {
				continue
			}
			s.large++
		}
		return &job{s.jobs, sc}, nil
	}
}
