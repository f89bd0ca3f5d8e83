package node_test

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"

	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/recovery"
	"github.com/foxmq/foxmq/internal/store"
)

// loseAll moves all members' data aside, restarts them empty, and returns the directories with the
// old data.
func (d *durable) loseAll() (aside []string) {
	d.t.Helper()
	for i := range d.members {
		if err := d.halt(i); err != nil {
			d.t.Fatal(err)
		}
		dir, err := store.SetAside(d.path(i), "lost")
		if err != nil {
			d.t.Fatal(err)
		}
		aside = append(aside, dir)
	}
	d.boot(d.all()...)
	return aside
}

// goOn is the end of the reason that such members give for not being ready.
const goOn = "; restore it or a backup on all nodes, or run foxmq found to start empty"

// TestNobodyHasTheData: the members do not start empty until an operator tells one of them to. A
// member that then arrives with old data is not made to follow them.
func TestNobodyHasTheData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, size := range []int{1, 2, 4} {
			d := newDurable(t, size)
			all := d.all()
			d.boot(all...)
			d.load(0, 50, all...)
			d.agree(0, all...)
			aside := d.loseAll()
			for i := range all {
				d.awaitReason(i, recovery.AllLost+": node "+string(rune('0'+i))+"'s was in "+aside[i]+goOn)
			}
			if without, err := d.members[0].node.Found(); err != nil || len(without) > 0 {
				t.Fatalf("founded without %d: %v", without, err)
			}
			d.active(1, all...)
			d.load(1000, 50, all...)
			d.agree(0, all...)

			last := size - 1
			if size == 1 {
				continue // it has nobody to learn that from
			}
			if err := d.halt(last); err != nil {
				t.Fatal(err)
			}
			d.restore(last, aside[last])
			d.boot(last)
			eventually(t, "the node refuses to go on", func() bool { return d.members[last].ended() })
			if err := d.halt(last); !errors.Is(err, node.ErrHistories) {
				t.Fatalf("it ended with %v", err)
			}
			if err := os.RemoveAll(d.path(last)); err != nil {
				t.Fatal(err)
			}
			d.boot(last)
			d.active(1, all...)
			d.agree(0, all...)
		}
	})
}

// TestDataAreFoundAgain: when one of the members that lost everything gets its data back, all do.
func TestDataAreFoundAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 4)
		all := d.all()
		d.boot(all...)
		d.load(0, 100, all...)
		before, retained := d.agree(0, all...), d.retained(0)
		aside := d.loseAll()
		for _, i := range all {
			d.awaitReason(i, recovery.AllLost+": node "+string(rune('0'+i))+"'s was in "+aside[i]+goOn)
		}
		for _, i := range []int{2, 0, 1, 3} {
			if err := d.halt(i); err != nil {
				t.Fatal(err)
			}
			d.restore(i, aside[i])
			d.boot(i)
			d.active(1, all...)
			if d.agree(before.Index, all...); d.retained(i) != retained {
				t.Errorf("node %d retains %s, it was %s", i, d.retained(i), retained)
			}
		}
	})
}

// TestMembersWaitIfOneKnowsOfLostData: if one member knows that there was data, the others wait
// too, although they do not know it.
func TestMembersWaitIfOneKnowsOfLostData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 4)
		d.boot(0, 1, 3)
		d.past = "/elsewhere"
		d.boot(2)
		d.awaitReason(2, recovery.AllLost+": node 2's was in /elsewhere"+goOn)
		for _, i := range []int{0, 1, 3} {
			d.awaitReason(i, recovery.AllLost+goOn)
		}
		if without, err := d.members[3].node.Found(); err != nil || len(without) > 0 {
			t.Fatalf("founded without %d: %v", without, err)
		}
		d.active(1, d.all()...)
	})
}
