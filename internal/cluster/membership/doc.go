// Package membership has the rules by which the members of a cluster change while it runs.
//
// The members are a [List]. A [Poll], which is part of the replicated state, collects approvals of the next list and decides
// on one. The graph then ends with the next round at which members compare their states. Their votes on that round make a
// [Change], with which the new list begins another epoch (package epoch) on the same state.
//
// The package is pure: times are passed as arguments. Its callers are internal/replica, internal/node and internal/sim.
// docs/decisions/0009-members.md explains why this is safe.
package membership

import (
	"errors"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// Level is the machine level from which on members can change.
const Level = level.Queues

// ErrRemoved means that a node is in an earlier list only.
var ErrRemoved = errors.New("this node was removed from the cluster")
