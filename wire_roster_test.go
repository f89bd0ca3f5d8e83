package foxmq

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/users"
)

func TestANewcomerWaitsWithoutEndOnlyForAConnectedMemberWhoseVoteIsNeeded(t *testing.T) {
	silent := errors.New("no answer")
	links := []access.Link{{Member: 0}, {Member: 1}}
	living := []int{0, 1, 4}

	for name, c := range map[string]struct {
		asked                 []int
		errs                  []error
		faulty, inCluster     int
		atOnce, afterPatience bool
	}{
		"the lone member is slow":       {[]int{0}, []error{silent}, 0, 1, false, false},
		"the lone member is down":       {[]int{2}, []error{silent}, 0, 1, false, true},
		"the lone member answers":       {[]int{0}, []error{nil}, 0, 1, true, true},
		"one of three is down":          {[]int{0, 1, 2}, []error{nil, nil, silent}, 0, 0, false, false},
		"one of three is relayed":       {[]int{0, 1, 4}, []error{nil, nil, silent}, 0, 0, false, true},
		"the lone member has left":      {nil, nil, 0, 0, false, true},
		"one of three is slow":          {[]int{0, 1, 2}, []error{silent, nil, nil}, 0, 1, false, true},
		"one of four is slow":           {[]int{0, 1, 2, 3}, []error{silent, nil, nil, nil}, 1, 1, true, true},
		"one of four is down":           {[]int{0, 1, 2, 3}, []error{nil, nil, nil, silent}, 1, 1, true, true},
		"two of four are down":          {[]int{0, 1, 2, 3}, []error{nil, nil, silent, silent}, 1, 1, false, false},
		"three stay; one slow and down": {[]int{0, 1, 2}, []error{nil, silent, silent}, 1, 2, false, false},
		"two stay; one is slow":         {[]int{0, 1}, []error{silent, nil}, 1, 1, false, false},
		"two stay; one is down":         {[]int{1, 2}, []error{nil, silent}, 1, 1, false, true},
		"two stay; one slow and down":   {[]int{1, 2}, []error{silent, silent}, 1, 2, false, true},
		"one stays, and is slow":        {[]int{0}, []error{silent}, 1, 1, false, true},
	} {
		var wait rosterWait
		start := time.Now()
		answers := countAnswers(c.asked, c.errs, links, living)

		atOnce := wait.over(answers, c.faulty, c.inCluster, start)
		later := wait.over(answers, c.faulty, c.inCluster, start.Add(3*rosterPatience))
		if atOnce != c.atOnce || later != c.afterPatience {
			t.Errorf("%s: the fetch goes on at once: %v; later: %v", name, atOnce, later)
		}
	}
}

func TestThePatienceWithASlowMemberBeginsWhenItsLinkIsLost(t *testing.T) {
	var wait rosterWait
	lost := time.Now()
	wait.over(rosterAnswers{missing: 1, slow: 1}, 0, 1, lost.Add(-time.Hour))
	wait.over(rosterAnswers{missing: 1, slow: 1}, 0, 1, lost)

	if wait.over(rosterAnswers{missing: 1}, 0, 1, lost.Add(time.Second)) {
		t.Error("a short loss of the link ends the fetch")
	}
}

func TestALiarThatClaimsToBeWipedIsNotBelievedAlone(t *testing.T) {
	for name, c := range map[string]struct{ members, faulty, wiped, counted, mayBeFalse int }{
		"one of four":           {4, 1, 1, 4, 1},
		"this node and a liar":  {4, 1, 2, 2, 1},
		"three of four":         {4, 1, 3, 1, 0},
		"all, so nobody knows":  {4, 1, 4, 4, 1},
		"two beside two liars":  {7, 2, 4, 3, 2},
		"too many for f+1 more": {7, 2, 5, 2, 0},
	} {
		pages := make([]users.RosterPage, c.members)
		for slot := range c.wiped {
			pages[slot].Wiped = true
		}

		counted, mayBeFalse := discountWiped(pages, c.members, c.faulty)
		if counted != c.counted || mayBeFalse != c.mayBeFalse {
			t.Errorf("%s: %d pages count, and %d may be false", name, counted, mayBeFalse)
		}
	}
}

func TestALiarThatClaimsToWaitKeepsNobodyAsking(t *testing.T) {
	waits := users.RosterPage{Overdue: true}
	if tooManyWait([]users.RosterPage{waits, {}, {}, {}}, 3, 1) {
		t.Error("one member of four is believed")
	}
	if !tooManyWait([]users.RosterPage{waits, waits, {}, {}}, 4, 1) {
		t.Error("two members of four are not believed")
	}
	if tooManyWait([]users.RosterPage{waits, waits, {}, {}, {}}, 5, 1) {
		t.Error("three intact members are not enough")
	}
}

func TestAUserWithTooFewVotesMakesTheFetchWaitForAMissingMember(t *testing.T) {
	door := users.RosterPage{Users: map[string]json.RawMessage{"door": nil}}
	for votes, atOnce := range []bool{true, false, true} {
		pages := slices.Repeat([]users.RosterPage{door}, votes)
		answers := rosterAnswers{given: 3, missing: 1, unconfirmed: users.HasUnconfirmed(pages, 1)}

		var wait rosterWait
		start := time.Now()
		if wait.over(answers, 1, 1, start) != atOnce || !wait.over(answers, 1, 1, start.Add(2*rosterPatience)) {
			t.Errorf("with %d votes, the fetch should go on at once: %v; and in any case later", votes, atOnce)
		}
	}
}
