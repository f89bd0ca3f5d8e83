package identity

import (
	"os"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

// TestEditedBook: a cluster that is too young to have a checkpoint keeps its data through one
// change of its address book after the other.
func TestEditedBook(t *testing.T) {
	s := found(t)
	for _, step := range []struct {
		what string
		edit func()
	}{
		{"other addresses", func() {
			s.move(0, 1, 2, 3)
			s.give(s.book(), s.machines...)
		}},
		{"host names, a comment, and lines as Windows ends them", func() {
			book := "# our cluster\n" + strings.ReplaceAll(s.book(), `"127.0.0.1:`, `"localhost:`)
			s.give(strings.ReplaceAll(book, "\n", "\r\n"), s.machines...)
		}},
		{"another order", func() { s.give(reversed(s.book()), s.machines...) }},
		{"one node has an old file", func() {
			s.move(0, 1, 2)
			s.give(s.book(), s.machines[:3]...)
		}},
	} {
		t.Log(step.what)
		s.stop()
		step.edit()
		s.start()
		s.whole()
	}
}

// TestMachineMoves: the others find it while they run, and take nothing from a book with
// other keys.
func TestMachineMoves(t *testing.T) {
	s := found(t)
	mover, others := s.machines[3], s.machines[:3]
	mover.stop()
	s.move(3)
	s.give(s.book(), others...)
	for _, m := range others {
		m.Await("knows where the machine is", func() bool { return m.status().Peers[2].Addr == mover.cluster })
	}
	version, err := os.ReadFile(others[0].path("data", "0", "VERSION"))
	if err != nil || string(version) == "foxmq data 1\n" {
		t.Errorf("an earlier release would misread the data: VERSION is %q, %v", version, err)
	}
	s.give(s.bookAt(s.nowhere()), mover) // so that it can find nobody
	mover.start()
	mover.WaitReady()
	kit.ExpectRetained(t, mover.MQTT, "state", "kept")

	s.give(strings.Replace(s.bookAt(s.nowhere()), "[[addresses]]", "[[addresses.x]]", 1), others[0])
	others[0].Await("refuses a book that does not parse", func() bool {
		return strings.Contains(others[0].Said(), "not reloaded")
	})
	if got := others[0].status().Peers[2]; got.Addr != mover.cluster || !got.Connected {
		t.Errorf("after a book that does not parse: %+v", got)
	}
}

// TestWipedNode: it learns from the others what the cluster was founded with, and so its number.
func TestWipedNode(t *testing.T) {
	s := found(t)
	s.stop()
	s.move(0, 1, 2, 3)
	s.give(reversed(s.book()), s.machines...)
	remove(t, s.machines[1].path("data"))
	s.start()
	s.whole()
	s.machines[1].stop()
	s.machines[1].start() // now by what it has stored
	s.machines[1].WaitReady()
	if got := s.machines[1].status(); got.Member != 1 {
		t.Errorf("it says %+v", got)
	}

	s.stop()
	for _, m := range s.machines[1:] { // more than may fail: one has all that is left
		remove(t, m.path("data"))
	}
	s.start()
	s.whole()
}

// TestEarlierRelease: its directories do not say what they belong to, so nodes that have moved need
// the old address book for a start, and may have the new one as soon as they run.
func TestEarlierRelease(t *testing.T) {
	s := found(t)
	s.stop()
	for i, m := range s.machines {
		remove(t, m.path("data", string(rune('0'+i)), "identity.toml"))
	}
	s.move(0, 1, 2, 3)
	s.give(s.book(), s.machines...)
	for _, m := range s.machines {
		m.refuses("was written with another address book")
	}
	s.give(s.founding, s.machines...)
	for i, m := range s.machines {
		m.start()
		m.Await("knows what it belongs to", func() bool {
			_, err := os.Stat(m.path("data", string(rune('0'+i)), "identity.toml"))
			return err == nil
		})
	}
	s.give(s.book(), s.machines...)
	for _, m := range s.machines {
		m.WaitReady()
	}
	s.whole()
}

// TestNodeRefusesMismatchedFiles: what does not belong together does not start, says why, and is as
// it was.
func TestNodeRefusesMismatchedFiles(t *testing.T) {
	s := found(t)
	s.stop()
	m := s.machines[0]
	m.refuses("belongs to node 1, and this is node 0", "--data-dir", s.machines[1].path("data", "1"))
	remove(t, m.path("address-book.toml"))
	m.refuses("no address book")

	lone := newMachine(t)
	lone.start()
	lone.WaitReady()
	lone.keep("state", "alone")
	if _, answer := lone.Ready(); answer != "ready\nalone: there is no address book" || !lone.status().Alone {
		t.Errorf("a lone node says %q", answer)
	}
	lone.stop()
	s.give(s.founding, lone, m)
	lone.refuses("ran alone", "--secret-key-file", m.path("key_0.pem"))
	remove(t, lone.path("address-book.toml"))
	lone.start()
	lone.WaitReady()
	kit.ExpectRetained(t, lone.MQTT, "state", "alone")

	s.start()
	s.whole()
}
