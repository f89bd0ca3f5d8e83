package identity

import (
	"crypto/ecdsa"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/booklist"
	"github.com/foxmq/foxmq/internal/config"
)

// locate finds the node's data directory, and reads the founding book (the address book with which
// the cluster first started) from it. A node without data takes the founding book from the current
// address book. locate returns an error for such a node if any directory that might be its own has
// data that does not match the current book.
func (id *Identity) locate(cfg *Config, present *addressbook.Book) error {
	found := examineDirs(cfg, &id.Key.PublicKey, present)
	if i := slices.IndexFunc(found, func(f finding) bool { return f.belongsTo(&id.Key.PublicKey, present) }); i >= 0 {
		id.DataDir = found[i].dir
		return id.join(found[i].founding, present, found[i].chain)
	}
	founding := present.Origin()
	for _, f := range found {
		if f.err != nil {
			return id.offerFreshStart(f.err, found, present)
		}
		founding = f.founding
	}
	if err := id.join(founding, present, chain{booklist.Of(founding)}); err != nil {
		return err
	}
	id.DataDir = cfg.nodeDataDir(id.Self)
	if i := slices.IndexFunc(found, func(f finding) bool { return f.dir == id.DataDir }); i >= 0 {
		return refuse("give each node a directory of its own, which may be empty: --data-dir",
			"%s belongs to node %d, and this is node %d", id.DataDir, found[i].node, id.Self)
	}
	return nil
}

// finding describes a directory that contains data: its owner, or the error that says why this node
// cannot use it.
type finding struct {
	dir string
	owner
	err error
}

// belongsTo reports whether the directory belongs to the member with the key, or to the member that
// this key replaces.
func (f *finding) belongsTo(key *ecdsa.PublicKey, present *addressbook.Book) bool {
	return f.err == nil && f.node == f.chain.number(key, present)
}

// examineDirs examines all directories that may have the data of the node with the key.
func examineDirs(cfg *Config, key *ecdsa.PublicKey, present *addressbook.Book) (found []finding) {
	index, _ := present.Find(key)
	number := present.Number(index)
	first := cfg.nodeDataDir(number)
	for _, dir := range dataDirs(cfg, first) {
		o, err := ownerOf(dir, present)
		if o.empty {
			continue
		}
		if err == nil {
			err = o.belongs(dir, cfg.file(config.AddressBookFile), present)
		}

		// The directory has no identity file, so take the number from the address book or the
		// directory's name.
		if o.node == unknown {
			o.node = number
			if dir != first {
				o.node, _ = numberOf(filepath.Base(dir))
			}
		}
		found = append(found, finding{dir, o, err})
	}
	return found
}

// dataDirs returns the directories that may contain a node's data. If the argument first is the
// default directory, data/<number>, the result includes the directories of other numbers, since the
// order in the address book may have changed.
func dataDirs(cfg *Config, first string) []string {
	dirs := []string{first}
	if cfg.DataDir != "" {
		return dirs
	}
	parent := filepath.Dir(first)
	entries, _ := os.ReadDir(parent) // no entries if the directory does not exist
	for _, e := range entries {
		dir := filepath.Join(parent, e.Name())
		if _, ok := numberOf(e.Name()); !ok || dir == filepath.Clean(first) {
			continue
		}
		if _, err := os.ReadDir(dir); err == nil { // an unreadable directory belongs to another user's node
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// numberOf parses the name of a default data directory, which is a member number.
func numberOf(name string) (node int, ok bool) {
	n, err := strconv.ParseUint(name, 10, 16)
	return int(n), err == nil
}
