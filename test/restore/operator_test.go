package restore

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// operator runs commands for the nodes of a cluster.
type operator struct {
	*cluster.Cluster
	t *testing.T
}

// unstarted returns a new cluster whose nodes have never run.
func unstarted(t *testing.T, nodes int, flags ...string) operator {
	return operator{cluster.New(t, cluster.Config{Nodes: nodes, Away: []int{0, 1, 2, 3}[:nodes], Flags: flags}), t}
}

// try runs a command as on the machine of a node, and returns all that it printed.
func (o operator) try(node int, args ...string) (string, error) {
	cmd := exec.CommandContext(kit.Context(o.t), cluster.Binary(o.t), args...)
	cmd.Env = append(os.Environ(), "FOXMQ_ADMIN_ADDR="+o.Nodes[node].Admin, "FOXMQ_DATA_DIR="+o.DataDir(node),
		"FOXMQ_SECRET_KEY_FILE="+filepath.Join(o.Dir(), fmt.Sprintf("key_%d.pem", node)))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// run is try for a command that has to succeed.
func (o operator) run(node int, args ...string) string {
	o.t.Helper()
	out, err := o.try(node, args...)
	if err != nil {
		o.t.Fatalf("node %d: foxmq %v: %v\n%s", node, args, err, out)
	}
	return out
}

// client runs a command that is an MQTT client of a node.
func (o operator) client(node int, args ...string) string {
	o.t.Helper()
	host, port, _ := strings.Cut(o.Nodes[node].MQTT, ":")
	return o.run(node, append(args, "-h", host, "-p", port)...)
}

// backup takes one from node 0, and returns its path and what the command printed.
func (o operator) backup(flags ...string) (file, out string) {
	o.t.Helper()
	file = filepath.Join(o.t.TempDir(), "backup")
	return file, o.run(0, append([]string{"backup", file}, flags...)...)
}

func (o operator) restore(node int, file string, flags ...string) string {
	o.t.Helper()
	return o.run(node, append([]string{"restore", file, o.Dir()}, flags...)...)
}

func (o operator) startAll() {
	for i := range o.Nodes {
		o.Restart(i)
	}
}

func (o operator) awaitAll() {
	o.t.Helper()
	for i := range o.Nodes {
		o.WaitReady(i)
	}
}

func expectSaid(t *testing.T, out string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(out, text) {
			t.Errorf("%q is not in:\n%s", text, out)
		}
	}
}
