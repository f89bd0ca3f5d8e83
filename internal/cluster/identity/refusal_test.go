package identity

import (
	"crypto/ecdsa"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/config"
)

func TestForeignDirectoriesAreRefused(t *testing.T) {
	c := newCluster(t, "a:1", "b:1", "c:1")
	replaced := newCluster(t, "a:1", "b:1", "d:1")
	replaced.book.Members[0], replaced.keys[0] = c.book.Members[0], c.keys[0]
	replaced.book.Members[1], replaced.keys[1] = c.book.Members[1], c.keys[1]
	for what, test := range map[string]struct {
		now  cluster
		key  int // of the cluster now
		says []string
	}{
		"another node's":    {c, 1, []string{"belongs to node 0", "this is node 1"}},
		"another cluster's": {newCluster(t, "a:1", "b:1", "c:1"), 0, []string{"belongs to another cluster"}},
		"a key replaced": {replaced, 0, []string{
			"node 2 (" + addressbook.Fingerprint(c.book.Members[2].Key),
			"adds " + addressbook.Fingerprint(replaced.book.Members[2].Key),
		}},
		"a member left out": {c.moved(0, 1), 0, []string{"lacks the key of node 2"}},
	} {
		n := newNode(t)
		n.cfg.DataDir = filepath.Join(n.cfg.Dir, "mine")
		n.give(c, c.keys[0])
		n.work(1)
		n.give(test.now, test.now.keys[test.key])
		refusal := n.refused(what)
		for _, says := range test.says {
			if !strings.Contains(refusal.Error(), says) {
				t.Errorf("%s: it says %v", what, refusal)
			}
		}
	}
}

// TestNodesShareAParent: nodes that share a configuration directory find their own data, even if
// the directories were swapped.
func TestNodesShareAParent(t *testing.T) {
	c := newCluster(t, "a:1", "b:1")
	n := newNode(t)
	for member := range 2 {
		n.give(c, c.keys[member])
		n.work(1)
	}
	data := filepath.Join(n.cfg.Dir, "data")
	for _, names := range [][2]string{{"0", "x"}, {"1", "0"}, {"x", "1"}} {
		if err := os.Rename(filepath.Join(data, names[0]), filepath.Join(data, names[1])); err != nil {
			t.Fatal(err)
		}
	}
	for member := range 2 {
		n.give(c, c.keys[member])
		if id := n.load(); id.Self != member || filepath.Base(id.DataDir) != []string{"1", "0"}[member] {
			t.Errorf("node %d: %+v", member, id)
		}
	}
	n.remove(filepath.Join(data, "1")) // node 0's
	n.give(c, c.keys[0])
	n.refused("its directory is gone, and the one with its number is another node's")
}

func TestAloneOnPurpose(t *testing.T) {
	c := newCluster(t, "a:1", "b:1")
	n := newNode(t)
	first := n.work(1)
	if !first.Alone || first.Peers() || !first.Key.PublicKey.Equal(first.Founding.Members[0].Key) {
		t.Fatalf("without anything: %+v", first)
	}
	for _, member := range []int{0, 1} { // the directory that it had, and another one that would be new
		n.give(c, c.keys[member])
		if refusal := n.refused("an address book for a lone node"); !strings.Contains(refusal.Error(), "ran alone") {
			t.Errorf("it says %v", refusal)
		}
	}
	n.remove(n.cfg.file(config.AddressBookFile))
	if id := n.load(); !id.Alone || !id.Key.Equal(first.Key) {
		t.Errorf("a lone node that has a cluster's key lying about: %+v", id)
	}
}

// TestDirectoryInPlaceOfAFile: container engines create one where a mounted file is missing.
func TestDirectoryInPlaceOfAFile(t *testing.T) {
	c := newCluster(t, "a:1", "b:1")
	for _, name := range []string{config.AddressBookFile, "key_0.pem"} {
		n := newNode(t)
		n.give(c, c.keys[0])
		path := n.cfg.file(name)
		n.remove(path)
		if err := os.Mkdir(path, 0o700); err != nil {
			t.Fatal(err)
		}
		if refusal := n.refused(name); !strings.Contains(refusal.Error(), path+" is a directory") {
			t.Errorf("it says %v", refusal)
		}
	}
}

// TestAloneTwice: if two processes start at the same time, the one that continues has the key
// that stays.
func TestAloneTwice(t *testing.T) {
	for range 10 {
		n := newNode(t)
		keys := make(chan *ecdsa.PrivateKey, 4)
		for range cap(keys) {
			go func() {
				id, err := Load(&n.cfg)
				if err != nil {
					t.Error(err)
					id = &Identity{}
				}
				keys <- id.Key
			}()
		}
		var found []*ecdsa.PrivateKey
		for range cap(keys) {
			found = append(found, <-keys)
		}
		if t.Failed() {
			return
		}
		for _, key := range found {
			if !key.Equal(n.load().Key) {
				t.Fatal("a process has a key that another one has replaced")
			}
		}
	}
}

func TestAloneAfterACrash(t *testing.T) {
	n := newNode(t)
	first := n.load()
	n.remove(aloneFile(first.DataDir, config.AddressBookFile))
	if id := n.load(); !id.Key.PublicKey.Equal(id.Founding.Members[0].Key) {
		t.Errorf("the key is not that of the book: %+v", id)
	}
}

// TestEarlierData: other directories do not keep a node from its own data.
func TestEarlierData(t *testing.T) {
	c, before := newCluster(t, "a:1", "b:1", "c:1"), newCluster(t, "a:1", "b:1")
	n := newNode(t)
	n.work(1)
	n.give(before, before.keys[1])
	n.cfg.DataDir = filepath.Join(n.cfg.Dir, "data", "1")
	n.work(1)
	n.give(c, c.keys[2])
	n.cfg.DataDir = filepath.Join(n.cfg.Dir, "data", "2")
	n.work(1)
	n.cfg.DataDir = ""
	for _, now := range []cluster{c, c.moved(2, 1, 0)} {
		n.give(now, c.keys[2])
		if id := n.load(); id.Self != 2 || filepath.Base(id.DataDir) != "2" {
			t.Errorf("it is %+v", id)
		}
	}
}

func TestForgottenBook(t *testing.T) {
	c := newCluster(t, "a:1", "b:1")
	for what, test := range map[string]func(n *node){
		"a key in the directory": func(n *node) {
			n.give(c, c.keys[1])
			n.remove(n.cfg.file(config.AddressBookFile))
		},
		"a key elsewhere":  func(n *node) { n.cfg.SecretKeyFile = "/run/secrets/key" },
		"a key as text":    func(n *node) { n.cfg.SecretKey = "00" },
		"data":             func(n *node) { n.give(c, c.keys[0]); n.work(1); n.forget() },
		"data of number 1": func(n *node) { n.give(c, c.keys[1]); n.work(1); n.forget() },
		"an identity":      func(n *node) { n.give(c, c.keys[0]); n.work(0); n.forget() },
	} {
		n := newNode(t)
		test(n)
		if refusal := n.refused(what); !strings.Contains(refusal.Error(), "no address book") {
			t.Errorf("%s: it says %v", what, refusal)
		}
	}
}
