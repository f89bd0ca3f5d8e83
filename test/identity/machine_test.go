// Package identity tests on real processes what becomes of a cluster's data when somebody edits its
// address book, moves machines, or mixes up directories.
package identity

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestMain(m *testing.M) {
	m.Run()
	cluster.Cleanup()
}

// machine has a configuration directory of its own, with its data in it, and runs one node.
type machine struct {
	*cluster.Node
	t       *testing.T
	dir     string
	cluster string // address for the other nodes
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	dir := t.TempDir()
	return &machine{cluster.NewNode(t, dir, cluster.Program{}), t, dir, kit.FreeAddr(t, "udp")}
}

// path returns that of a file in the configuration directory.
func (m *machine) path(names ...string) string {
	return filepath.Join(append([]string{m.dir}, names...)...)
}

func (m *machine) start(flags ...string) {
	m.t.Helper()
	m.Start(append([]string{"--cluster-addr", m.cluster}, flags...)...)
}

// stop ends the node in good order.
func (m *machine) stop() {
	m.t.Helper()
	m.End(syscall.SIGTERM)
}

// refuses starts the node, which must end by itself for a reason that has these words in it, and
// without touching its data.
func (m *machine) refuses(words string, flags ...string) {
	m.t.Helper()
	before := m.files()
	m.start(flags...)
	code, said := m.WaitEnd(), m.Said()
	if code != 1 || !strings.Contains(said, words) || !strings.Contains(said, "hint:") {
		m.t.Errorf("it ends with %d and does not say %q:\n%s", code, words, said)
	}
	if after := m.files(); after != before {
		m.t.Errorf("there was\n%s\nand is\n%s", before, after)
	}
}

// files lists what is in the configuration directory, with sizes and times of modification.
func (m *machine) files() string {
	m.t.Helper()
	var all strings.Builder
	err := filepath.WalkDir(m.dir, func(path string, d os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil {
			fmt.Fprintln(&all, path, info.Size(), info.ModTime().UnixNano())
		}
		return err
	})
	if err != nil {
		m.t.Fatal(err)
	}
	return all.String()
}

// status is what the tests look at of /status.
type status struct {
	Member int  `json:"member"`
	Alone  bool `json:"alone"`
	Peers  []struct {
		Member    int
		Addr      string
		Connected bool
	} `json:"peers"`
	Store struct{ Checkpoints int } `json:"store"`
}

func (m *machine) status() (s status) {
	m.t.Helper()
	if _, answer, err := m.Get("/status"); err != nil || json.Unmarshal(answer, &s) != nil {
		m.t.Fatalf("the status is %s, %v", answer, err)
	}
	return s
}

// keep publishes a retained message.
func (m *machine) keep(topic, payload string) {
	m.t.Helper()
	c := kit.Dial(m.t, m.MQTT, client.Options{})
	defer c.Close()
	kit.Publish(m.t, c, topic, payload, 1, true)
}
