package upgrade

import (
	"testing"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

// A member that runs the release founds a cluster without waiting for all. Those with today's
// program follow it.
func TestWhoFoundsIsFollowed(t *testing.T) {
	t.Parallel()
	release := cluster.Program{Path: cluster.Release(t, "0.1.0")}
	c := cluster.New(t, cluster.Config{Nodes: 4, Away: []int{3}, Programs: []cluster.Program{{}, release}})
	for i := range 3 {
		c.WaitReady(i)
	}
	c.Restart(3)
	c.WaitReady(3)
}
