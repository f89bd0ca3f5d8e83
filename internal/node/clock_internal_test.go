package node

import (
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// TestCompareClocks: the clock is compared with the median of the known clocks, if enough are
// known, and a wrong clock is logged once.
func TestCompareClocks(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	var c clockSkew
	for i, step := range []struct {
		others string // by how much they are ahead; ? does not say
		want   string
		lines  int // in the log so far
	}{
		{"1s 2s 3s", "-2s", 0},
		{"720h -1s 1s", "-1s", 0}, // one is wrong
		{"30s 31s 32s", "-31s", 1},
		{"30s 31s ?", "-30s", 1},
		{"30s ? ?", "", 1},
		{"7s 7s 7s", "-7s", 1}, // not well yet
		{"4s 4s 4s", "-4s", 2},
		{"-11s -12s 0s", "0s", 2}, // of two in the middle the later one
		{"-11s -12s -13s", "11s", 3},
	} {
		c.compare(parseClocks(t, step.others), 3, zap.New(core))
		got := ""
		if ahead := c.ahead.Load(); ahead != nil {
			got = ahead.String()
		}
		if got != step.want || logs.Len() != step.lines {
			t.Errorf("step %d: %s ahead with %d lines in the log, want %s with %d",
				i, got, logs.Len(), step.want, step.lines)
		}
	}
}

// parseClocks reads durations; ? is nil, as is this node's own, which is last.
func parseClocks(t *testing.T, text string) (all []*time.Duration) {
	t.Helper()
	for word := range strings.FieldsSeq(text) {
		if word == "?" {
			all = append(all, nil)
			continue
		}
		d, err := time.ParseDuration(word)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, &d)
	}
	return append(all, nil)
}
