package replica_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

func (r *reloaded) expectUnordered(want ...string) {
	r.t.Helper()
	if got := r.Unordered().Filters(); !slices.Equal(got, want) {
		r.t.Errorf("the unordered topics are %.50q, want %q", got, want)
	}
}

func TestUnorderedListIsReplacedAndEmptied(t *testing.T) {
	r := withFewEntries(t, level.Unordered)
	r.expectPut(0, replica.UnorderedKey, "b/#\x00a/+\x00b/#", replica.Applied)
	r.fillEntries(0, "user/%d", "{}")
	r.expectUnordered("b/#", "a/+")
	if c := r.Counts(); c.Entries != fewEntries || c.PermanentEntries != 0 || c.PermanentEntryBytes != 0 {
		t.Errorf("the list counts as a user or an erasure: %+v", c)
	}

	r.expectPut(1, replica.UnorderedKey, "#", replica.Applied)
	if got := r.apply(0, &replica.Put{Key: replica.UnorderedKey, If: 1}).Outcome; got != replica.Stale {
		t.Errorf("emptying an earlier version has the outcome %v", got)
	}
	r.expectUnordered("#")

	for range 2 {
		r.expectPut(2, replica.UnorderedKey, "", replica.Applied)
		r.expectUnordered()
	}
}

func TestUnorderedListIsCheckedByTheMachine(t *testing.T) {
	var most []string
	for i := range replica.MaxUnorderedFilters {
		most = append(most, fmt.Sprint("a/", i))
	}
	full := strings.Join(most, "\x00")

	r := withFewEntries(t, level.Unordered)
	r.expectPut(0, replica.UnorderedKey, full, replica.Applied)
	for _, bad := range []string{full + "\x00b", "a/#/b", "a+", "$SYS/#", "$share/g/a", "a\x00", "\x00", "\xff"} {
		r.expectPut(0, replica.UnorderedKey, bad, replica.Invalid)
	}
	r.expectUnordered(most...)
}

func TestUnorderedListCannotBePlantedBeforeItsLevel(t *testing.T) {
	for _, at := range []int{level.Shares, level.Bounds} {
		r := withFewEntries(t, at)
		r.expectPut(0, replica.UnorderedKey, "#", replica.Invalid)
		r.raise(level.Unordered)
		r.expectUnordered()
	}
}

func TestUnorderedListStaysIfItIsSetAgain(t *testing.T) {
	p := newPriced(t)
	list, _ := replica.NewUnordered("a", "b")
	p.must(0, list.Put())
	before := p.Unordered()
	p.must(0, list.Put())
	if p.Unordered() != before {
		t.Error("nodes would take the list for a new one")
	}
}

func TestSnapshotOptionIsStoredFromItsLevel(t *testing.T) {
	for at, want := range map[int]bool{level.Bounds: false, level.Unordered: true} {
		r := withFewEntries(t, at)
		conn := r.apply(0, &replica.Connect{Connection: 3, ClientID: "c", Expiry: 60}).Effects[0].Conn
		snapshot := replica.Subscription{Filter: "t", Order: true, Snapshot: true}
		r.apply(0, &replica.Subscribe{Connection: 3, Subscriptions: []replica.Subscription{snapshot}})

		if got, _, found := r.LiveSubscription("c", conn, "t"); found != want || found && got != snapshot {
			t.Errorf("level %d has stored %+v", at, got)
		}
	}
}

func TestUnorderedListMatchesAndOverlaps(t *testing.T) {
	list, err := replica.NewUnordered("+/+/pose", "board/#")
	if err != nil {
		t.Fatal(err)
	}

	names := map[string]bool{"a/1/pose": true, "board": true, "a/1/pose/x": false, "a/1": false, "$a/1/pose": false}
	for name, want := range names {
		if list.Matches(name) != want || list.Overlaps(name) != want {
			t.Errorf("topic %s: want %t", name, want)
		}
	}

	filters := map[string]bool{"#": true, "+": true, "a/1/pose/#": true, "+/x/y/z": true, "a/+": false, "$a/#": false}
	for filter, want := range filters {
		if list.Overlaps(filter) != want {
			t.Errorf("filter %s: want %t", filter, want)
		}
	}

	if n := testing.AllocsPerRun(10, func() { list.Matches("a/1/pose") }); n > 0 {
		t.Errorf("a match allocates %v times", n)
	}
}
