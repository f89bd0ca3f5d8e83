package lives

import (
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/test/chaos/agents"
)

// enoughLives is how many ordinary lives are sure to raise each count in agents.Frequent.
const enoughLives = 15

// What lives count besides the agents' History.Counts.
const (
	queuedAttempts   = "attempts on frozen nodes"
	unansweredWrites = "messages and wills of unanswered last attempts"
	keptSessions     = "kept sessions of devices"
	expiredReadings  = "expired readings"
	earlyReadings    = "readings by local dispatch"
	checkedLogins    = "logins of cluster users"
	changedRoutes    = "changes of a route"
	agreedEditions   = "editions of trust.toml in force"
	correctedClocks  = "corrections of all clocks"
	replacedDisks    = "disks replaced when the cluster could spare them"
	unorderedLists   = "lists of unordered topics"
	remoteBypasses   = "unordered deliveries from another node"
	sharedBypasses   = "unordered deliveries to a group"
)

func (l *life) count(what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[what]++
}

// tally collects what the clients of all lives have counted.
type tally struct {
	mu    sync.Mutex
	lives []map[string]int // guarded by mu
}

func (y *tally) add(counts map[string]int) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.lives = append(y.lives, counts)
}

// report logs the counts once all lives have ended. It fails the test if they have passed without
// putting a promise to the test.
func (y *tally) report(t *testing.T) {
	sums, lives := map[string]int{}, map[string]int{}
	for _, counts := range y.lives {
		for what, count := range counts {
			sums[what] += count
			lives[what]++
		}
	}
	for _, what := range slices.Sorted(maps.Keys(sums)) {
		t.Logf("counted %d %s, in %d lives", sums[what], what, lives[what])
	}

	if *onlyStorm == "scarce" && len(y.lives) >= enoughLives && !*sameSeed && sums[changedRoutes] == 0 {
		t.Errorf("%d lives had no %s", len(y.lives), changedRoutes)
	}
	if t.Failed() || len(y.lives) < enoughLives || *onlyStorm != "" || *sameSeed {
		return
	}

	expected := append([]string{unansweredWrites, keptSessions, checkedLogins, agreedEditions}, agents.Frequent...)
	expected = append(expected, remoteBypasses, sharedBypasses)
	if lives[agreedEditions] >= enoughLives {
		for _, what := range []string{openTopic, gatedTopic, probeGroup} {
			expected = append(expected, probeCount(what, true), probeCount(what, false))
		}
	}
	for _, what := range expected {
		if sums[what] == 0 {
			t.Errorf("%d lives had no %s", len(y.lives), what)
		}
	}
}
