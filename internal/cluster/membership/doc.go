// Package membership has the rules by which the members of a cluster change while it runs.
//
// The members are a [List]. A [Poll], which is part of the replicated state, collects approvals of the next list and decides on one. The
// graph then ends with the next round at which members compare their states. Their votes on that round form a [Change], with which the new
// list begins a new graph on the same state (package epoch).
//
// The package is pure: times are passed as arguments. Its callers are internal/replica, internal/node and internal/sim.
// docs/decisions/0009-members.md explains why this is safe.
package membership

import (
	"errors"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// Level equals level.Queues, from which on members can change.
const Level = level.Queues

// ErrRemoved means that a node was a member, but is not in the present list.
var ErrRemoved = errors.New("this node was removed from the cluster")
