package compare

import (
	"cmp"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

// comparedReleases are those whose differences from today's FoxMQ are listed.
var comparedReleases = []string{"0.5.0", "0.6.0"}

// rival is the broker that today's FoxMQ is compared with.
type rival struct {
	release string // empty for Mosquitto
	today   string // the path of the program under test
	known   []difference
	list    string // the file in which readers find these
}

// difference is a listed way in which a rival and today's FoxMQ differ. A random script can meet it
// in three ways. If only the step's packets differ, excuse removes just that from the inboxes. If the
// brokers' states would differ from then on, avoid leaves the step out. If the script alone does not
// tell that step, ends recognizes it afterwards in the rival's player, and the script ends there. A
// difference with none of these is outside the random scripts.
type difference struct {
	row    string // the situation; for Mosquitto, the first cell of a row in the manual
	excuse func(outcome)
	avoid  func(situation) bool
	ends   func(*player) bool

	before int // Mosquitto 2.0.N and later do not have it; 0 if all do
	since  int // only Mosquitto 2.0.N and later have it

	releases []string // the releases that have it
	reason   string   // why the programs of these releases have to accept it

	// The example's last line gets these from the two brokers.
	example string
	setup   setup // the rival's usual one, if empty
	other   string
	today   string
}

// mosquitto returns the installed Mosquitto, with those listed differences that it has.
func mosquitto(t *testing.T) rival {
	if testing.Short() {
		t.Skip("needs Mosquitto, and is left to make test-system")
	}

	release := mosquittoRelease(t)
	rows := pageRows(t)
	known := slices.DeleteFunc(slices.Clone(mosquittoDifferences), func(d difference) bool {
		return !slices.Contains(rows, d.row) || release < d.since || d.before != 0 && release >= d.before
	})
	return rival{today: programUnderTest(t), known: known, list: page}
}

// release returns an earlier release, with its listed differences.
func release(t *testing.T, number string) rival {
	if testing.Short() {
		t.Skip("needs earlier releases, and is left to make test-system")
	}

	known := slices.DeleteFunc(slices.Clone(releaseDifferences), func(d difference) bool {
		return !slices.Contains(d.releases, number)
	})
	return rival{release: number, today: programUnderTest(t), known: known, list: "release_differences_test.go"}
}

// forEachRelease runs a subtest for the release that -with names, or else for each compared one.
func forEachRelease(t *testing.T, test func(*testing.T, rival)) {
	numbers := comparedReleases
	if *with != "" {
		numbers = []string{*with}
	}

	for _, number := range numbers {
		t.Run(number, func(t *testing.T) { test(t, release(t, number)) })
	}
}

func programUnderTest(t *testing.T) string {
	if *foxmqPath != "" {
		return *foxmqPath
	}
	return cluster.Binary(t)
}

func (r rival) name() string { return cmp.Or(r.release, "Mosquitto") }

// setups returns those that the rival can have. The first finds the most.
func (r rival) setups() []setup {
	if r.release == "" {
		return []setup{guarded, open}
	}
	return []setup{extended, guarded, open}
}

func (r rival) setupOf(seed uint64) setup {
	if r.release != "" && seed%8 < 6 {
		return extended
	}
	return []setup{guarded, open}[seed%2]
}
