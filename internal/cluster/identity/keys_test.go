package identity

import (
	"os"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
)

// A node's next key waits beside the present one. The address book decides which is used.
func TestKeyInTheBookIsChosenAmongSeveral(t *testing.T) {
	present, next := newCluster(t, "a:1", "b:1"), newCluster(t, "a:1", "b:1")
	n := newNode(t)
	n.give(present, present.keys[1])
	if _, _, err := addressbook.WriteKey(n.cfg.Dir, next.keys[1]); err != nil {
		t.Fatal(err)
	}
	id := n.load()
	if !id.Key.Equal(present.keys[1]) {
		t.Fatal("the node has taken a key that is not in its book")
	}

	if err := id.EraseKey(); err != nil {
		t.Fatal(err)
	}
	if r := n.refused("the old book with an erased key"); !strings.Contains(r.Error(), "none of the 2 keys") {
		t.Error(r)
	}
	if err := addressbook.Write(n.cfg.Dir, next.book, nil, true); err != nil {
		t.Fatal(err)
	}
	if !n.load().Key.Equal(next.keys[1]) {
		t.Error("the node has not taken its next key")
	}

	if err := os.WriteFile(n.cfg.file("key_0.pem"), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.refused("a damaged key, which may be the one that is meant")
}
