package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/util/cores"
	"github.com/foxmq/foxmq/test/sim"
)

// row holds the statistics of all runs of one kind of scenario.
type row struct {
	runs, small int // small counts the runs with at most smallMembers members
	rounds      uint64
	events      int
	virtual     time.Duration
	took        time.Duration // wall time, including any wait for a processor
	deepest     int           // the most rounds that an election took
	failures    int
}

func (r *row) add(sc sim.Scenario, result sim.Result, f *sim.Failure, took time.Duration) {
	r.runs++
	if sc.Members <= smallMembers {
		r.small++
	}
	if f != nil {
		r.failures++
	}
	r.rounds += result.Rounds
	r.events += result.Events
	r.virtual += result.Elapsed
	r.took += took
	for d := range result.Decided {
		r.deepest = max(r.deepest, d)
	}
}

// note adds a run to the table. For the first few failures of each kind and invariant, it also
// shrinks the scenario to a simpler one.
func (s *soak) note(sc sim.Scenario, r sim.Result, f *sim.Failure, took time.Duration) {
	s.mu.Lock()
	s.rows[sc.Kind] = cmp.Or(s.rows[sc.Kind], &row{})
	s.rows[sc.Kind].add(sc, r, f, took)
	s.all.add(sc, r, f, took)
	for d, n := range r.Decided {
		s.decided[d] += n
	}
	if f != nil {
		s.shrunk[sc.Kind+f.Invariant]++
	}
	first := f != nil && s.shrunk[sc.Kind+f.Invariant] <= shrinkEach
	s.mu.Unlock()
	if f == nil {
		return
	}
	text := fmt.Sprintf("%v\n  replay: %v", f, sc)
	if first {
		text = sim.Report(sc, f)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures = append(s.failures, text)
	fmt.Fprintln(s.w, text)
}

// table returns the results of all runs as a Markdown table.
func (s *soak) table() string {
	var b strings.Builder
	b.WriteString(
		"| kind | runs | n ≤ 7 | rounds | events | virtual hours | seeds/s/core | deepest election | failures |\n",
	)
	b.WriteString("| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |\n")
	busy := 1.0 // the fraction of the wall time in which the workers ran on a processor
	if used := cores.Used(); used > 0 {
		busy = min(1, float64(used)/float64(max(1, s.all.took)))
	}
	for _, kind := range slices.Sorted(maps.Keys(s.rows)) {
		s.rows[kind].line(&b, kind, busy)
	}
	s.all.line(&b, "all", busy)
	fmt.Fprintf(&b,
		"\n%v on %d cores, in which a worker had a core %.0f %% of its time. Rounds decided, by how many rounds later their election ended:",
		time.Since(s.start).Round(time.Second), s.workers, 100*busy)
	for _, d := range slices.Sorted(maps.Keys(s.decided)) {
		fmt.Fprintf(&b, " %d: %d;", d, s.decided[d])
	}
	b.WriteString("\n")
	for _, f := range s.failures {
		fmt.Fprintf(&b, "\n```\n%s\n```\n", f)
	}
	return b.String()
}

func (r *row) line(b *strings.Builder, kind string, busy float64) {
	fmt.Fprintf(b, "| %s | %d | %d %% | %d | %d | %.1f | %.1f | %d | %d |\n", kind, r.runs, 100*r.small/max(1, r.runs),
		r.rounds, r.events, r.virtual.Hours(), float64(r.runs)/max(r.took.Seconds()*busy, 1e-9), r.deepest, r.failures)
}
