package drain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker"
)

// fakeNode has 100 clients, and is its own Pass.
type fakeNode struct {
	movable     int
	others      []Load
	unready     atomic.Bool
	unconfirmed error
	went        map[string]int
}

func (*fakeNode) LimitTo(func(broker.Candidate) bool) {}

func (n *fakeNode) Count() (movable, spared int) { return n.movable, 0 }

func (n *fakeNode) Returned() int { return 1 }

func (n *fakeNode) Shed(most int, redirect broker.Redirect) (int, error) {
	for range most {
		reference, _ := redirect(clientOf("mqtt"))
		n.went[reference]++
	}
	return most, nil
}

func (n *fakeNode) run(t *testing.T) *Rebalancer {
	n.went = map[string]int{}
	r := NewRebalancer(Node{
		Load:    func() Load { return load("me", 100) },
		Others:  func(context.Context) []Load { return slices.Clone(n.others) },
		Ready:   func() (bool, string) { return !n.unready.Load(), "no quorum" },
		Confirm: func(context.Context) error { return n.unconfirmed },
		NewPass: func(bool) (Pass, error) { return n, nil },
		Log:     zap.NewNop(),
	})
	go r.Run(t.Context())
	return r
}

func TestRebalanceFillsEmptierNodesToTheMean(t *testing.T) {
	unready, small := load("unready", 0), load("small", 0)
	unready.Ready = false
	small.MaxConnections = 10

	for name, test := range map[string]struct {
		movable int
		others  []Load
		want    string
	}{
		"uneven":         {100, []Load{load("a", 60), load("b", 40), load("c", 0)}, "map[b:10 c:40]"},
		"nearly even":    {100, []Load{load("a", 99)}, "map[]"},
		"below the mean": {100, []Load{load("a", 500), load("b", 0)}, "map[]"},
		"alone":          {100, nil, "map[]"},
		"most must stay": {3, []Load{load("a", 0)}, "map[a:3]"},
		"one is unready": {100, []Load{load("a", 0), unready}, "map[a:50]"},
		"little room":    {100, []Load{small}, "map[small:8]"},
		"false reports":  {100, []Load{load("\x00", 0), load("a", -1000), load("b", 1<<62)}, "map[:50]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &fakeNode{movable: test.movable, others: test.others}
			r := n.run(t)
			plan, _ := r.Start(t.Context(), Request{Rate: 7, DryRun: true})
			r.Start(t.Context(), Request{Rate: 7})

			time.Sleep(time.Minute)
			if p := r.Progress(); p.Running || p.Sent != plan.Planned || fmt.Sprint(n.went) != test.want {
				t.Errorf("%s: %+v, and clients went to %v, want %s", name, p, n.went, test.want)
			}
		})
	}
}

func TestRebalanceEndsEarly(t *testing.T) {
	for problem, end := range map[string]func(*fakeNode, *Rebalancer){
		"stopped":   func(_ *fakeNode, r *Rebalancer) { r.Stop() },
		"no quorum": func(n *fakeNode, _ *Rebalancer) { n.unready.Store(true) },
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &fakeNode{movable: 100, others: []Load{load("a", 0)}}
			r := n.run(t)
			r.Start(t.Context(), Request{Rate: 10})
			time.Sleep(1500 * time.Millisecond)
			if _, err := r.Start(t.Context(), Request{Rate: 10}); !errors.Is(err, ErrRunning) {
				t.Errorf("a second rebalance: %v", err)
			}

			end(n, r)
			time.Sleep(time.Minute)
			p := r.Progress()
			if p.Running || p.Sent != 20 || p.Returned != 1 || !strings.Contains(p.Problem, problem) {
				t.Errorf("%s: %+v", problem, p)
			}
		})
	}
}

func TestRebalanceNeedsAQuorum(t *testing.T) {
	n := &fakeNode{movable: 100, others: []Load{load("a", 0)}, unconfirmed: errors.New("nothing is being ordered")}
	if _, err := n.run(t).Start(t.Context(), Request{Rate: 10}); !errors.Is(err, ErrNotReady) {
		t.Errorf("got %v", err)
	}
}
