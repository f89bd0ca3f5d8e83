package liveness

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

type laggingFollower struct{ atomic.Int64 }

func (*laggingFollower) Highest() uint64      { return 7 }
func (f *laggingFollower) Lag() time.Duration { return time.Duration(f.Load()) }

func TestFollowerWithdrawsWhileItLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, follower := &member{world: &world{}}, &laggingFollower{}
		var dismissed atomic.Int32
		go New(Config{
			NodeTimeout: time.Second,
			Node:        node,
			Follower:    follower,
			Dismiss:     func(bool) { dismissed.Add(1) },
			Log:         zap.NewNop(),
		}).Run(t.Context())

		for _, step := range []struct {
			lag    time.Duration
			behind bool
		}{{2 * time.Second, false}, {leastFollowerLag, true}, {2 * time.Second, true}, {time.Second, false}} {
			follower.Store(int64(step.lag))
			time.Sleep(time.Second)
			node.change(func() {
				if v := node.verdict; v.Behind != step.behind || v.Lag != step.lag || v.Highest != 7 {
					t.Errorf("verdict %+v at a lag of %v", v, step.lag)
				}
			})
		}
		if dismissed.Load() != 1 {
			t.Errorf("the clients were closed %d times", dismissed.Load())
		}
	})
}

func (m *member) LacksMemory() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.noMemory
}

func TestFollowerWithdrawsWhileItLacksMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &member{world: &world{}}
		var dismissed atomic.Int32
		go New(Config{
			Node:     node,
			Follower: &laggingFollower{},
			Dismiss:  func(bool) { dismissed.Add(1) },
			Log:      zap.NewNop(),
		}).Run(t.Context())

		for i, step := range []struct {
			lacks  bool
			reason string
		}{{true, ""}, {false, ""}, {true, ""}, {true, TooLittleMemory}, {false, ""}} {
			node.mu.Lock()
			node.noMemory = step.lacks
			node.mu.Unlock()
			synctest.Sleep(shortagePatience)
			node.change(func() {
				if got := node.verdict.Withdrawn(); got != step.reason {
					t.Errorf("step %d: withdrawn for %q", i, got)
				}
			})
		}
		if dismissed.Load() != 1 {
			t.Errorf("the clients were closed %d times", dismissed.Load())
		}
	})
}
