package node_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/store/faultfs"
)

// TestAllLosePowerUnsynced: all computers lose power at once, and each keeps a different part of
// what it wrote since the last background sync. What was synced everywhere survives, and all
// continue with one stream.
func TestAllLosePowerUnsynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 4)
		d.onFaultyDisks(store.Flush, 3)
		for life := range scaled(2, 60) {
			d.boot(d.all()...)
			end := d.publish(life, d.all()...)
			d.awaitMore(200, d.all()...)
			synced := d.applied()
			d.awaitSync()
			d.awaitMore(200, d.all()...)
			d.awaitUnsynced(d.all()...)
			d.cutPower(d.all()...)
			end()
			d.boot(d.all()...)
			for _, why := range d.reunite() {
				t.Logf("life %d: %v", life, why)
			}
			for i := range d.members {
				d.assertKept(life, synced, i)
			}
			d.haltAll()
		}
	})
}

// TestLateMemberGivesUpEventsThatOthersLost: all computers lose power at once. One loses nothing,
// but comes back after the others have continued from what they had synced. It gives up its extra
// events, and all end with one stream. At first it gets the events from the beginning; after some
// power failures the others have dropped those, and it fetches a checkpoint.
func TestLateMemberGivesUpEventsThatOthersLost(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	synctest.Test(t, func(t *testing.T) {
		const last = 3
		others := []int{0, 1, 2}
		d := newDurable(t, 4)
		d.onFaultyDisks(store.Flush, 4)
		d.keep = -1
		d.flight = scaled(30, 100)
		for i := range d.configs {
			d.configs[i].Limits.KeptEvents = 1 << 13
			d.configs[i].Policy.Reunion = 2e9
		}
		for life := range scaled(1, 20) {
			d.boot(d.all()...)
			end := d.publish(2*life, d.all()...)
			d.awaitMore(200, d.all()...)
			synced := d.applied()
			d.awaitSync()
			_, release := d.holdSyncs(faultfs.ErrPower, others...)
			d.awaitRounds(votingRounds, d.all()...)
			d.pullPlugs(d.all()...)
			release()
			d.switchOff(d.all()...)
			end()
			for _, i := range others {
				d.logs[i].RestartSynced()
			}
			d.logs[last].Restart(false)

			d.boot(others...)
			end = d.publish(2*life+1, others...)
			d.awaitRounds(2*votingRounds, others...)
			end()
			since := d.applied()[:last]
			d.boot(last)
			ends := d.reunite()
			if len(ends) == 0 || len(d.stores[last].Aside()) == 0 {
				t.Errorf("life %d: the one that kept more does not give way: %v", life, ends)
			}
			for i := range d.members {
				d.assertKept(2*life, synced, i)
				d.assertKept(2*life+1, since, i)
			}
			d.haltAll()
		}
	})
}

// TestANewClusterLosesPower: all computers lose power before the first background sync. The members
// need no operator to go on.
func TestANewClusterLosesPower(t *testing.T) {
	for _, c := range []struct {
		name           string
		members, keeps int  // the first keeps members lose nothing
		notes          bool // the members note beside their keys that they have data
	}{
		{"a lone node", 1, 0, true},
		{"all lose their writes", 4, 0, true},
		{"one keeps its writes", 4, 1, true},
		{"one has events of the others, but no round", 4, 1, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { losePowerEarly(t, c.members, c.keeps, c.notes, 20*time.Millisecond) })
		})
	}
}

func losePowerEarly(t *testing.T, members, keeps int, notes bool, after time.Duration) {
	d := newDurable(t, members)
	d.onFaultyDisks(store.Flush, 5)
	pasts := make([]string, members)
	if notes {
		d.used = func(i int) { pasts[i] = "/data" }
	}
	d.boot(d.all()...)
	end := d.publish(0, d.all()...)
	time.Sleep(after)
	d.switchOff(d.all()...)
	end()

	for i := range members {
		if i < keeps {
			d.logs[i].Restart(false)
		} else {
			d.logs[i].RestartSynced()
		}
		d.past = pasts[i]
		d.boot(i)
	}
	eventually(t, "all take part", func() bool {
		d.restartStopped(d.all()...)
		return d.united()
	})
	d.load(1000, 5, d.all()...)
	d.agree(0, d.all()...)
}

// awaitSync waits until everything that the members have written is on their disks. That takes two
// syncs, because directory entries are synced after their files.
func (d *durable) awaitSync() {
	d.t.Helper()
	for range 2 {
		for i, s := range d.stores {
			written := s.Stats().Log.Bytes
			eventually(d.t, fmt.Sprintf("node %d syncs its log", i), func() bool {
				log := s.Stats().Log
				written = min(written, log.Bytes) // old segments go meanwhile
				return log.Bytes-log.Unsynced >= written
			})
		}
	}
}
