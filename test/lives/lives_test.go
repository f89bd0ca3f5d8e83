// Package lives runs whole servers in virtual time (testing/synctest). A life is one cluster from
// its founding to its end: a seed draws the cluster, its clients, and a few storms of faults.
// docs/internals/testing.md says what is checked.
//
// The servers are the ones that ship, with real QUIC, MQTT and HTTP. Only their platform is
// replaced: network_test.go has the network, disk_test.go the disks, and host_test.go the machines.
// life_test.go directs a life, the storm*_test.go files have the faults, clients_test.go has the
// clients and their verdict, and operator_test.go uses the API. followers_test.go adds followers,
// and tap_test.go lets them and their feeders lie. fleet_test.go and logins_test.go have the
// clients that seek out frozen, cut-off and starting nodes. trust_test.go keeps changing trust.toml,
// and trust_probes_test.go has the clients whose rights change with it. telemetry_test.go adds
// unordered topics, whose clients and checks are in radios_test.go. books_test.go directs lives of
// another kind, which account for each message that waits.
//
// # Concurrency
//
// One goroutine directs a life, and starts a goroutine for each fault of a storm. Virtual time
// stands still while any goroutine waits for a sync.Mutex, so no mutex may be held while time
// passes. Such locks are channels.
package lives

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the seed of the first life; the following lives count up from it")
	lifeCount = flag.Int("lives", 0, "how many lives to run, unless -minutes is set; 0: by -short and FOXMQ_LONG")
	minutes   = flag.Float64("minutes", 0, "start new lives for so long")
	sameSeed  = flag.Bool("same", false, "give all lives the same seed, to repeat a failure")
	onlyStorm = flag.String("storm", "", "draw only storms of this kind")
	followers = flag.Int("followers", -1, "how many followers a life has; -1: two, or none with -short")
	founders  = flag.Int("members", 0, "how many members found a cluster, unless its storm needs more; 0: it is drawn")
	allRuled  = flag.Bool("trust", false, "give every life a trust.toml that changes, not only one in five")
	keepAll   = flag.Bool("keep", false, "also keep the directories of lives that pass")
)

// long tells whether all tests run, and with all their seeds.
var long = os.Getenv("FOXMQ_LONG") != ""

func TestMain(m *testing.M) {
	// A life needs little memory, and collecting it less often saves processor time.
	debug.SetGCPercent(400)
	m.Run()
}

func livesToRun() int {
	switch {
	case *lifeCount > 0:
		return *lifeCount
	case long:
		return 100
	case testing.Short():
		return 4
	}
	return enoughLives
}

// followerCount returns how many followers a life has. CI runs lives with and without
// -short, and so covers both kinds of cluster.
func followerCount() int {
	switch {
	case *followers >= 0:
		return *followers
	case testing.Short():
		return 0
	}
	return 2
}

// TestLives runs lives on all processors. With -failfast it starts no life after the first failure.
func TestLives(t *testing.T) {
	began := time.Now()
	var started, failed atomic.Int64
	more := func(number int64) bool {
		switch {
		case t.Failed() && flag.Lookup("test.failfast").Value.String() == "true":
			return false
		case *minutes > 0:
			return time.Since(began).Minutes() < *minutes
		}
		return number < int64(livesToRun())
	}
	var sums tally
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for number := started.Add(1) - 1; more(number); number = started.Add(1) - 1 {
				seed := *firstSeed
				if !*sameSeed {
					seed += uint64(number)
				}
				run := func(t *testing.T) {
					for _, p := range plansOf(seed) {
						if !t.Failed() {
							sums.add(runLife(t, p))
						}
					}
				}
				if !t.Run(strconv.FormatUint(seed, 10), run) {
					failed.Add(1)
				}
			}
			started.Add(-1)
		})
	}
	workers.Wait()
	took := time.Since(began)
	t.Logf("%d lives in %v, %.0f an hour; %d failed",
		started.Load(), took.Round(time.Second), float64(started.Load())/took.Hours(), failed.Load())
	sums.report(t)
}

// plansOf returns the plans of a seed's lives. Some seeds have a second one, which keeps books.
func plansOf(seed uint64) []plan {
	bookkeeping := plan{seed: seed, only: booksStorm, followers: followerCount()}
	if *onlyStorm == booksStorm {
		return []plan{bookkeeping}
	}

	plans := []plan{{seed, *onlyStorm, followerCount(), *allRuled || seed%ruledEvery == 3, seed%orderedEvery != 0}}
	if *onlyStorm == "" && seed%booksEvery == 0 {
		plans = append(plans, bookkeeping)
	}
	return plans
}

// runLife runs one life in a bubble of virtual time. If it fails, its directory is kept: runs do
// not repeat exactly. It returns what the agents have counted.
func runLife(t *testing.T, p plan) (counts map[string]int) {
	dir, err := os.MkdirTemp(scratchDir(), fmt.Sprintf("foxmq-life-%d-", p.seed))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if problem := recover(); problem != nil { // synctest panics if goroutines outlive the bubble
			writeStacks(dir)
			t.Errorf("%v", problem)
		}
		if t.Failed() || *keepAll {
			t.Logf("log, data directories and the clients' records are in %s", dir)
			t.Logf("repeat with -seed %d -followers %d -trust=%t -storm=%s -same", p.seed, p.followers, p.ruled, p.only)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	}()
	var beats atomic.Int64
	defer watch(dir, &beats)()
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, dir, p)
		counts = l.counts
		defer l.end()
		done := make(chan struct{})
		go func() {
			defer close(done) // also after life.fatalf
			l.live()
		}()
		for {
			select {
			case <-done:
				return
			case <-time.After(time.Second):
				beats.Add(1)
			}
		}
	})
	return counts
}

// scratchDir prefers a file system in memory, where syncing takes no real time.
func scratchDir() string {
	const memory = "/dev/shm"
	if info, err := os.Stat(memory); err == nil && info.IsDir() && os.Getenv("TMPDIR") == "" {
		return memory
	}
	return os.TempDir()
}

// frozenAfter is how long in real time one second of virtual time may take.
const frozenAfter = 2 * time.Minute

// watch ends the process with the stacks of all goroutines if beats stops rising. That happens if a
// goroutine spins, or waits for a mutex whose holder waits for time to pass.
func watch(dir string, beats *atomic.Int64) (stop func()) {
	stopped := make(chan struct{})
	go func() {
		for last := int64(-1); ; {
			now := beats.Load()
			if now == last {
				panic("virtual time stands still; the stacks of all goroutines are in " + writeStacks(dir))
			}
			last = now
			select {
			case <-stopped:
				return
			case <-time.After(frozenAfter):
			}
		}
	}()
	return func() { close(stopped) }
}

// writeStacks writes the stacks of all goroutines to a file, and returns its path or the error.
func writeStacks(dir string) string {
	f, err := os.Create(filepath.Join(dir, "stacks.txt"))
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	if err := pprof.Lookup("goroutine").WriteTo(f, 2); err != nil {
		return err.Error()
	}
	return f.Name()
}
