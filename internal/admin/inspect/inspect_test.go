package inspect

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/replica"
)

// TestMergedTopsAreSorted compares the merging of each part's first keys with sorting all keys.
func TestMergedTopsAreSorted(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		n, direction := 1+r.IntN(60), 1-2*r.IntN(2)
		tops := slices.Repeat([]top{{n: n, direction: direction}}, 1+r.IntN(5))
		var all, got []key
		for i := range r.IntN(500) {
			all = append(all, key{r.Uint64N(3) << 7, "aab"[r.IntN(2) : 2+r.IntN(2)], strconv.Itoa(i)})
			part := &tops[r.IntN(len(tops))]
			part.add(all[i])
			part.trim()
		}
		var lists [][]byte
		for i := range tops {
			lists = append(lists, encodeKeys(tops[i].sorted()))
		}
		for _, part := range mergeKeys(lists, n, direction) {
			got, tops[part].keys = append(got, tops[part].keys[0]), tops[part].keys[1:]
		}
		slices.SortFunc(all, func(a, b key) int { return direction * a.compare(b) })
		if want := all[:min(n, len(all))]; !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
	if got := mergeKeys([][]byte{{200, 1}, {0, 9}}, 10, 1); !slices.Equal(got, []int{1, 1, 0}) {
		t.Errorf("malformed keys: %v", got)
	}
}

// timedState measures how long each call of Do takes.
type timedState struct {
	State
	longest time.Duration
}

func (*timedState) Restored() bool { return true }

func (s *timedState) Do(f func(*replica.Machine)) error {
	start := time.Now()
	f(nil)
	s.longest = max(s.longest, time.Since(start))
	return nil
}

func TestStreamDoesNotWaitForAWalk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := &timedState{}
		c := New(Config{State: state, Members: rpc.New(rpc.Config{})})
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		visited := 0
		err := c.walk(ctx, func(_ *replica.Machine, goOn func() bool) {
			for ; goOn(); visited++ {
				time.Sleep(time.Microsecond)
			}
		}, nil)
		if !errors.Is(err, context.DeadlineExceeded) || visited < 100_000 ||
			state.longest > stepTime+stride*time.Microsecond {
			t.Errorf("%d visited, in steps of up to %v: %v", visited, state.longest, err)
		}
	})
}

func TestPeersCannotAskForTooMuch(t *testing.T) {
	l := New(Config{Members: rpc.New(rpc.Config{})}).clients
	for _, p := range []Paging{{}, {Page: -1, Limit: -1}, {Page: math.MaxInt, Limit: 2}} {
		if _, err := l.selectKeys(t.Context(), &ClientQuery{Paging: p}); err == nil {
			t.Errorf("%+v is answered", p)
		}
	}
	for _, e := range []excerpt{{Skip: -1}, {Take: -1}, {Skip: math.MaxInt, Take: 1}} {
		if _, err := l.readRows(t.Context(), &e); err == nil {
			t.Errorf("%+v is answered", e)
		}
	}
	keys := make([]key, maxDepth)
	for ticket := range uint64(10) {
		l.keep(&keptSelection{ticket, keys})
	}
	if len(l.kept) != maxKept/maxDepth || l.take(9) == nil {
		t.Errorf("%d selections are kept", len(l.kept))
	}
}
