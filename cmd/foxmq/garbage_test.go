package main

import "testing"

func TestALargeHeapKeepsLittleGarbage(t *testing.T) {
	var w garbageWatch
	for _, step := range []struct {
		what            string
		live, allocated uint64 // MiB
		percent         int
		release         bool
	}{
		{"no collection so far", 0, 1, 100, false},
		{"a small heap under load", 100, 5000, 100, false},
		{"a small heap at rest", 100, 5001, 100, false},
		{"a large heap under load", 768, 9000, 50, false},
		{"a huge heap under load", 4000, 20_000, 30, false},
		{"the end of the burst", 4000, 20_001, 30, true},
		{"at rest", 900, 20_002, 42, false},
	} {
		if percent, release := w.look(step.live<<20, step.allocated<<20); percent != step.percent || release != step.release {
			t.Errorf("%s: GOGC=%d, release %t; want %d, %t", step.what, percent, release, step.percent, step.release)
		}
	}
}
