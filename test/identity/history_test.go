package identity

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestNobodyHasTheData: a cluster whose nodes are given other data directories knows that it had
// data. It begins nothing before its operator says so, and what was there is kept.
func TestNobodyHasTheData(t *testing.T) {
	s := found(t)
	s.stop()
	s.startElsewhere()
	for i, m := range s.machines {
		was := "all members have lost their data: node " + strconv.Itoa(i) +
			"'s was in " + m.path("data", strconv.Itoa(i))
		m.Await("says that there was data", func() bool { _, why := m.Ready(); return strings.Contains(why, was) })
	}
	s.stop()
	s.start() // with the data
	s.whole()

	s.stop()
	s.startElsewhere()
	m, late := s.machines[0], s.machines[3]
	m.Await("has heard from all", func() bool { // or it would begin without the last one
		_, why := m.Ready()
		return strings.Contains(why, "all members have lost their data")
	})
	m.Await("begins anew when it is told to", func() bool {
		out, err := exec.Command(cluster.Binary(t), "found", "--admin-addr", m.Admin).CombinedOutput()
		return err == nil && string(out) == "starting empty\n"
	})
	for _, m := range s.machines {
		m.WaitReady()
	}
	late.stop()
	late.start()
	late.WaitEnd()
	said := late.Said()
	if !strings.Contains(said, "this node has data from before") ||
		!strings.Contains(said, "hint: to keep this node's data") {
		t.Errorf("with the old data a node says %s", said)
	}
	for _, m := range s.machines[:3] {
		m.stop()
	}
	s.start() // all with the old data
	s.whole()
}

// startElsewhere starts the machines with data directories that are not there.
func (s *testbed) startElsewhere() {
	for _, m := range s.machines {
		m.start("--data-dir", m.path("elsewhere"))
	}
}

// TestNewCluster: whoever removes the note beside the key with the data gets a new cluster at once.
func TestNewCluster(t *testing.T) {
	s := found(t)
	s.stop()
	for _, m := range s.machines {
		remove(t, m.path("data"))
		notes, err := filepath.Glob(m.path("history_*.toml"))
		if err != nil || len(notes) != 1 {
			t.Fatalf("the notes are %v, %v", notes, err)
		}
		remove(t, notes[0])
	}
	s.start()
	for _, m := range s.machines {
		m.WaitReady()
	}
}

// TestEmptiedStates: the log of a young cluster has everything.
func TestEmptiedStates(t *testing.T) {
	s := found(t)
	for _, m := range s.machines {
		m.Await("has a checkpoint", func() bool { m.keep("more", "x"); return m.status().Store.Checkpoints > 0 })
	}
	s.stop()
	for i, m := range s.machines {
		if err := os.Truncate(m.path("data", strconv.Itoa(i), "state.db"), 0); err != nil {
			t.Fatal(err)
		}
	}
	s.start()
	s.whole()
}
