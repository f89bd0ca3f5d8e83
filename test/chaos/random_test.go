package chaos

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/test/chaos/trial"
	"github.com/foxmq/foxmq/test/chaos/verdict"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// What the run of random faults is like: make chaos gives these.
var (
	chaosSeed    = flag.Uint64("seed", 0, "what everything random is drawn from; 0: FOXMQ_SEED")
	chaosMinutes = flag.Float64("minutes", 1, "for how long random faults happen")
	chaosWait    = flag.Duration("wait", 0,
		"how much longer than the node timeout work may wait; 0: that is only reported")
	chaosFaults    = flag.String("faults", "", "the kinds of random faults; default: all that this machine allows")
	chaosFollowers = flag.Int("followers", 2, "how many followers serve clients and suffer random faults")
)

// roundLength is how long one group of agents works at most. Judging it takes time and memory that grow
// with the square of its operations.
const roundLength = 5 * time.Minute

// Faults drawn from a seed befall the nodes one after the other, each when all nodes are ready
// again after the last, while clients publish and receive and go from node to node. Afterwards
// nothing that was acknowledged is lost, everybody has received the same in one order, and the
// nodes have one stream and retain the same. Workers and a bridge have got everything too, and the
// history of the agents is linearizable: their transfers keep the sum, and each owned value is deleted
// once, when it has ended. Followers have clients too, and faults of their own.
func TestRandomFaults(t *testing.T) {
	config := trial.Config{Config: cluster.Config{Seed: seed(), Followers: *chaosFollowers}, Work: true}
	kinds := chosenFaults(t)
	for _, kind := range kinds {
		switch {
		case kind == trial.Members:
			config.Spares = 3
		case slices.Contains(trial.DiskKinds, kind):
			config.Disks = true
		case !slices.Contains(trial.Kinds, kind):
			t.Fatalf("there is no fault %q", kind)
		}
	}
	s := trial.Start(t, config)
	s.AwaitReady()
	s.AwaitProgress()
	awaitAgreement(t, s.Cluster)

	lasts := time.Duration(*chaosMinutes * float64(time.Minute))
	rounds := 1 + int((lasts-1)/roundLength)
	for round := 0; round < rounds && !t.Failed(); round++ {
		group := startAgents(t, s, round)
		s.InjectFor(lasts/time.Duration(rounds), kinds)
		judgeAgents(t, group.Finish(), s.Dir())
	}

	if twice := s.Finish().Count(verdict.TwiceAfter); twice > 0 {
		t.Errorf("%d messages at QoS 2 came twice after a kill", twice)
	}
	if waited := s.LongestWait(); *chaosWait > 0 && waited > trial.NodeTimeout+*chaosWait {
		t.Errorf("a message waited %v for a worker or the bridge, with a node timeout of %v", waited, trial.NodeTimeout)
	}
}

func chosenFaults(t *testing.T) []string {
	if *chaosFaults != "" {
		return strings.Split(*chaosFaults, ",")
	}
	kinds := append(slices.Clone(trial.Kinds), trial.Members)
	if err := trial.CanMount(t); err != nil {
		t.Logf("leaving out the faults %v: %v", trial.DiskKinds, err)
		return kinds
	}
	return append(kinds, trial.DiskKinds...)
}
