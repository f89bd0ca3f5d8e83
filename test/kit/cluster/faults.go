package cluster

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/test/kit"
)

// Kill ends the nodes all at once, as kill -9 does, and waits until they are gone.
func (c *Cluster) Kill(nodes ...int) {
	c.t.Helper()
	Kill(container.Map(nodes, func(i int) *Node { return c.Nodes[i] })...)
}

// Kill kills the nodes at once, and waits until they are gone.
func Kill(nodes ...*Node) {
	for _, n := range nodes {
		if n.cmd != nil {
			_ = n.cmd.Process.Kill()
		}
	}
	for _, n := range nodes {
		<-n.done
	}
}

// Stop ends the node as Ctrl-C does, waits until it is gone, and returns its exit code.
func (c *Cluster) Stop(i int) int {
	c.t.Helper()
	return c.Nodes[i].End(syscall.SIGINT)
}

// Terminate sends SIGTERM to the node, waits until it is gone, and returns its exit code.
func (c *Cluster) Terminate(i int) int {
	c.t.Helper()
	return c.Nodes[i].End(syscall.SIGTERM)
}

// Dump ends the node with SIGQUIT and returns its whole log, which ends with the stacks of
// its goroutines.
func (c *Cluster) Dump(i int) string {
	c.t.Helper()
	c.Nodes[i].End(syscall.SIGQUIT)
	return strings.Join(c.Log(i), "\n")
}

// Dir returns the configuration directory that the nodes share.
func (c *Cluster) Dir() string { return c.dir }

// DataDir returns the node's data directory.
func (c *Cluster) DataDir(i int) string {
	if c.config.DataDir != "" {
		return filepath.Join(c.config.DataDir, strconv.Itoa(i))
	}
	return filepath.Join(c.dir, "data"+strconv.Itoa(i))
}

// Wipe removes what is in the data directory of a node that has ended.
func (c *Cluster) Wipe(i int) {
	c.t.Helper()
	entries, err := os.ReadDir(c.DataDir(i))
	kit.Must(c.t, files.UnlessMissing(err))
	for _, e := range entries {
		kit.Must(c.t, os.RemoveAll(filepath.Join(c.DataDir(i), e.Name())))
	}
}

// Backup copies the data directory of a node, and returns a function that puts the copy back once
// the node has ended.
func (c *Cluster) Backup(i int) (restore func()) {
	c.t.Helper()
	copied, err := os.MkdirTemp(c.dir, "backup"+strconv.Itoa(i)+"-")
	kit.Must(c.t, err)
	c.copy(copied, c.DataDir(i))
	return func() {
		c.t.Helper()
		c.Wipe(i)
		c.copy(c.DataDir(i), copied)
	}
}

// copy copies the contents of a directory, if it exists. It starts again if a file
// disappears meanwhile.
func (c *Cluster) copy(to, from string) {
	c.t.Helper()
	if _, err := os.Stat(from); os.IsNotExist(err) {
		return
	}
	err := os.CopyFS(to, os.DirFS(from))
	for errors.Is(err, fs.ErrNotExist) {
		err = errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from)))
	}
	kit.Must(c.t, err)
}

const (
	// floodMiB is how many MiB Flood publishes: more than nodes keep of their log for
	// lagging peers.
	floodMiB = 80
	// AncientRounds is a number of rounds after which an event no longer matters to consensus, so
	// that nodes may drop it.
	AncientRounds = 40
)

// Flood publishes, through the given node, more data than nodes keep in their logs. After that, a
// node that missed these messages or lost its data can catch up only from a checkpoint.
func (c *Cluster) Flood(node int) {
	c.t.Helper()
	p, payload := kit.Dial(c.t, c.Nodes[node].MQTT, client.Options{Inflight: 8}), make([]byte, 1<<20)
	defer p.Disconnect()
	for range floodMiB {
		kit.Must(c.t, p.PublishAsync("flood", payload, 1, nil))
	}
	kit.Must(c.t, p.Flush(kit.Context(c.t)))
	for target := c.round(node) + AncientRounds; c.round(node) < target; {
		kit.Publish(c.t, p, "flood", "", 1, false)
	}
}

func (c *Cluster) round(node int) uint64 {
	c.t.Helper()
	s, err := c.Status(node)
	kit.Must(c.t, err)
	return s.Node.Round
}
