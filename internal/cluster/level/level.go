// Package level decides when a cluster upgrades the behaviour of the replicated machine.
//
// Every member must compute the same state from the same stream, so the state machine's behaviour
// has a version, its level. A program that supports a new level keeps to the old behaviour until
// all members have agreed to change. They agree with a transaction that carries a signed level
// promise of every member, checked by [PromisesSuffice]. From the transaction's index on, the state
// machine is at the new level everywhere.
//
// A [Tracker] tracks which levels the other members support, and so when this member may sign its
// promise. A promise is binding until it expires. Before signing one, a member must keep older
// programs from starting on its data directory.
//
// The package is pure: times are passed as arguments. Its caller is internal/node, the transaction
// is command.Rise, and docs/internals/decisions/0007-machine-levels.md gives the reasons.
package level

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// ErrUnsupported means that the cluster has risen to a machine level that this program does
// not support.
var ErrUnsupported = errors.New("the cluster is at a higher machine level than this foxmq supports; use a newer one")

// Lifetime is how long a signed promise is valid, in ns of consensus time.
const Lifetime = int64(time.Minute)

// PromisesSuffice reports whether the promises suffice to raise a cluster of the given size to the
// level at the given consensus time. The promises must be sorted by creator. The function signed
// verifies a signature; it is called last because it is the slowest check.
//
// A member's promise may be missing only if a supermajority of the members has signed promises that
// each exclude all missing members. Every member that is not excluded must have signed a promise,
// because it must support the level.
func PromisesSuffice(
	members int,
	level uint64,
	now int64,
	promises []event.LevelPromise,
	signed func(*event.LevelPromise) bool,
) bool {
	quorum := event.Members(members).Quorum()
	if len(promises) < quorum || len(promises) > members {
		return false
	}
	next := 0
	for i := range promises {
		w := &promises[i]
		if w.Creator < next || w.Creator >= members || w.Level != level || w.Time > now || now-w.Time > Lifetime {
			return false
		}
		next = w.Creator + 1
	}
	missing := container.Indexes(members, func(member int) bool {
		return !slices.ContainsFunc(promises, func(p event.LevelPromise) bool { return p.Creator == member })
	})
	if countExcluding(promises, missing) < quorum {
		return false
	}
	return !slices.ContainsFunc(promises, func(p event.LevelPromise) bool { return !signed(&p) })
}

// countExcluding counts the promises that exclude all of the missing members.
func countExcluding(promises []event.LevelPromise, missing []int) int {
	return container.Count(promises, func(p event.LevelPromise) bool {
		return !slices.ContainsFunc(missing, func(m int) bool { return !slices.Contains(p.Without, m) })
	})
}

// TooLow returns the error for a feature that the state machine's level does not have yet. The
// client asked for the feature by this name.
func TooLow(feature uint64, name string) error {
	return fmt.Errorf("%.200s needs machine level %d; upgrade all nodes", name, feature)
}
