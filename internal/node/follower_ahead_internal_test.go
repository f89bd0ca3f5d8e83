package node

import (
	"testing"
	"time"
)

func TestLossIsRuledOutByAnswersOfConnectedMembers(t *testing.T) {
	var (
		silent  = inquiry{}
		kept    = inquiry{answered: true}
		awaited = inquiry{awaited: true}
		lost    = inquiry{answered: true, lostAt: time.Now()}
		earlier = inquiry{answered: true, lostAt: time.Now().Add(-lossCounts)}
	)

	for _, c := range []struct {
		name      string
		members   []inquiry
		connected int // the first so many
		want      bool
	}{
		{"one liar", []inquiry{kept, kept, kept, lost}, 4, true},
		{"one unsure, one down", []inquiry{kept, kept, awaited, silent}, 3, true},
		{"losses long ago", []inquiry{earlier, earlier, earlier, earlier}, 4, true},
		{"two in doubt", []inquiry{kept, kept, awaited, lost}, 4, false},
		{"only a liar may have answered", []inquiry{kept, silent, silent, silent}, 1, false},
		{"cut off before any answer", []inquiry{silent, silent, silent, silent}, 0, false},
		{"answers from before the outage", []inquiry{awaited, silent, kept, kept}, 1, false},
	} {
		l := losses{inquiries: c.members}
		if got := l.ruledOut(1, func(slot int) bool { return slot < c.connected }); got != c.want {
			t.Errorf("%s: a loss is ruled out: %v", c.name, got)
		}
	}
}
