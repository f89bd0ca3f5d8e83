package agents

import (
	"strings"
	"testing"
	"time"
)

// The checker must accept what the contract allows, and name each kind of broken promise.
func TestCheck(t *testing.T) {
	at := func(call, ret time.Duration, op Op) *Op {
		op.Call, op.Return = call, ret
		return &op
	}
	first, unknown := Op{Kind: write, If: absent, Value: "a", Version: "7"}, Op{Kind: write, If: absent, Value: "a"}
	readFirst, readNothing := Op{Kind: read, Value: "a", Version: "7"}, Op{Kind: read, Version: absent}
	lost := Op{Kind: write, If: absent, Value: "b", Version: "7", Failed: true}
	held, released := Op{Kind: grant, Token: 5, Until: 10}, Op{Kind: release, Token: 5}
	next, fenced := Op{Kind: grant, Token: 6, Until: 30}, Op{Kind: write, Token: 5, Value: "f", Version: "9"}
	late := fenced
	late.Late = true
	for _, test := range []struct {
		name string
		ops  []*Op
		seen string // a payload that was delivered at time 5, with version 7
		want string // the beginning of the only fault
	}{
		{"one winner", []*Op{at(1, 4, first), at(1, 2, lost), at(5, 6, readFirst)}, "a", ""},
		{
			"two winners",
			[]*Op{at(1, 4, first), at(1, 4, Op{Kind: write, If: absent, Value: "b", Version: "8"})},
			"",
			"not linearizable",
		},
		{"no winner", []*Op{at(1, 2, lost)}, "", "not linearizable"},
		{"stale read", []*Op{at(1, 2, first), at(3, 4, readNothing)}, "", "not linearizable"},
		{"unknown, without effect", []*Op{at(1, never, unknown), at(8, 9, readNothing)}, "", ""},
		{"unknown, with effect", []*Op{at(1, never, unknown), at(2, 3, readNothing), at(8, 9, lost)}, "", ""},
		{"unknown, delivered and undone", []*Op{at(1, never, unknown), at(8, 9, readNothing)}, "a", "not linearizable"},
		{"delivered although refused", []*Op{at(1, 2, first), at(3, 4, lost)}, "b", "refused but published"},
		{"handover", []*Op{at(1, 2, held), at(3, 4, fenced), at(10, 13, released), at(1, 12, next)}, "", ""},
		{
			"handover without release",
			[]*Op{at(1, 2, held), at(20, 21, released), at(1, 12, next)},
			"",
			"not linearizable",
		},
		{"handover within the lease", []*Op{at(1, 2, held), at(1, never, released), at(1, 9, next)}, "", "two holders"},
		{
			"old token",
			[]*Op{at(1, 2, held), at(1, never, released), at(1, 12, next), at(13, 14, fenced)},
			"",
			"not linearizable",
		},
		{
			"token of an earlier connection",
			[]*Op{at(1, 2, held), at(1, 14, released), at(13, 14, late)},
			"",
			"published with a lost claim",
		},
		{"repeated token", []*Op{at(1, 2, held), at(10, 11, released), at(12, 13, held)}, "", "not linearizable"},
		{"token below the floor", []*Op{at(1, 2, Op{Kind: grant, Token: 4})}, "", "not linearizable"},
		{
			"timer",
			[]*Op{at(1, 2, Op{Kind: timer, Value: "a", Delay: 4}), at(3, 4, readNothing), at(6, 7, readFirst)},
			"a",
			"",
		},
		{"early timer", []*Op{at(1, 2, Op{Kind: timer, Value: "a", Delay: 5})}, "a", "fired early"},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := History{Ops: map[string][]*Op{"key": test.ops}}
			if test.seen != "" {
				h.Seen = map[string]Op{test.seen: {Version: "7", Return: 5}}
			}
			got := strings.Join(h.Check(4, 0), "\n")
			if !strings.HasPrefix(got, test.want) || strings.Contains(got, "\n") || test.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestATimerMayBeEarlyByNoMoreThanTheClocksDiffer(t *testing.T) {
	for skew, faults := range map[time.Duration]int{13: 1, 14: 0} {
		set := &Op{Kind: timer, Value: "a", Call: 1, Return: 2, Delay: 100}
		h := History{Ops: map[string][]*Op{"key": {set}}, Seen: map[string]Op{"a": {Version: "7", Return: 87}}}
		if got := h.Check(0, skew); len(got) != faults {
			t.Errorf("14 ns early, with clocks %v apart: %q", skew, got)
		}
	}
}
