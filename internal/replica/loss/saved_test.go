package loss

import (
	"errors"
	"strconv"
	"testing"
	"time"
)

var truck = Owner{Kind: Client, Name: "truck"}

// overflow is a transaction that drops one message of the truck.
func overflow(index uint64, at int64) *Transaction {
	return &Transaction{Position: Position{index, at}, Drops: []Drop{{SessionFull, truck, 1}}}
}

// restart returns the ledger of the next run.
func restart(t *testing.T, l *Ledger) *Ledger {
	t.Helper()
	next := &Ledger{}
	if err := l.Save(next.Load); err != nil {
		t.Fatal(err)
	}
	return next
}

func TestLedgerCountsEachTransactionOnce(t *testing.T) {
	for _, test := range []struct {
		name   string
		rewind uint64
		tx     *Transaction
		want   uint64
	}{
		{"the same one", 0, overflow(20, 2000), 1},
		{"an earlier one", 0, overflow(10, 1000), 1},
		{"a later one", 0, overflow(21, 2001), 2},
		{"an index that is used again", 0, overflow(20, 3000), 2},
		{"a later one with a corrected time", 0, overflow(21, 1000), 2},
		{"after a restore with a corrected time", 5, overflow(10, 1000), 2},
	} {
		l := &Ledger{}
		l.Apply(overflow(20, 2000), time.Now())
		l = restart(t, l)
		if test.rewind > 0 {
			l.Rewind(test.rewind)
		}

		l.Apply(test.tx, time.Now())
		total := l.Snapshot()[SessionFull]
		if total.Count != test.want || total.SinceStart != test.want-1 || l.Session("truck") != test.want {
			t.Errorf("%s: got %+v and %d for the session, want %d", test.name, total, l.Session("truck"), test.want)
		}
	}
}

func TestNewSessionHasLostNothing(t *testing.T) {
	l := &Ledger{}
	l.Apply(overflow(1, 1), time.Now())
	begin := &Transaction{Position: Position{2, 2}, NewSession: "truck", Drops: []Drop{{BacklogEnded, truck, 4}}}
	l.Apply(begin, time.Now())
	if got := l.Session("truck"); got != 0 {
		t.Errorf("the new session has lost %d messages", got)
	}

	// A replay of its beginning must not forget what it has lost since.
	l.AddToSession("truck", 3)
	l = restart(t, l)
	l.Apply(begin, time.Now())
	if got := l.Session("truck"); got != 3 {
		t.Errorf("the session has lost %d messages, want 3", got)
	}
}

func TestLedgerKeepsTheLatestSessions(t *testing.T) {
	var l Ledger
	const sessions = 2*MaxSessions + 1
	for i := range sessions {
		l.AddToSession(strconv.Itoa(i), 1)
	}
	l.AddToSession(strconv.Itoa(sessions-MaxSessions), 1)

	oldest, kept := l.Session("0"), l.Session(strconv.Itoa(sessions-MaxSessions))
	if oldest != 0 || kept != 2 {
		t.Errorf("the oldest session has %d, want 0; a recent one has %d, want 2", oldest, kept)
	}
}

func TestFailedSaveIsDueAgain(t *testing.T) {
	var l Ledger
	l.Apply(overflow(1, 1), time.Now())
	if l.Save(func([]byte) error { return errors.New("full") }) == nil || l.Unsaved() != Major {
		t.Errorf("after a failed save, the change is %d", l.Unsaved())
	}
	restart(t, &l)
	if l.Unsaved() != Unchanged {
		t.Errorf("after a save, the change is %d", l.Unsaved())
	}
}

func TestLoadSkipsReasonsOfLaterReleases(t *testing.T) {
	var l Ledger
	err := l.Load([]byte(`{"totals":[{"reason":"novel","count":5},{"reason":"too_large","count":2,"logged":1}]}`))
	unlogged := l.TakeUnlogged()
	if err != nil || len(unlogged) != 1 || unlogged[0].Reason != TooLarge || unlogged[0].Count != 1 {
		t.Errorf("got %+v, %v", unlogged, err)
	}
}
