package speed

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
)

// trial is a measurement that gives some rows of a comparison.
type trial struct {
	name     string
	run      func(*testing.T, broker) sample
	rows     []row
	link     link     // between the nodes
	without  []string // targets to which it does not apply
	once     bool     // one round, because it takes long or repeats itself
	together bool     // all targets at the same time, because it only waits
}

type row struct {
	title  string
	figure figure
	goals  []goal
}

// goal bounds a target's figure.
type goal struct {
	target   string
	relation string
	bound    float64
	times    string // the target of whose figure the bound is a multiple; "": the bound is absolute
}

const atMost, atLeast = "≤", "≥"

// compare runs the selected trials with the selected targets. It returns their table, and the
// problems as a list.
func compare(t *testing.T, trials []trial, targets []target) string {
	return compareAll(t, chooseTrials(t, trials), chooseTargets(t, targets))
}

func chooseTrials(t *testing.T, all []trial) []trial {
	return choose(t, *onlyRows, all, func(tr trial) string { return tr.name })
}

func chooseTargets(t *testing.T, all []target) []target {
	return choose(t, *onlyTargets, all, func(b target) string { return b.name })
}

// compareAll runs each trial with each target, whatever the flags select.
func compareAll(t *testing.T, trials []trial, targets []target) string {
	head, storage := []string{""}, []string{"persistence"}
	for _, b := range targets {
		head, storage = append(head, b.title), append(storage, b.storage)
	}
	lines, problems := table{append(head, "goal"), append(storage, "")}, ""
	for _, tr := range trials {
		all := tr.measure(t, targets)
		for _, r := range tr.rows {
			lines = append(lines, r.cells(targets, all))
		}
		for _, b := range targets {
			for round, s := range all[b.name] {
				if s.problem != "" {
					problems += fmt.Sprintf("- %s, `%s`, round %d: %s.\n", b.title, tr.name, round+1, s.problem)
				}
			}
		}
	}
	return lines.String() + "\n" + problems
}

// measure starts a new broker for each run. The targets take turns, because a machine's speed
// varies over time.
func (tr trial) measure(t *testing.T, targets []target) samples {
	all := samples{}
	var mu sync.Mutex
	run := func(b target) {
		s := sample{problem: "the run failed"}
		t.Run(tr.name+"-"+b.name, func(t *testing.T) { s = tr.run(t, b.start(t, tr.link)) })
		fmt.Printf("%-10s %-10s %s  %s\n", tr.name, b.name, strings.Join(s.text, ", "), s.problem)
		mu.Lock()
		defer mu.Unlock()
		all[b.name] = append(all[b.name], s)
	}
	for round := 0; round == 0 || round < *rounds && !tr.once; round++ {
		var group sync.WaitGroup
		for _, b := range targets {
			switch {
			case slices.Contains(tr.without, b.name):
			case tr.together:
				group.Go(func() { run(b) })
			default:
				run(b)
			}
		}
		group.Wait()
	}
	return all
}

func (r row) cells(targets []target, all samples) []string {
	cells := make([]string, 1+len(targets))
	cells[0] = r.title
	for i, b := range targets {
		if e, ok := all.estimate(b.name, r.figure); ok {
			cells[1+i] = r.figure.format(e.value)
		}
	}
	var verdicts []string
	for _, g := range r.goals {
		if verdict := g.judge(r.figure, all); verdict != "" {
			verdicts = append(verdicts, verdict)
		}
	}
	return append(cells, strings.Join(verdicts, "; "))
}

// judge says whether the goal holds, or returns "" if a figure that it needs was not measured.
func (g goal) judge(f figure, all samples) string {
	got, ok := all.estimate(g.target, f)
	limit, text := estimate{value: g.bound}, fmt.Sprintf("%s %s %s:", g.target, g.relation, f.format(g.bound))
	if g.times != "" {
		reference, known := all.estimate(g.times, f)
		limit, ok = estimate{g.bound * reference.value, g.bound * reference.noise}, ok && known
		text = fmt.Sprintf("%s %s %g × %s: %.2f ×,", g.target, g.relation, g.bound, g.times, got.value/reference.value)
	}
	excess := got.value - limit.value
	if g.relation == atLeast {
		excess = -excess
	}
	misses := "misses"
	if limit.value > 0 {
		misses = fmt.Sprintf("misses by %.0f %%", max(1, 100*excess/limit.value))
	}
	switch {
	case !ok:
		return ""
	case slices.ContainsFunc(all[g.target], func(s sample) bool { return s.problem != "" }):
		return text + " **void**, see below"
	case excess <= 0:
		return text + " holds"
	case excess <= 2*math.Hypot(got.noise, limit.noise):
		return text + " " + misses + ", within the noise"
	}
	return text + " **" + misses + "**"
}

func TestGoals(t *testing.T) {
	runs := func(problem string, values ...float64) (list []sample) {
		for _, v := range values {
			list = append(list, sample{values: map[string]estimate{rate.name: {value: v}}, problem: problem})
		}
		return list
	}
	all := samples{"a": runs("", 31, 28, 30), "b": runs("", 9.5, 10.5), "lossy": runs("1 lost", 99)}
	for g, want := range map[goal]string{
		{"a", atLeast, 3, "b"}:     "a ≥ 3 × b: 3.00 ×, holds",
		{"a", atLeast, 4, "b"}:     "a ≥ 4 × b: 3.00 ×, **misses by 25 %**",
		{"a", atMost, 29, ""}:      "a ≤ 29/s: misses by 3 %, within the noise",
		{"a", atMost, 20, ""}:      "a ≤ 20/s: **misses by 50 %**",
		{"b", atMost, 20, ""}:      "b ≤ 20/s: holds",
		{"lossy", atLeast, 1, ""}:  "lossy ≥ 1/s: **void**, see below",
		{"a", atLeast, 1, "other"}: "",
		{"other", atMost, 1, "a"}:  "",
	} {
		if got := g.judge(rate, all); got != want {
			t.Errorf("%v: got %q, want %q", g, got, want)
		}
	}
}
