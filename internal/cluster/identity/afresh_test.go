//go:build unix

package identity

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// newAwkwardNode returns a node whose directory needs quotes in a shell.
func newAwkwardNode(t *testing.T) *node {
	t.Helper()
	n := newNode(t)
	n.cfg.Dir = n.cfg.file("ann's $demo")
	return n
}

// runAll lets all members of a cluster work in the node's directory.
func (n *node) runAll(c cluster) {
	n.t.Helper()
	for _, key := range c.keys {
		n.give(c, key)
		n.must(n.work(1).Remember())
	}
}

// paste runs a command line in another directory.
func (n *node) paste(command string) {
	n.t.Helper()
	sh := exec.Command("sh", "-c", command)
	sh.Dir = n.t.TempDir()
	if out, err := sh.CombinedOutput(); err != nil || command == "" {
		n.t.Fatalf("%q: %v, %s", command, err, out)
	}
}

// freshStart returns the command in the node's refusal, or "".
func (n *node) freshStart() string {
	n.t.Helper()
	_, command, _ := strings.Cut(hint.Of(n.refused("a new address book")), " and run: ")
	return command
}

// startsEmpty checks that no member of a cluster is refused, or knows of earlier data.
func (n *node) startsEmpty(c cluster) {
	n.t.Helper()
	for _, key := range c.keys {
		n.give(c, key)
		if id := n.load(); id.Past() != "" || store.ShowsUse(id.DataDir) {
			n.t.Errorf("node %d knows of its data", id.Self)
		}
	}
}

func TestOneCommandStartsADemoAfreshWithANewBook(t *testing.T) {
	one := newCluster(t, "0.0.0.0:1")
	three := newCluster(t, "127.0.0.1:1", "127.0.0.2:1", "localhost:3")
	containers := newCluster(t, "172.18.0.2:1", "172.18.0.3:1")
	for what, books := range map[string][2]cluster{
		"more nodes":  {one, three},
		"fewer nodes": {three, one},
		"containers":  {containers, three},
		"new keys":    {three, newCluster(t, "127.0.0.1:1", "127.0.0.2:1", "localhost:3")},
	} {
		t.Run(what, func(t *testing.T) {
			n := newAwkwardNode(t)
			n.runAll(books[0])
			n.write("data/0.aside-1/state.db", "")
			n.write("data/notes.txt", "")

			n.give(books[1], books[1].keys[0])
			n.paste(n.freshStart())
			n.startsEmpty(books[1])
			if !files.Exists(n.cfg.file("data/notes.txt")) {
				t.Error("the operator's file is gone")
			}
		})
	}
}

func TestOneCommandStartsAfreshAfterRunningAlone(t *testing.T) {
	c := newCluster(t, "127.0.0.1:1", "127.0.0.1:2")
	n := newAwkwardNode(t)
	n.work(1)
	n.give(c, c.keys[1])
	n.paste(n.freshStart())
	n.startsEmpty(c)
}

func TestAFreshStartDeletesOnlyData(t *testing.T) {
	n := newAwkwardNode(t)
	n.cfg.DataDir = n.cfg.Dir
	n.runAll(newCluster(t, "a:1"))

	c := newCluster(t, "a:1")
	n.give(c, c.keys[0])
	n.paste(n.freshStart())
	if entries, _ := os.ReadDir(n.cfg.Dir); len(entries) != 2 || n.load().Alone {
		t.Errorf("want the book and the key, got %v", entries)
	}
}

func TestAClusterOnSeveralMachinesIsOfferedNoFreshStart(t *testing.T) {
	c := newCluster(t, "a:1", "b:1")
	n := newNode(t)
	n.give(c, c.keys[0])
	id := n.work(1)
	n.must(id.Remember())

	other := newCluster(t, "127.0.0.1:1")
	n.give(other, other.keys[0])
	if command := n.freshStart(); command != "" {
		t.Errorf("with a wrong book: %s", command)
	}

	n.remove(id.DataDir)
	if command := id.ForgetCommand(); command != "" {
		t.Errorf("without data: %s", command)
	}
}

func TestDataThatMayBeNoDemosIsOfferedNoFreshStart(t *testing.T) {
	local := []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}
	old, other := newCluster(t, local...), newCluster(t, local...)
	changed := cluster{t, &addressbook.Book{Members: slices.Clone(old.book.Members)}, slices.Clone(old.keys)}
	changed.book.Members[2], changed.keys[2] = other.book.Members[2], other.keys[2]

	runOld := func(n *node) { n.runAll(old) }
	for what, c := range map[string]struct {
		run  func(*node)
		next cluster
	}{
		"a lone broker gets remote hosts": {func(n *node) { n.work(1) }, newCluster(t, "a:1", "b:1")},
		"one changed key":                 {runOld, changed},
		"a member left out":               {runOld, old.moved(0, 1)},
		"an unknown founding book": {func(n *node) {
			n.give(old, old.keys[0])
			n.remove(filepath.Join(n.work(1).DataDir, store.IdentityFile))
		}, other},
	} {
		t.Run(what, func(t *testing.T) {
			n := newNode(t)
			c.run(n)
			n.give(c.next, c.next.keys[0])
			if command := n.freshStart(); command != "" {
				t.Error(command)
			}
		})
	}
}

func TestOneCommandStartsADemoAfreshWithoutData(t *testing.T) {
	for _, c := range []cluster{newCluster(t, "a:1"), newCluster(t, "a:1", "b:1", "c:1")} {
		n := newAwkwardNode(t)
		n.runAll(c)
		n.remove(n.cfg.file("data"))

		// The nodes would wait for this data, even without their history files.
		aside := filepath.Join("data", "0.aside-1")
		n.write(filepath.Join(aside, "state.db"), "")
		if command := n.load().ForgetCommand(); command != "" {
			t.Errorf("with data that was set aside: %s", command)
		}

		n.remove(n.cfg.file(aside))
		n.paste(n.load().ForgetCommand())
		n.startsEmpty(c)
	}
}
