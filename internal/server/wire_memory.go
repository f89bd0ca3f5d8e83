package foxmq

import (
	"cmp"
	"context"

	"go.uber.org/zap"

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
// several of them hold the same events.
const (
	queuedPart    = 6
	incomingPart  = 16
	pendingPart   = 32
	historyPart   = 8
	gossipPart    = 16
	followersPart = 8
	unorderedPart = 32
)

// memoryLimit returns the node's memory: the setting, or else what the main program has found.
func (o *Options) memoryLimit(machine platform.Platform) memory.Limit {
	if o.MaxMemory == 0 {
		return machine.MemoryLimit()
	}
	return memory.Limit{Bytes: int64(o.MaxMemory), Source: memory.FromSetting}
}

func defaultOptions() *Options {
	var defaults Options
	_ = defaults.resolve() // the defaults are valid
	return &defaults
}

// leastBuffer returns the size of a buffer in which small messages can pass the largest one.
func leastBuffer(maxPacketSize int) int { return (maxPacketSize + messageOverhead) * 3 / 2 }

// warnOfBuffers warns of the buffers that the operator has set too high for the node's memory. Their
// defaults are fitted to it by limits.updateBroker.
func (o *Options) warnOfBuffers(limit memory.Limit, log *zap.Logger) {
	defaults := defaultOptions()
	least := leastBuffer(o.MaxPacketSize)
	check := func(name string, value, usual int) {
		if value != usual && value > limit.Fit(value, 4, least) {
			log.Warn(name+" is more than a quarter of the node's memory, which may run out",
				zap.Int64("memory", limit.Bytes), zap.String("hint", "leave it unset, and it is fitted to the memory"))
		}
	}
	check("max-queued-bytes-total", o.MaxQueuedBytesTotal, defaults.MaxQueuedBytesTotal)
	check("max-pending-bytes", o.MaxPendingBytes, defaults.MaxPendingBytes)
}

// followMemory passes changes of the machine's limit on to the gauge and the large buffers, until
// ctx ends.
func (i *instance) followMemory(ctx context.Context) {
	if i.machine.Memory == nil {
		return
	}

	capacity.Resizer{
		Gauge:  i.memory,
		Read:   func() memory.Limit { return i.options.memoryLimit(i.machine) },
		Apply:  i.setMemory,
		Settle: func() { i.history.FitUnsaved(i.unsavedHistoryBytes()) },
	}.Run(ctx)
}

// setMemory applies a new limit. The node's loop reads it from the gauge.
func (i *instance) setMemory(limit memory.Limit) {
	i.server.limits.setMemory(limit)
	i.memory.SetLimit(limit)
	i.gossip.LimitBytes(i.gossipQueueBytes(), i.followerBytes())
	i.mesh.LimitBytes(i.unorderedBytes())
	if i.admin != nil {
		i.admin.FitMemory(limit)
	}
}

// unsavedHistoryBytes returns the limit on the history that waits for the disk.
func (i *instance) unsavedHistoryBytes() int64 {
	return int64(i.memory.Limit().Fit(history.DefaultUnsaved, historyPart, node.LargestEvent))
}

// followerBytes returns the memory for a member's connections to followers.
func (i *instance) followerBytes() int {
	return i.memory.Limit().Fit(gossip.DefaultFollowerBytes, followersPart, 1)
}

// gossipQueueBytes returns the limit on the messages that wait for one peer.
func (i *instance) gossipQueueBytes() int {
	return i.memory.Limit().Fit(gossip.DefaultQueueBytes, gossipPart, event.MaxMessage)
}

// unorderedBytes returns the limit on the unordered messages that wait for all links.
func (i *instance) unorderedBytes() int {
	return i.memory.Limit().Fit(unordered.DefaultBytes, unorderedPart, 2*unordered.MaxFrame)
}

// watchMemory measures the node's memory and disk until ctx ends.
func (i *instance) watchMemory(ctx context.Context) {
	capacity.Run(ctx, capacity.Config{
		Gauge:   i.memory,
		Heap:    cmp.Or[memory.Heap](i.machine.Heap, memory.GoHeap{}),
		Disk:    i.space,
		Node:    i.node,
		Clients: i.broker,
	})
}

// memoryUsage returns how much of its memory the node uses.
func (i *instance) memoryUsage() memory.Usage { return i.memory.Usage() }
