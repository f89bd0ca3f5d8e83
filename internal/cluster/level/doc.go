// Package level decides when a cluster upgrades the behaviour of the replicated machine.
//
// Every member must compute the same state from the same stream, so the state machine's behaviour has a version, its level. A program that
// supports a new level keeps to the old behaviour until all members have agreed to change. They agree with a transaction that carries a
// signed level promise of every member, checked by [PromisesSuffice]. From the transaction's index on, the state machine is at the new
// level everywhere.
//
// A [Tracker] tracks which levels the other members support, and so when this member may sign its promise. A promise is
// binding until it expires. Before signing one, a member must keep older programs from starting on its data directory.
//
// The package is pure: times are passed as arguments. Its caller is internal/node, the transaction is replica.Rise, and
// docs/decisions/0007-machine-levels.md gives the reasons.
package level

import (
	"errors"
	"time"
)

// The machine levels. docs/disk.md lists what each one brings. No release has run at the numbers between the first two.
const (
	First  = 1 // of release 2afcfe3
	Queues = 6 // of release 0058777: queues, direct messages, history, receipts, bridges, users of the cluster
	Shares = 7 // shares and quotas, queues that refuse, reports of progress, bridges that refresh and send again

	Highest = Shares // the highest level that this program supports
)

// ErrUnsupported means that the cluster has risen to a machine level that this program does not support.
var ErrUnsupported = errors.New("the cluster is at a higher machine level than this foxmq speaks; use a newer one")

// Lifetime is how long a signed promise is valid, in ns of consensus time.
const Lifetime = int64(time.Minute)
