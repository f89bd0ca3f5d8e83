package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// A new cluster has no data that an older program might need to read. So it is raised at once to the highest level that all members
// support, and its nodes become ready after that. A node that has lost its disk also looks new, but the other members keep their
// usual delay.

const (
	// youthLasts is how long a node of a newly founded cluster waits for the level to be raised, in ns.
	youthLasts = int64(5 * time.Second)
	// youthConnects is how much of that time the node waits for members that are not connected yet.
	youthConnects = int64(2 * time.Second)
	// youthAsks is how often the node asks its peers for their levels meanwhile.
	youthAsks = 100 * time.Millisecond
)

// youth tracks whether the cluster may be new.
type youth struct {
	young bool         // nothing was stored when the node started
	met   atomic.Int64 // when the node first asked its peers after the cluster was founded; 0: not yet
	whole atomic.Bool  // the node has asked its peers while all were connected
}

// meet asks all peers for their levels. For a new cluster it also records whether all were connected when the asking began.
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

// rising reports whether the level of a new cluster is about to be raised.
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

// pause returns the time until the peers are asked again: the usual pause, or less in a new cluster.
func (v *levels) pause(otherwise time.Duration) time.Duration {
	if v.rising() {
		return min(otherwise, youthAsks)
	}
	return otherwise
}
