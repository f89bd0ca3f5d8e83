package epoch

import (
	"fmt"
	"testing"
	"time"
)

// empty leaves the members with nothing; so many of them know that they had something.
func (c *cluster) empty(remember int) {
	for i := range c.me {
		c.me[i] = Self{Founding: true, Forgotten: i < remember, State: [32]byte{'0'}}
	}
}

// TestEmptyEpochNeedsAnOperator: members that have lost everything begin anew when the operator of
// any of them says so, and not before, whoever starts again or comes late.
func TestEmptyEpochNeedsAnOperator(t *testing.T) {
	for seed := range uint64(60) {
		size := []int{1, 2, 3, 4, 5, 7}[seed%6]
		t.Run(fmt.Sprintf("%d members, seed %d", size, seed), func(t *testing.T) {
			c := newCluster(t, size, seed)
			c.empty(1 + c.rng.IntN(size))
			late := size - 1
			if size > 3 {
				c.stop(late)
			}
			c.run(10 * time.Second)
			c.start(c.rng.IntN(max(1, late)))
			c.run(10 * time.Second)
			for i, l := range c.links {
				if l != nil || !c.down[i] && c.members[i].MayFound(c.now) {
					t.Fatalf("member %d begins, and nobody was asked", i)
				}
			}
			asked := c.members[c.rng.IntN(max(1, late))]
			if c.down[late] {
				asked.AllowEmpty([]int{late})
				c.run(time.Duration(c.rng.IntN(1000)) * time.Millisecond)
				if c.rng.IntN(2) == 0 {
					c.down[late] = false
					c.start(late)
				}
			} else {
				asked.AllowEmpty(nil)
			}
			c.run(20 * time.Second)
			if _, ok := c.linked(); !ok {
				t.Fatalf("no link after %v: %+v", time.Duration(c.now), c.members)
			}
		})
	}
}

// TestNewMembersFoundACluster: where nobody has forgotten anything, a member founds a cluster as
// soon as all that are connected have said so.
func TestNewMembersFoundACluster(t *testing.T) {
	c := newCluster(t, 4, 1)
	c.empty(0)
	if c.members[0].Report(c.me[0], c.now); c.members[0].MayFound(c.now) {
		t.Error("it begins though it has heard nobody")
	}
	c.run(2 * time.Second)
	for i, a := range c.members {
		if !a.MayFound(c.now) {
			t.Errorf("member %d does not begin: %+v", i, a)
		}
	}
}
