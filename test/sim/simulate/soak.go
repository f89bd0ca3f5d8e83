package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/sim"
)

const (
	// smallMembers is the largest cluster size that counts as small. With -minutes, nine in ten
	// runs are small.
	smallMembers = 7
	// traceEvery means that one run in this many is repeated, to check that both runs take the
	// same steps.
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
	used  map[string]uint64 // number of seeds used, by kind
	large int               // runs with more than smallMembers members

	mu       sync.Mutex
	rows     map[string]*row // by kind
	all      row
	decided  map[int]int    // the sum of all sim.Result.Decided
	shrunk   map[string]int // number of failures, by kind and invariant
	failures []string
}

func newSoak(o options, w io.Writer) *soak {
	return &soak{
		options: o,
		w:       w,
		start:   time.Now(),
		used:    map[string]uint64{},
		rows:    map[string]*row{},
		decided: map[int]int{},
		shrunk:  map[string]int{},
	}
}

// run runs scenarios until the time or the seeds are used up, and prints the results.
func (s *soak) run(ctx context.Context) error {
	if s.minutes > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, time.Duration(s.minutes*float64(time.Minute)))
		defer stop()
	}
	ctx, stopWatching := context.WithCancel(ctx)
	defer stopWatching()
	go s.watch(ctx)
	var workers errgroup.Group
	workers.SetLimit(max(1, s.workers))
	for number := 1; ctx.Err() == nil && (s.seeds <= 0 || number <= s.seeds); number++ {
		sc, err := s.next(number)
		if err != nil {
			return errors.Join(err, workers.Wait())
		}
		workers.Go(func() error {
			if ctx.Err() == nil { // Go may have waited for a worker
				s.try(sc, number%traceEvery == 0)
			}
			return nil
		})
	}
	return errors.Join(workers.Wait(), s.conclude())
}

// watch prints the progress periodically, until ctx ends.
func (s *soak) watch(ctx context.Context) {
	for pace.Sleep(ctx, progressEvery) {
		s.mu.Lock()
		fmt.Fprintf(s.w, "%v: %d runs, %d failures\n", time.Since(s.start).Round(time.Second), s.all.runs,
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

// write returns the table, and saves it if a file was given. An error in saving does not stop
// the soak.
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

// try runs a scenario and notes the result. If twice is set, it also checks that a second run has
// the same trace hash.
func (s *soak) try(sc sim.Scenario, twice bool) {
	start := time.Now()
	r, f := sim.Try(sc)
	took := time.Since(start)
	if f == nil && twice {
		var second sim.Result
		second, f = sim.Try(sc)
		if f == nil && second.Trace != r.Trace {
			f = &sim.Failure{Invariant: sim.OneTrace, Detail: "two runs of the scenario took different steps"}
		}
	}
	s.note(sc, r, f, took)
}

// next returns the scenario of the next run, whose number counts from 1. With -minutes, the kinds
// take turns.
func (s *soak) next(number int) (sim.Scenario, error) {
	o := s.options
	if kinds := sim.Kinds(); o.minutes > 0 && o.kind == "" {
		o.kind = kinds[(number-1)%len(kinds)]
	}
	for try := 0; ; try++ {
		seed := s.seed + s.used[o.kind]
		s.used[o.kind]++
		sc, err := o.scenario(seed)
		if sc.Members > smallMembers {
			if s.minutes > 0 && 10*(s.large+1) > number && try < drawTries {
				continue
			}
			s.large++
		}
		return sc, err
	}
}
