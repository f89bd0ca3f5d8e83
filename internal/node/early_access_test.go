package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/node"
)

// Member 3 founds the cluster as soon as it has met all members. Member 0 has met no other one by then.
func TestEarlyClientsStayWhileTheMembersMayStillMeet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 4)
		d.configs[0].DispatchesLocally = true
		d.configs[0].Prove = true
		expectAfter := func(wait time.Duration, want node.EarlyAccess) {
			t.Helper()
			time.Sleep(wait)
			if got := d.members[0].node.EarlyAccess(); got != want {
				t.Fatalf("after %v more, the access is %d, want %d", wait, got, want)
			}
		}

		d.boot(0)
		expectAfter(4*time.Second, node.AccessByFiles)

		stop := d.members[0].stop
		d.members[0].stop = nil // so that boot connects nobody to it
		d.boot(1, 2, 3)
		d.members[0].stop = stop
		d.connect(0, 3)
		expectAfter(4*time.Second, node.NoEarlyAccess)

		// The others never come, so the member cannot tell this cluster from an earlier one.
		d.halt(1)
		d.halt(2)
		expectAfter(2*time.Second, node.AccessRevoked)
	})
}
