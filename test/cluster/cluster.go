// Package cluster runs real foxmq processes for the end-to-end tests: a cluster on loopback, whose nodes can be
// killed, and whose logs are shown when a test fails.
package cluster

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

// Patience is that of the kit.
const Patience = kit.Patience

// Cluster is a set of nodes with one address book. It is stopped when the test ends.
type Cluster struct {
	Nodes   []*Node
	Network *Network // between the nodes; nil: it is the loopback itself

	t      testing.TB
	dir    string
	config Config
	public []int // UDP ports by which the nodes reach each other
}

// Config says what cluster to start.
type Config struct {
	Nodes   int
	Spares  int      // further nodes, which are no members and do not run before Join
	Behind  bool     // with a Network between the nodes
	Seed    uint64   // what the Network draws from
	Flags   []string // for every node
	Keep    bool     // leaves the directory of a failed test as it is and says where; FOXMQ_KEEP: of any test
	DataDir string   // directory to have the nodes' data directories in; empty: the one of the configuration
	Doors   bool     // with TLS, QUIC and a Unix socket besides
	Host    string   // address that everything listens on; empty: 127.0.0.1
	Away    []int    // nodes that are not started; Restart does it. The others are not waited for

	Files map[string]string // more files of the configuration, by name

	// Programs are what the nodes run, by node; those beyond run the program under test. The first one makes the
	// configuration.
	Programs []Program
}

// OneUser are Files with which users are known and others refused. Without any, clients may name whom they like.
var OneUser = map[string]string{"users.toml": "[users.somebody]\npassword-hash = " +
	`"$argon2id$v=19$m=19456,t=2,p=1$AkQG1Zm50eoBKfl9g+HCqg$WuOkBfu+A1TvDj5vCNY95xbL9Ewv4aH6zuJmz+LQ7nA"`}

// Start starts a cluster of n nodes with anonymous login and waits until all of them are ready. Further flags go
// to every node.
func Start(t testing.TB, n int, flags ...string) *Cluster {
	t.Helper()
	return New(t, Config{Nodes: n, Flags: flags})
}

// StartBehind is Start with a Network between the nodes, which draws from the seed.
func StartBehind(t testing.TB, n int, seed uint64, flags ...string) *Cluster {
	t.Helper()
	return New(t, Config{Nodes: n, Flags: flags, Behind: true, Seed: seed})
}

// New starts a cluster and waits until all of its nodes are ready.
func New(t testing.TB, config Config) *Cluster {
	t.Helper()
	c := &Cluster{t: t, config: config}
	c.makeDir()
	var public, private []int
	if config.Behind {
		c.Network = newNetwork(t, config.Nodes+config.Spares, config.Seed)
		public, private = c.Network.ports()
	} else {
		public = kit.FreePorts(t, config.Nodes+config.Spares, "udp")
		private = public
	}
	c.public = public
	c.writeAddressBook(public[:config.Nodes])
	c.writeFiles()
	c.startAll(private)
	return c
}

// makeDir makes the configuration directory.
func (c *Cluster) makeDir() {
	c.t.Helper()
	if !c.config.Keep {
		c.dir = c.t.TempDir()
		return
	}
	dir, err := os.MkdirTemp("", "foxmq-chaos-")
	if err != nil {
		c.t.Fatal(err)
	}
	c.dir = dir
	c.t.Cleanup(func() {
		if c.t.Failed() || os.Getenv("FOXMQ_KEEP") != "" {
			c.t.Logf("data and logs are kept in %s", dir)
		} else {
			_ = os.RemoveAll(dir)
		}
	})
}

// startAll starts a node on each of the UDP ports and waits until all are ready.
func (c *Cluster) startAll(udp []int) {
	c.t.Helper()
	for i := range udp {
		c.add(i, c.addr(udp[i]), "--secret-key-file", filepath.Join(c.dir, fmt.Sprintf("key_%d.pem", i)))
	}
	c.t.Cleanup(func() { Kill(c.Nodes...) }) // all at once, so that none sees the others go
	for i, node := range c.Nodes {
		if node.spare = i >= c.config.Nodes; !node.spare && !slices.Contains(c.config.Away, i) {
			node.Start()
		}
	}
	for _, i := range c.Present() {
		if len(c.config.Away) == 0 {
			c.WaitReady(i)
		}
	}
}

// add prepares one more node, with the program of the member that it is.
func (c *Cluster) add(member int, udp string, flags ...string) {
	c.t.Helper()
	i, tcp := len(c.Nodes), kit.FreePorts(c.t, 3, "tcp")
	n := &Node{
		MQTT: c.addr(tcp[0]), WebSockets: c.addr(tcp[1]), Admin: c.addr(tcp[2]),
		t: c.t, program: c.program(member), log: filepath.Join(c.dir, fmt.Sprintf("node%d.log", i)),
	}
	n.prepare(c.dir, slices.Concat([]string{
		"--data-dir", c.DataDir(i), "--cluster-addr", udp, "--websockets", "--websockets-addr", n.WebSockets,
	}, flags, c.config.Flags)...)
	if c.config.Doors {
		c.addDoors(n, i)
	}
	c.Nodes = append(c.Nodes, n)
}

// addr is where a node listens on a port.
func (c *Cluster) addr(port int) string {
	if c.config.Host == "" {
		return kit.Loopback(port)
	}
	return net.JoinHostPort(c.config.Host, strconv.Itoa(port))
}

func (c *Cluster) writeAddressBook(ports []int) {
	c.t.Helper()
	args := []string{"address-book", "from-list", "--force", "--output-dir", c.dir}
	for _, p := range ports {
		args = append(args, c.addr(p))
	}
	if out, err := exec.Command(c.program(0).path(c.t), args...).CombinedOutput(); err != nil {
		c.t.Fatalf("foxmq address-book: %v\n%s", err, out)
	}
}

// WaitReady waits until the node says that it is ready.
func (c *Cluster) WaitReady(i int) {
	c.t.Helper()
	c.Nodes[i].WaitReady()
}

// WaitNotReady waits until the node says that it is not ready, for want of a quorum, say.
func (c *Cluster) WaitNotReady(i int) {
	c.t.Helper()
	c.Nodes[i].Await("the node not to be ready", func() bool {
		code, _, err := c.Nodes[i].Get("/readyz")
		return err == nil && code == http.StatusServiceUnavailable
	})
}

// Pid returns the process id of the node.
func (c *Cluster) Pid(i int) int { return c.Nodes[i].cmd.Process.Pid }

// Restart starts a node that has ended again.
func (c *Cluster) Restart(i int) {
	c.t.Helper()
	c.Nodes[i].Start()
}
