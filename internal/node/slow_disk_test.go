package node_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/store/faultfs"
)

// TestHungSyncInTheBackground: while a background sync of one node's log hangs, all nodes keep
// ordering, including that node's own messages.
func TestHungSyncInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 4)
		d.onFaultyDisks(store.Flush, 5)
		d.flight = 20
		d.boot(d.all()...)
		end := d.publish(0, d.all()...)
		hung, release := d.holdSyncs(nil, 0)
		t.Cleanup(release)
		<-hung
		d.awaitRounds(votingRounds, d.all()...)
		d.awaitMore(100, d.all()...)
		release()
		end()
		d.awaitApplied()
		d.agree(0, d.all()...)
	})
}

// TestHungSyncBeforeAnEvent: while the sync before one node's next event hangs, its own messages
// wait and the others' do not. Afterwards all are ordered.
func TestHungSyncBeforeAnEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 4)
		d.onFaultyDisks(store.Sync, 6)
		d.boot(d.all()...)
		end := d.publish(0, d.all()...)
		d.awaitMore(1, d.all()...)
		hung, release := d.holdSyncs(nil, 0)
		t.Cleanup(release)
		<-hung
		d.awaitMore(200, 1, 2, 3)
		before := d.members[0].published()
		d.awaitMore(200, 1, 2, 3)
		if after := d.members[0].published(); after != before {
			t.Errorf("%d messages of a node whose disk hangs were ordered", after-before)
		}
		release()
		d.awaitMore(1, 0)
		end()
		d.awaitApplied()
		d.agree(0, d.all()...)
	})
}

// holdSyncs makes syncs of the members' logs hang until release is called. They then fail with
// outcome, or succeed if it is nil. hung is closed when a sync hangs.
func (d *durable) holdSyncs(outcome error, members ...int) (hung <-chan struct{}, release func()) {
	first, held := make(chan struct{}), make(chan struct{})
	begin := sync.OnceFunc(func() { close(first) })
	for _, i := range members {
		d.logs[i].SetHook(func(op faultfs.Op) error {
			if op.Kind == faultfs.Sync {
				begin()
				<-held
				return outcome
			}
			return nil
		})
	}
	return first, sync.OnceFunc(func() { close(held) })
}

// awaitApplied waits until each member has applied everything that was published on it.
func (d *durable) awaitApplied() {
	d.t.Helper()
	for i, m := range d.members {
		eventually(d.t, fmt.Sprintf("node %d has applied all", i), func() bool {
			return m.node.Status().PoolCount == 0
		})
	}
}

// awaitRounds waits until each of the members takes part and has decided that many more rounds.
func (d *durable) awaitRounds(count uint64, members ...int) {
	d.t.Helper()
	for _, i := range members {
		eventually(d.t, fmt.Sprintf("node %d takes part", i), func() bool {
			return d.members[i].node.Status().State == "active"
		})
		from := d.members[i].node.Status().Round
		eventually(d.t, fmt.Sprintf("node %d decides rounds", i), func() bool {
			return d.members[i].node.Status().Round >= from+count
		})
	}
}
