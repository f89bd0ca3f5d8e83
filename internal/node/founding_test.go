package node_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/foxmq/foxmq/internal/node/recovery"
	"github.com/foxmq/foxmq/internal/store"
)

// TestThreeOfFourDisksAreLost: the ordered data comes back from the fourth member, whether it keeps
// running or starts last, and whether it has all events or only a checkpoint. The three others do
// not found a new cluster.
func TestThreeOfFourDisksAreLost(t *testing.T) {
	t.Run("the fourth runs on", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) { loseThree(t, 100, false) })
	})
	t.Run("the fourth starts last", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) { loseThree(t, 0, true) })
	})
	t.Run("it has only a checkpoint", func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) { loseThree(t, 100, true) })
	})
}

func loseThree(t *testing.T, keptEvents int, away bool) {
	d := newDurable(t, 4)
	if keptEvents > 0 {
		d.keep = -1
	}
	for i := range d.configs {
		d.configs[i].Limits.KeptEvents = keptEvents
	}
	d.boot(0, 1, 2, 3)
	d.load(0, 200, 0, 1, 2, 3)
	d.awaitCheckpoint(3)
	before, retained := d.agree(0, 0, 1, 2, 3), d.retained(3)
	for i := range 4 {
		if i < 3 || away {
			if err := d.halt(i); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i := range 3 {
		if _, err := store.SetAside(d.path(i), "lost"); err != nil {
			t.Fatal(err)
		}
	}
	d.boot(0, 1, 2)
	if away {
		for i := range 3 {
			d.awaitReason(i, "waiting for member 3 to found the cluster; start every member, or see foxmq found --help")
		}
		d.boot(3)
	}
	d.active(1, 0, 1, 2, 3)
	d.agree(before.Index, 0, 1, 2, 3)
	if got := d.retained(0); got != retained {
		t.Errorf("retained is %s, it was %s", got, retained)
	}
	d.load(100_000, 50, 0, 1, 2, 3)
	d.agree(before.Index+200, 0, 1, 2, 3)
}

// awaitReason waits until a member is not ready for that reason.
func (d *durable) awaitReason(i int, reason string) {
	d.t.Helper()
	eventually(d.t, reason, func() bool {
		_, got := d.members[i].node.Ready()
		return got == reason
	})
}

// found has a member found the cluster without the missing members, as soon as enough
// are connected.
func (d *durable) found(i int) {
	d.t.Helper()
	eventually(d.t, "enough are there to found the cluster", func() bool {
		_, err := d.members[i].node.Found()
		return err == nil
	})
}

// TestOperatorFoundsTheCluster: the operator's command is only accepted if enough members are
// connected, and the node is waiting to found the cluster.
func TestOperatorFoundsTheCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 4)
		d.boot(0, 1)
		d.awaitReason(0, "waiting for members 2, 3 to found the cluster; start every member, or see foxmq found --help")
		if _, err := d.members[0].node.Found(); err == nil {
			t.Error("two of four found a cluster")
		}
		d.boot(2)
		d.awaitReason(0, "waiting for member 3 to found the cluster; start every member, or see foxmq found --help")
		if without, err := d.members[0].node.Found(); err != nil || !slices.Equal(without, []int{3}) {
			t.Fatalf("founded without %d: %v", without, err)
		}
		d.load(0, 50, 0, 1, 2)
		if _, err := d.members[1].node.Found(); !errors.Is(err, recovery.ErrNotFounding) {
			t.Errorf("once more: %v", err)
		}
		d.boot(3)
		d.load(1000, 50, 3)
		d.agree(204, 0, 1, 2, 3)
	})
}
