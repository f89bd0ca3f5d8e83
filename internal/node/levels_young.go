package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// A new cluster has no data that an older program would have to read. So it rises at once to the highest level that all members
// support, and its nodes are ready after that. A node that has lost its disk looks new, too, but the other members do not rise
// at once.

const (
	// youthLasts is how long a node of a new cluster waits for the rise, in ns, once the cluster is founded.
	youthLasts = int64(5 * time.Second)
	// youthConnects is how much of that time it waits for members that it has no connection to yet.
	youthConnects = int64(2 * time.Second)
	// youthAsks is how often it asks its peers for their levels meanwhile.
	youthAsks = 100 * time.Millisecond
)

// youth tracks whether the cluster may be new.
type youth struct {
	young bool         // nothing was stored when the node started
	met   atomic.Int64 // when it first had asked its peers in a founded cluster; 0: not yet
	whole atomic.Bool  // it has asked while all were connected
}

// meet asks all peers, and records how many could answer. Those that connect meanwhile do not count.
func (v *levels) meet(ctx context.Context) error {
	p := v.node.picture.Load()
	whole := int(v.node.connected.Load())+1 >= len(v.node.peers)
	founded := whole || p != nil && !p.Founding && v.node.Quorum()
	err := v.askAll(ctx)
	if v.young && founded {
		v.whole.CompareAndSwap(false, whole)
		v.met.CompareAndSwap(0, v.node.cfg.Now())
	}
	return err
}

// rising reports whether a new cluster is about to rise.
func (v *levels) rising() bool {
	if !v.young || v.node.Level() >= level.Highest {
		return false
	}
	met, now := v.met.Load(), v.node.cfg.Now()
	if met == 0 || now >= met+youthLasts {
		return met == 0
	}
	awaited := !v.whole.Load() && now < met+youthConnects
	v.mu.Lock()
	defer v.mu.Unlock()
	next, _ := v.roster.Next(now)
	return next > v.node.Level() || awaited
}

// pause returns the time until the peers are asked again, normally as long as given.
func (v *levels) pause(otherwise time.Duration) time.Duration {
	if v.rising() {
		return min(otherwise, youthAsks)
	}
	return otherwise
}
