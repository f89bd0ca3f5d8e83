package sim

import (
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"
)

// Try runs a scenario like World.Run, but returns a panic as a Failure.
func Try(s Scenario) (r Result, failure *Failure) {
	w := New(s)
	defer func() {
		if p := recover(); p != nil {
			w.check.fail(NoPanic, "%v\n%s", p, debug.Stack())
			failure = w.check.failure
		}
	}()
	return w.Run()
}

// ShrinkRuns is the default number of runs for Shrink.
const ShrinkRuns = 200

// Shrink searches for a simpler scenario that violates the same invariant, with a limited number of
// runs. It returns the simplest one found, which may be the original, and its failure.
func Shrink(s Scenario, f *Failure, runs int) (Scenario, *Failure) {
	for simpler := true; simpler; {
		simpler = false
		for _, c := range s.simpler() {
			runs--
			if runs < 0 {
				return s, f
			}
			if _, g := Try(c); g != nil && g.Invariant == f.Invariant {
				s = c
				f = g
				simpler = true
				break
			}
		}
	}
	return s, f
}

// simpler returns variants of the scenario that are each simpler in one respect, the largest
// reductions first.
func (s *Scenario) simpler() []Scenario {
	var list []Scenario
	add := func(c Scenario) {
		if c != *s && (c.valid() || !s.valid()) {
			list = append(list, c)
		}
	}
	for _, rounds := range []uint64{s.Rounds / 4, s.Rounds / 2, s.Rounds - 1} {
		c := *s
		c.Rounds = max(1, rounds)
		add(c)
	}
	for _, members := range []int{4, s.Members - 3, s.Members - 1} {
		if members < s.Members && members > 0 {
			add(s.Resized(members))
		}
	}
	c := *s
	c.fields(func(name string, v reflect.Value) {
		for _, less := range lesser(name, v) {
			v.Set(reflect.ValueOf(less).Convert(v.Type()))
			add(c)
			c = *s // undoes the change
		}
	})
	return list
}

// lesser returns simpler values for the scenario's field with this name and value.
func lesser(name string, v reflect.Value) []any {
	switch {
	case name == "gap" && v.Int() < maxGap: // less load
		return []any{2 * v.Int()}
	case slices.Contains([]string{
		"seed", "kind", "mutation", "drivermutation", "members", "rounds", "delay", "safety", "scheme", "gap",
	}, name):
		return nil
	case v.CanInt() && v.Int() > 1:
		return []any{0, v.Int() / 2}
	case v.CanFloat() && v.Float() > 0.01:
		return []any{0, v.Float() / 2}
	}
	return []any{reflect.Zero(v.Type()).Interface()}
}

// maxGap is the largest gap between transactions in a simplified scenario, in ns.
const maxGap = 1e9

// faulty returns the number of members that are not correct or never return.
func (s *Scenario) faulty() int { return s.liars() + s.Stopped + s.Dead }

// valid reports whether the scenario is within the protocol's assumptions: at most f
// faulty members.
func (s *Scenario) valid() bool { return s.faulty() <= faults(s.Members) }

// Resized returns the scenario with another number of members. It reduces the number of faulty ones
// if necessary.
func (s Scenario) Resized(members int) Scenario {
	s.Members = members
	for _, count := range []*int{&s.Stopped, &s.Dead, &s.Twins, &s.Puppets, &s.Schemers} {
		if over := s.faulty() - faults(members); over > 0 {
			*count = max(0, *count-over)
		}
	}
	return s
}

// Report shrinks a failed scenario and returns a description of the failure, with the command that
// reproduces it.
func Report(s Scenario, f *Failure) string {
	small, g := Shrink(s, f, ShrinkRuns)
	return fmt.Sprintf(
		"%v\n  found by seed %d of kind %s: %s\n  the simplified scenario fails with: %v\n  watch it with: "+
			"make sim-watch REPLAY='%s'", f, s.Seed, s.Kind, s, g, small)
}
