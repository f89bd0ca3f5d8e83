package access

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// with returns the digests of a node that has same-access, and this content in one part.
func with(part Part, content string) Digests {
	c := Content{}
	for p := range partCount {
		c[p] = []byte("usual")
	}
	c[part] = []byte(content)
	return c.Digests()
}

func reports(all ...Digests) Reports {
	r := Reports{}
	for member, d := range all {
		r[member] = d
	}
	return r
}

var (
	usual   = with(Permissions, "usual")
	changed = with(Permissions, "changed")
	open    = with(Permissions, "")
	older   = usual[:32] // of release 0.4.0
)

func TestEachPartIsCompared(t *testing.T) {
	onlyForbid := []Part{Permissions, RevocationLists, BindClientIDs, UnlistedNames}
	for part := range partCount {
		enforced := part < UserNames || part == UnlistedNames
		for _, odd := range []Digests{with(part, ""), with(part, "other")} {
			v, _ := Judge(odd, reports(usual, usual, usual, odd), 4)
			if !slices.Equal(v.Differing, []Part{part}) || slices.Contains(v.Enforced, part) != enforced {
				t.Errorf("a follower with other %s: %+v", part, v)
			}

			var lacking []int
			if odd.of(part) == empty && slices.Contains(onlyForbid, part) {
				lacking = []int{0}
			}
			got := fmt.Sprint(Differences(reports(odd, usual, usual, usual)))
			if got != fmt.Sprintf("[{%s [1 2 3] [0] %v}]", part, lacking) {
				t.Errorf("a member with other %s: %s", part, got)
			}
		}
	}
}

func TestOlderReleaseDoesNotDifferInUnlistedNames(t *testing.T) {
	of060 := usual[:int(UnlistedNames)*len(digest{})]
	if found := Differences(reports(usual, of060, of060, of060)); found != nil {
		t.Errorf("members differ: %v", found)
	}
	if v, _ := Judge(usual, reports(of060, of060, of060, of060), 4); v.Differing != nil {
		t.Errorf("a follower differs: %+v", v)
	}
}

func TestJudge(t *testing.T) {
	lax := with(SameAccess, "")
	for name, test := range map[string]struct {
		own            Digests
		members        Reports
		warns, refuses bool
	}{
		"a liar shuts nobody out":        {usual, reports(usual, usual, open), false, false},
		"a liar lets nobody in":          {open, reports(usual, usual, open), true, true},
		"a liar cannot demand it":        {lax, reports(lax, lax, lax, changed), false, false},
		"a liar cannot waive it":         {open, reports(usual, usual, Digests{1}), true, true},
		"half of the members changed":    {usual, reports(usual, usual, changed, changed), true, false},
		"the others agree on nothing":    {usual, reports(usual, open, changed), true, false},
		"older members":                  {usual, reports(older, older, older, usual), false, false},
		"older members with other rules": {open, reports(older, older, older, usual), true, false},
		"stricter, without same-access":  {usual, reports(open[:32], open[:32], open[:32]), false, false},
		"stricter, with same-access":     {usual, reports(open, open, open), true, true},
	} {
		v, decided := Judge(test.own, test.members, 4)
		if !decided || (v.Differing != nil) != test.warns || (v.Enforced != nil) != test.refuses {
			t.Errorf("%s: %+v", name, v)
		}
	}

	if found := Differences(reports(usual, older, nil, usual)); found != nil {
		t.Errorf("unknown parts differ: %v", found)
	}
}

func TestGate(t *testing.T) {
	var g Gate
	now := time.Unix(0, 0)
	same, other, few := reports(usual, usual, usual), reports(changed, changed, changed), reports(usual, usual)

	// A verdict from before it has caught up earns a follower no grace.
	for i, step := range []struct {
		after   time.Duration
		members Reports
		refusal string
	}{
		{0, few, "waiting"},
		{0, same, ""},
		{0, other, "permissions; copy its files from foxmq setup --follower"},
		{time.Hour, few, "permissions"},
		{0, same, ""},
		{time.Hour, reports(changed, changed), ""},
		{time.Hour, other, ""},
		{grace - 1, other, ""},
		{1, few, "permissions"},
		{0, same, ""},
	} {
		now = now.Add(step.after)
		s := g.Check(func() Facts {
			return Facts{Own: usual, Reports: step.members, Members: 4, CaughtUp: i > 1, Now: now}
		})
		if !strings.Contains(s.Refusal, step.refusal) || step.refusal == "" && s.Refusal != "" {
			t.Errorf("step %d: %+v", i, s)
		}
	}
}

func TestExchangeSendsOnlyAfterAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent, serial atomic.Uint64
		var rolledBack atomic.Bool
		var own atomic.Pointer[Digests]
		own.Store(&usual)

		e := &Exchange{
			Own:   func() Digests { return *own.Load() },
			Links: func() []Link { return []Link{{Member: 1, Serial: serial.Load()}} },
			Send: func(context.Context, int, Digests) error {
				if rolledBack.Load() {
					return ErrUnsupported
				}
				sent.Add(1)
				return nil
			},
		}
		e.Receive(1, usual)
		e.Receive(2, open) // not connected
		go e.Run(t.Context())

		expect := func(sends uint64, differences int) {
			t.Helper()
			time.Sleep(2 * longestRetry)
			if sent.Load() != sends || len(e.Differences()) != differences {
				t.Fatalf("%d sends, and the differences %v", sent.Load(), e.Differences())
			}
		}
		expect(1, 0)
		own.Store(&changed)
		expect(2, 1)
		serial.Add(1)
		expect(3, 1)

		rolledBack.Store(true)
		serial.Add(1)
		expect(3, 0)
		rolledBack.Store(false)
		expect(4, 1)
	})
}
