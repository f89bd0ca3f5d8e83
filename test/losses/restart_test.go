package losses

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// overflowTruck starts a node on which the truck's session is full, and has lost so many messages.
func overflowTruck(t *testing.T, lost int) *node {
	n := start(t)
	n.connect(persistent).subscribe("t", 1).leave()
	n.publish(sessionHolds+lost, message("t"))
	return n
}

func (n *node) ledgerFile() string { return filepath.Join(n.dataDir, "LOSSES") }

func (n *node) log() string {
	log, err := os.ReadFile(n.logFile)
	n.must(err)
	return string(log)
}

// expectLost checks the node's total, and the truck's line in foxmq session list.
func (n *node) expectLost(total uint64, ofSession string) {
	n.t.Helper()
	if got := n.lost(); len(got) == 0 || got[0].Count != total {
		n.t.Errorf("%d messages were dropped, but the node reports %+v", total, got)
	}

	out, err := n.run("session", "list")
	n.must(err)
	if !strings.Contains(out, " LOST\ntruck ") || !strings.HasSuffix(out, " "+ofSession+"\n") {
		n.t.Errorf("the session has lost %s messages, but the list is:\n%s", ofSession, out)
	}
}

// restore restores a backup into the data directory of the stopped node.
func (n *node) restore(backup string) {
	n.t.Helper()
	args := []string{"restore", backup, n.configDir, "--data-dir", n.dataDir}
	if out, err := exec.CommandContext(n.t.Context(), cluster.Binary(n.t), args...).CombinedOutput(); err != nil {
		n.t.Fatalf("restore: %v: %s", err, out)
	}
}

// loggedLosses adds up the counts in the log.
func (n *node) loggedLosses() (sum uint64) {
	for line := range strings.Lines(n.log()) {
		if strings.Contains(line, "acknowledged messages were dropped") {
			var fields struct{ Count uint64 }
			n.must(json.Unmarshal([]byte(line), &fields))
			sum += fields.Count
		}
	}
	return sum
}

func TestLossesOutliveARestartWithoutANewAlert(t *testing.T) {
	t.Parallel()
	n := overflowTruck(t, 3)
	n.Restart(0)

	n.expectLost(3, "3")
	n.says(`client "truck" of user "fleet" lost 3 messages (session_full)`, false, "status")
	metrics := n.ask("GET", "/metrics", nil)
	for _, want := range []string{
		`foxmq_lost_messages_total{reason="session_full"} 0`, `foxmq_problems{kind="dropped_session_full"} 0`,
	} {
		if !strings.Contains(metrics, want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}

	n.publish(2, message("t"))
	n.expectLost(5, "5")
	want := `foxmq_lost_messages_total{reason="session_full"} 2`
	if !strings.Contains(n.ask("GET", "/metrics", nil), want) {
		t.Errorf("the metrics lack %s", want)
	}

	n.Stop(0)
	if sum := n.loggedLosses(); sum != 5 {
		t.Errorf("the log's counts add up to %d, want 5:\n%s", sum, n.log())
	}
}

// A killed node has an older file, and finds the rest in the log that it replays.
func TestLossesOutliveAKill(t *testing.T) {
	t.Parallel()
	n := overflowTruck(t, 3)
	n.Restart(0)
	older, err := os.ReadFile(n.ledgerFile())
	n.must(err)

	n.publish(2, message("t"))
	n.Stop(0)
	n.must(os.WriteFile(n.ledgerFile(), older, 0o600))
	n.Restart(0)
	n.expectLost(5, "5")
}

func TestLossesOutliveARestore(t *testing.T) {
	t.Parallel()
	n := overflowTruck(t, 1)
	backup := filepath.Join(t.TempDir(), "backup")
	n.says("", false, "backup", backup)
	n.publish(5, message("t"))

	n.Stop(0)
	n.restore(backup)
	n.Restart(0)
	n.publish(1, message("t")) // its index has had a loss before
	n.expectLost(7, "7")
}

func TestDamagedLedgerIsReplaced(t *testing.T) {
	t.Parallel()
	n := overflowTruck(t, 3)
	n.Stop(0)
	n.must(os.WriteFile(n.ledgerFile(), []byte("damaged"), 0o600))

	n.Restart(0)
	n.publish(1, message("t"))
	n.Restart(0)
	if len(n.lost()) != 1 || strings.Count(n.log(), "cannot read the counts of dropped messages") != 1 {
		t.Errorf("want losses and one warning, got %+v and:\n%s", n.lost(), n.log())
	}
}

func TestSessionListShowsOnlyTheLossesOfThePresentSession(t *testing.T) {
	t.Parallel()
	n := overflowTruck(t, 3)

	anew := persistent
	anew.CleanStart = true
	anew.MaximumPacketSize = 200
	c := n.connect(anew).subscribe("t", 1)
	n.expectLost(3, "0")

	// Only the client's node sees this loss.
	n.publish(1, &mqtt.Publish{Topic: "t", Payload: make([]byte, 300), QoS: 1, PacketID: 1})
	n.publish(1, message("t"))
	c.takes()
	n.Restart(0)
	n.expectLost(3, "1")
}

func TestWhatARestoreSetsAsideIsNamedUntilItIsRemoved(t *testing.T) {
	t.Parallel()
	n := start(t)
	backup := filepath.Join(t.TempDir(), "backup")
	n.says("", false, "backup", backup)
	n.publish(3, &mqtt.Publish{Topic: "t", Payload: make([]byte, 1<<20), QoS: 1, PacketID: 1})

	n.Stop(0)
	n.restore(backup)
	n.Restart(0)
	aside, _ := filepath.Glob(filepath.Join(n.dataDir, "aside-*"))
	kit.Await(t, "the size of the old data", func() bool { return n.status().Store.AsideBytes >= 3<<20 })

	for _, command := range []string{"status", "limits"} {
		n.says("iB of its disk; remove it when nobody needs it: "+aside[0], false, command)
	}
	n.overview()
	if page := n.body(n.browser.Get(n.adminURL() + "/limits")); !strings.Contains(page, aside[0]) {
		t.Errorf("the page does not name %s:\n%s", aside[0], page)
	}

	n.must(os.RemoveAll(aside[0]))
	kit.Await(t, "the end of the report", func() bool { return len(n.status().Store.Aside) == 0 })
}
