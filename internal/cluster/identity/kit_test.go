package identity

import (
	"crypto/ecdsa"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// cluster is a book with all of its keys.
type cluster struct {
	t    *testing.T
	book *addressbook.Book
	keys []*ecdsa.PrivateKey
}

func newCluster(t *testing.T, addrs ...string) cluster {
	t.Helper()
	book, keys, err := addressbook.Generate(addrs)
	if err != nil {
		t.Fatal(err)
	}
	return cluster{t, book, keys}
}

// moved returns the cluster with its members in that order, each at another address.
func (c cluster) moved(order ...int) cluster {
	c.t.Helper()
	to := cluster{t: c.t, book: &addressbook.Book{}}
	for _, i := range order {
		addr := fmt.Sprintf("moved-%d:%d", i, len(order))
		to.book.Members = append(to.book.Members, addressbook.Member{Key: c.book.Members[i].Key, Addr: addr})
		to.keys = append(to.keys, c.keys[i])
	}
	return to
}

// node is a machine on which one node is set up.
type node struct {
	t   *testing.T
	cfg Config
}

func newNode(t *testing.T) *node {
	t.Helper()
	return &node{t, Config{Dir: t.TempDir()}}
}

// give replaces the address book and the key.
func (n *node) give(c cluster, key *ecdsa.PrivateKey) {
	n.t.Helper()
	n.forget()
	member, _ := c.book.Find(&key.PublicKey)
	if err := addressbook.Write(n.cfg.Dir, c.book, c.keys, true); err != nil {
		n.t.Fatal(err)
	}
	keys, _ := keyFiles(n.cfg.Dir)
	for _, path := range keys {
		if path != filepath.Join(n.cfg.Dir, fmt.Sprintf("key_%d.pem", member)) {
			n.remove(path)
		}
	}
}

// forget removes the address book and the keys.
func (n *node) forget() {
	n.t.Helper()
	keys, _ := keyFiles(n.cfg.Dir)
	for _, path := range append(keys, n.cfg.file(config.AddressBookFile)) {
		n.remove(path)
	}
}

func (n *node) remove(path string) {
	n.t.Helper()
	if err := os.RemoveAll(path); err != nil {
		n.t.Fatal(err)
	}
}

// load loads the identity, which must work.
func (n *node) load() *Identity {
	n.t.Helper()
	id, err := Load(&n.cfg)
	if err != nil {
		n.t.Fatal(err)
	}
	return id
}

// signed returns an event that the node has made.
func signed(t *testing.T, id *Identity) *event.Event {
	t.Helper()
	e := &event.Event{Creator: id.Self, Seq: 1, BirthRound: 1}
	if err := errors.Join(e.Seal(id.Founding.Domain()), e.Sign(id.Key)); err != nil {
		t.Fatal(err)
	}
	return e
}

// work starts the node, writes so many events, and stops it.
func (n *node) work(events int) *Identity {
	n.t.Helper()
	id := n.load()
	s, err := store.Open(store.Config{Dir: id.DataDir, Ours: id.Ours})
	if err != nil {
		n.t.Fatal(err)
	}
	if err := id.Save(); err != nil {
		n.t.Fatal(err)
	}
	for range events {
		if err := s.Append([]store.Record{signed(n.t, id)}, true); err != nil {
			n.t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		n.t.Fatal(err)
	}
	return id
}

// refused checks that the node refuses to start, and changes nothing.
func (n *node) refused(what string) error {
	n.t.Helper()
	before := filesIn(n.t, n.cfg.Dir)
	_, err := Load(&n.cfg)
	if _, corrupt := errors.AsType[*store.CorruptError](err); corrupt || hint.Of(err) == "" {
		n.t.Fatalf("%s: it says %v", what, err)
	}
	if after := filesIn(n.t, n.cfg.Dir); !maps.Equal(before, after) {
		n.t.Errorf("%s: there were %v and are %v",
			what, slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after)))
	}
	return err
}

// files returns all files of a directory with what they hold.
func filesIn(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		all[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}
