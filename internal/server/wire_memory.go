package server

import (
	"cmp"
	"context"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/capacity"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/unordered"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// On a small node, each buffer gets only a part of the memory. They are seldom full together, and
// several of them hold the same events. Settings.Apply sizes those of the broker and the pool.
const (
	historyPart   = 8
	gossipPart    = 16
	followersPart = 8
	unorderedPart = 32
)

// memoryLimit returns the node's memory: the setting, or else what the main program has found.
func (c *Config) memoryLimit(machine platform.Platform) memory.Limit {
	if c.MaxMemory == 0 {
		return machine.MemoryLimit()
	}
	return memory.Limit{Bytes: int64(c.MaxMemory), Source: memory.FromSetting}
}

// followMemory passes changes of the machine's limit on to the gauge and the large buffers, until
// ctx ends.
func (i *Instance) followMemory(ctx context.Context) {
	if i.machine.Memory == nil {
		return
	}

	capacity.Resizer{
		Gauge:  i.memory,
		Read:   func() memory.Limit { return i.config.memoryLimit(i.machine) },
		Apply:  i.setMemory,
		Settle: func() { i.history.FitUnsaved(i.unsavedHistoryBytes()) },
	}.Run(ctx)
}

// setMemory applies a new limit. The node's loop reads it from the gauge.
func (i *Instance) setMemory(limit memory.Limit) {
	i.config.Settings.SetMemory(limit)
	i.memory.SetLimit(limit)
	i.gossip.LimitBytes(i.gossipQueueBytes(), i.followerBytes())
	i.mesh.LimitBytes(i.unorderedBytes())
	if i.admin != nil {
		i.admin.FitMemory(limit)
	}
}

// unsavedHistoryBytes returns the limit on the history that waits for the disk.
func (i *Instance) unsavedHistoryBytes() int64 {
	return int64(i.memory.Limit().Fit(history.DefaultUnsaved, historyPart, node.LargestEvent))
}

// followerBytes returns the memory for a member's connections to followers.
func (i *Instance) followerBytes() int {
	return i.memory.Limit().Fit(gossip.DefaultFollowerBytes, followersPart, 1)
}

// gossipQueueBytes returns the limit on the messages that wait for one peer.
func (i *Instance) gossipQueueBytes() int {
	return i.memory.Limit().Fit(gossip.DefaultQueueBytes, gossipPart, event.MaxMessage)
}

// unorderedBytes returns the limit on the unordered messages that wait for all links.
func (i *Instance) unorderedBytes() int {
	return i.memory.Limit().Fit(unordered.DefaultBytes, unorderedPart, 2*unordered.MaxFrame)
}

// watchMemory measures the node's memory and disk until ctx ends.
func (i *Instance) watchMemory(ctx context.Context) {
	capacity.Run(ctx, capacity.Config{
		Gauge:   i.memory,
		Heap:    cmp.Or[memory.Heap](i.machine.Heap, memory.GoHeap{}),
		Disk:    i.space,
		Node:    i.node,
		Clients: i.broker,
	})
}

// memoryUsage returns how much of its memory the node uses.
func (i *Instance) memoryUsage() memory.Usage { return i.memory.Usage() }
