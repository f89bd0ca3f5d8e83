package restore

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// plan is what happens in one life.
type plan struct {
	seed    uint64
	nodes   int
	copies  []step // each node is stopped, copied and started again
	running int    // this one is copied while it runs; -1: none is
	lost    int    // of this one there is no copy in the end; -1: there is one of each
	starts  []step // each node is started from its copy
	killed  int    // this one is killed and started again after that; -1: none is
}

// step is what is done to one node, after a pause.
type step struct {
	pause time.Duration
	node  int
}

// String returns the step as 2 after 0.3s.
func (s step) String() string { return fmt.Sprintf("%d after %.1fs", s.node, s.pause.Seconds()) }

// sizes are the sizes of clusters, most of them with four nodes.
var sizes = []int{4, 4, 4, 4, 4, 4, 4, 2, 3, 7}

// draw draws a life whose pauses are no longer than that.
func draw(seed uint64, longest time.Duration) plan {
	rng := rand.New(rand.NewPCG(seed, 0))
	p := plan{seed: seed, nodes: sizes[rng.IntN(len(sizes))], running: -1, lost: -1, killed: -1}
	steps := func() (all []step) {
		for _, node := range rng.Perm(p.nodes) {
			all = append(all, step{
				time.Duration(rng.Int64N(int64(longest))) * time.Duration(min(1, rng.IntN(4))), node,
			})
		}
		return all
	}
	p.copies, p.starts = steps(), steps()
	switch unlucky := rng.IntN(p.nodes); rng.IntN(8) {
	case 0:
		p.running = unlucky
	case 1:
		p.lost = unlucky
	case 2, 3:
		p.killed = unlucky
	}
	return p
}

// String tells of the life in a line.
func (p plan) String() string {
	s := fmt.Sprintf("%d nodes, copied: %v, started: %v", p.nodes, p.copies, p.starts)
	for _, special := range []struct {
		what string
		node int
	}{{"copied while it runs", p.running}, {"without a copy", p.lost}, {"killed after the start", p.killed}} {
		if special.node >= 0 {
			s += fmt.Sprintf(", %s: %d", special.what, special.node)
		}
	}
	return s
}
