package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/node"
)

// newLocalDispatcher returns a new cluster of four, none of which runs. Member 0 dispatches locally.
func newLocalDispatcher(t *testing.T) *durable {
	d := newDurable(t, 4)
	d.configs[0].DispatchesLocally = true
	d.configs[0].Prove = true
	return d
}

// A peer founds the cluster as soon as it has met all members, which need not have met each other.
func TestAFounderDoesNotShowAnEarlierCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newLocalDispatcher(t)
		d.boot(0)
		first := d.members[0].node
		eventually(t, "member 0 serves its clients", func() bool { return first.EarlyAccess() == node.AccessByFiles })

		d.boot(1, 2, 3)
		d.disconnect(0, 1) // no time has passed, so no message has
		d.disconnect(0, 2)
		d.awaitReason(3, "")

		time.Sleep(time.Second)
		if got := first.EarlyAccess(); got != node.NoEarlyAccess {
			t.Errorf("the access is %d, want that new clients wait and the others stay", got)
		}
	})
}

func TestAClusterThatWasFoundedWithoutAMemberEndsItsEarlyAccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newLocalDispatcher(t)
		d.boot(1, 2, 3)
		d.found(1)
		d.load(0, 1, 1)
		d.halt(2)
		d.halt(3)

		d.boot(0)
		late := d.members[0].node
		eventually(t, "member 0 closes its clients", func() bool { return late.EarlyAccess() == node.AccessRevoked })
	})
}
