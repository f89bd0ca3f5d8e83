package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/node/liveness"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// The members bound the state by their own memory, not by a follower's. So a follower that runs out
// stops taking events. If that lasts, package liveness closes its clients.

// tooLittleMemory is the reason that Ready gives meanwhile.
const tooLittleMemory = liveness.TooLittleMemory

const (
	// overdraftPart: the gauge includes room for garbage, so a follower goes on until it shows this
	// part more than the limit. By then, refusing clients has not helped.
	overdraftPart = 8
	// loadedRecord is about the least memory that a record takes besides its value, in bytes.
	loadedRecord = 128
	// largeStatePause is how long a follower waits before it fetches again a state that was too large.
	largeStatePause = 10 * time.Minute
)

// shortage is a flag that watchMemory and checkFits each set and clear for their own cause.
type shortage struct{ causes atomic.Int32 }

// Load reports whether any cause lasts.
func (s *shortage) Load() bool { return s.causes.Load() > 0 }

// watchMemory pauses the feed while the memory is overdrawn.
func (n *followerRole) watchMemory(ctx context.Context) error {
	gauge := n.cfg.Memory
	for overdrawn := false; gauge.Limit().Bytes > 0 && pace.Sleep(ctx, pace.Next(gauge.Pause())); {
		limit := gauge.Limit().Bytes
		switch used := gauge.Usage().Used; {
		case !overdrawn && used > limit+limit/overdraftPart:
			overdrawn = true
			n.beginShortage()
		case overdrawn && used < limit:
			overdrawn = false
			n.lacksMemory.causes.Add(-1)
			n.cfg.Logger.Info("this follower has enough memory again")
		}
	}
	return nil
}

// checkFits refuses a state that could not be loaded, or else every start would fail. It returns
// that error only when it is time for another try.
func (n *followerRole) checkFits(ctx context.Context, state checkpoint.Records) error {
	limit := n.cfg.Memory.Limit().Bytes
	if limit == 0 {
		return nil
	}

	var size int64
	err := state(func(_, value []byte) error {
		size += int64(len(value)) + loadedRecord
		return nil
	})
	if err != nil || size < limit/3*2 { // loading needs half as much again
		return err
	}

	n.beginShortage()
	pace.Sleep(ctx, largeStatePause)
	n.lacksMemory.causes.Add(-1)
	return errors.New(tooLittleMemory)
}

func (n *followerRole) beginShortage() {
	n.lacksMemory.causes.Add(1)
	n.cfg.Logger.Error(tooLittleMemory, zap.Int64("memory", n.cfg.Memory.Limit().Bytes))
}

// LacksMemory implements liveness.Node.
func (h *Host) LacksMemory() bool { return h.Node().lacksMemory.Load() }
