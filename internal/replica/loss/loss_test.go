package loss

import (
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestEveryReasonIsDescribed(t *testing.T) {
	for _, r := range Reasons() {
		d := r.Describe()
		if named, ok := Named(d.Name); !ok || named != r || !regexp.MustCompile(`^[a-z_]+$`).MatchString(d.Name) {
			t.Errorf("reason %d has the name %q", r, d.Name)
		}
		if !strings.HasSuffix(d.Cause, ".") || len(d.Cause) >= 100 || !strings.HasSuffix(d.Remedy, ".") {
			t.Errorf("%s: want a cause of under 100 characters and a remedy, got %+v", r, d)
		}
	}
}

func TestExpiryExplainsTheSkipOfACleanBridge(t *testing.T) {
	d := MessageExpired.Describe()
	if !strings.Contains(d.Cause, "clean") || !strings.Contains(d.Remedy, "clean") {
		t.Errorf("got %+v", d)
	}
}

func TestLedgerCountsByReasonAndOwner(t *testing.T) {
	var l Ledger
	jobs, mail := Owner{Kind: Queue, Name: "jobs"}, Owner{Kind: Queue, Name: "mail"}
	l.Add(Drop{QueueFull, jobs, 40}, time.Unix(1, 0))
	l.Add(Drop{QueueFull, mail, 1}, time.Unix(2, 0))
	before := l.Snapshot()
	l.Add(Drop{QueueFull, jobs, 2}, time.Unix(3, 0))
	l.Add(Drop{QueueRemoved, jobs, 0}, time.Unix(4, 0))

	want := Total{Reason: "queue_full", Count: 43, SinceStart: 43, Last: time.Unix(3, 0), Owners: []Tally{
		{Owner: jobs, Count: 42, Last: time.Unix(3, 0)}, {Owner: mail, Count: 1, Last: time.Unix(2, 0)},
	}}
	if got := l.Snapshot()[QueueFull]; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := l.Snapshot()[QueueRemoved]; !reflect.DeepEqual(got, Total{Reason: "queue_removed"}) {
		t.Errorf("nothing was dropped, but the ledger has %+v", got)
	}
	if got := before[QueueFull].Owners[0].Owner; got != mail {
		t.Errorf("an earlier snapshot has changed: its last owner is %s", got)
	}
}

func TestLedgerIsBounded(t *testing.T) {
	var l Ledger
	long := strings.Repeat("é", 30_000)
	for i := range 1000 {
		l.Add(Drop{ClientSlow, Owner{Client, strconv.Itoa(i) + long, long}, 1}, time.Unix(int64(i), 0))
	}
	got := l.Snapshot()[ClientSlow]
	if got.Count != 1000 || len(got.Owners) != MaxOwners {
		t.Fatalf("%d messages of %d owners", got.Count, len(got.Owners))
	}
	if want := (Owner{Client, "999" + long[:2*(maxName-3)], long[:2*maxName]}); got.Owners[0].Owner != want {
		t.Errorf("the last owner is %s", got.Owners[0].Owner)
	}
}
