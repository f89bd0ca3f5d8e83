//go:build unix

package cluster

import (
	"syscall"

	"github.com/foxmq/foxmq/test/kit"
)

// Pause freezes the node's process, like a machine that hangs.
func (c *Cluster) Pause(i int) {
	c.t.Helper()
	kit.Must(c.t, Freeze(c.Nodes[i].cmd.Process.Pid))
	c.Nodes[i].paused.Store(true)
}

// Resume lets a paused node go on.
func (c *Cluster) Resume(i int) {
	c.t.Helper()
	kit.Must(c.t, c.Nodes[i].cmd.Process.Signal(syscall.SIGCONT))
	c.Nodes[i].paused.Store(false)
}
