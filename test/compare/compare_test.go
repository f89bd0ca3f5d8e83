// Package compare plays the same scripts against today's FoxMQ and another broker, which is Mosquitto
// or an earlier release, and compares what the clients receive. README.md explains it.
package compare

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// The seeds of make test-system.
const (
	shortRunSeed  = 41
	shortRunSeeds = 40
)

var (
	firstSeed     = flag.Uint64("seed", shortRunSeed, "the first seed")
	seeds         = flag.Uint64("seeds", shortRunSeeds, "how many seeds to play before the brokers are replaced")
	clustered     = flag.Uint64("clustered", 16, "how many of these to play against a cluster too")
	minutes       = flag.Float64("minutes", 0, "play further seeds for so long")
	foxmqPath     = flag.String("foxmq", "", "absolute path of another foxmq to test")
	mosquittoPath = flag.String("mosquitto", "/usr/sbin/mosquitto", "absolute path of Mosquitto")
	with          = flag.String("with", "", "of the releases, compare only with this one, such as 0.5.0")
	scriptPath    = flag.String("script", "", "play this file instead of each seed's script")
	failures      = flag.Int64("failures", 3, "stop after so many failures")
	shrinkTime    = flag.Duration("shrink", time.Minute, "how long to shrink a failing script")
	patience      = flag.Duration("patience", kit.Patience, "a client that waits so long for a packet stands still")
)

// together is how many scripts share the brokers at a time. They mostly wait.
const together = 32

// replays is how often a script is played again after it has differed from a release.
const replays = 4

func TestMain(m *testing.M) {
	m.Run()
	cluster.Cleanup()
}

func TestRandomScriptsMatchMosquitto(t *testing.T) {
	other := mosquitto(t)
	t.Parallel()
	playBatches(t, other)
}

func TestRandomScriptsMatchReleases(t *testing.T) {
	t.Parallel()
	forEachRelease(t, playBatches)
}

// Release 0.6.0 let a job run alone after one crash, so that a job which waits for others never ended.
// The short run's scripts must go on finding such a change, whatever happens to the generator.
func TestShortRunFindsJobsThatRunAlone(t *testing.T) {
	other := release(t, "0.5.0")
	other.today = cluster.Release(t, "0.6.0")
	t.Parallel()

	c := comparison{other, extended, other.start(t, extended, false), &totals{}}
	for _, seed := range other.seedsOf(extended, shortRunSeed, shortRunSeeds) {
		lines := generate(seed, extended)
		if !strings.Contains(lines.String(), "filter=$queue/~/") {
			continue
		}

		// Beside the blamed job, 0.5.0 delivers others.
		if m := c.play(lines); m != nil && strings.Contains(m.other, "foxmq-attempt=") {
			return
		}
	}
	t.Error("no script of the short run shows that a job runs alone after a crash; choose other seeds")
}

// playBatches plays a batch of seeds, and further ones until -minutes have passed.
func playBatches(t *testing.T, other rival) {
	var sum totals
	end := time.Now().Add(time.Duration(*minutes * float64(time.Minute)))
	next := *firstSeed

	for more := true; more; more = time.Now().Before(end) && sum.failed.Load() < *failures {
		var sites sync.WaitGroup
		for _, s := range other.setups() {
			for shape, count := range other.shapes(s) {
				sites.Go(func() {
					t.Run(fmt.Sprint(shape, "-", s, "-", next), func(t *testing.T) {
						c := comparison{other, s, other.start(t, s, shape == "cluster"), &sum}
						c.playSeeds(t, other.seedsOf(s, next, count))
					})
				})
			}
		}
		sites.Wait()
		next += *seeds
	}

	t.Logf("seeds %d to %d: compared %d steps and %d messages",
		*firstSeed, next-1, sum.steps.Load(), sum.messages.Load())
}

// shapes returns how many seeds of a batch are played against one node, and against a cluster.
func (r rival) shapes(s setup) map[string]uint64 {
	counts := map[string]uint64{"alone": *seeds, "cluster": min(*seeds, *clustered)}

	// A cluster costs much even with few scripts, so a short sample has it only for the main setup.
	if s != r.setups()[0] && *minutes == 0 && *clustered < *seeds {
		delete(counts, "cluster")
	}
	return counts
}

// seedsOf returns those seeds of a batch that belong to a setup.
func (r rival) seedsOf(s setup, first, count uint64) (chosen []uint64) {
	for seed := first; seed < first+count; seed++ {
		if r.setupOf(seed) == s {
			chosen = append(chosen, seed)
		}
	}
	return chosen
}

func (c comparison) playSeeds(t *testing.T, seeds []uint64) {
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, together)

	for _, seed := range seeds {
		if c.failed.Load() >= *failures {
			return
		}

		lines := c.scriptOf(t, seed)
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			if m := c.check(t, seed, lines); m != nil && c.failed.Add(1) <= *failures {
				t.Errorf("seed %d shows a difference that %s does not list:\n%v\nRepeat it with: %s",
					seed, c.list, c.shrink(m), c.repeatCommand(seed))
			}
		})
	}
}

// check plays a seed's script, and returns the mismatch that fails the test, if there is one.
func (c comparison) check(t *testing.T, seed uint64, lines script) *mismatch {
	first := c.play(lines)
	if first == nil || c.release == "" {
		return first
	}

	// A starved node may close the holder of a claim or delay a timer, as the manual allows, and the
	// races of a release cannot be mended. Neither is a change of behaviour, which shows again.
	for range replays {
		if again := c.play(first.played); again != nil {
			return again
		}
	}
	t.Logf("seed %d differed once, but not in %d more plays:\n%v", seed, replays, first)
	return nil
}

func (c comparison) scriptOf(t *testing.T, seed uint64) script {
	if *scriptPath == "" {
		return generate(seed, c.setup)
	}
	text, err := os.ReadFile(*scriptPath)
	kit.Must(t, err)
	return parseScript(string(text))
}

func (c comparison) repeatCommand(seed uint64) string {
	test := "MatchMosquitto"
	if c.release != "" {
		test = "MatchReleases -with " + c.release
	}
	command := fmt.Sprintf("go test ./test/compare -run %s -count 1 -seed %d -seeds 1", test, seed)

	flag.Visit(func(f *flag.Flag) {
		if f.Name == "foxmq" || f.Name == "mosquitto" || f.Name == "script" {
			command += fmt.Sprintf(" -%s %s", f.Name, f.Value)
		}
	})
	return command
}

// shrink returns the same mismatch with a shorter script.
func (c comparison) shrink(m *mismatch) *mismatch {
	end := time.Now().Add(*shrinkTime)
	m.played.shrink(func(shorter script) bool {
		if time.Now().After(end) {
			return false
		}

		found := c.play(shorter)
		same := found != nil && found.other == m.other && found.today == m.today
		if same {
			m = found
		}
		return same
	})
	return m
}
