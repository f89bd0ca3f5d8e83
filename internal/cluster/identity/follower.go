package identity

import (
	"cmp"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/files"
)

// followerDir returns where a follower has its key, its identity file and its address book. Its
// number is not known before it joins, so it has the default data directory of a node that runs
// alone. Earlier releases look there too, and refuse what they find.
func (c *Config) followerDir() string { return filepath.Join(c.nodeDataDir(0), store.FollowerDir) }

// follows reports whether the node is a follower, or is to become one.
func (c *Config) follows() bool {
	return c.Join != "" || c.JoinFile != "" || store.IsFollower(c.nodeDataDir(0))
}

// loadFollower loads as much of a follower's identity as exists, and creates nothing.
func loadFollower(cfg *Config) (*Identity, error) {
	dir := cfg.followerDir()
	id := &Identity{
		Follower:       true,
		DataDir:        cfg.nodeDataDir(0),
		KeyDir:         dir,
		dir:            cfg.Dir,
		hasDefaultData: cfg.DataDir == "",
		token:          cfg.Join,
		tokenFile:      cfg.JoinFile,
		file:           files.Watch(filepath.Join(dir, config.AddressBookFile)),
		watcher:        files.NewWatcher(),
	}
	_, _ = id.file.Poll() // detect changes from now on

	if err := mayFollow(cfg, id.DataDir); err != nil {
		return nil, err
	}
	if err := id.readFollower(); err != nil {
		return nil, refuse("to join anew, empty "+id.DataDir+" and give a token: --join", "%w", err)
	}

	token, err := id.Token()
	_, damaged := errors.AsType[damagedFileError](err)
	switch {
	case err != nil && !damaged:
		return nil, err
	case token == nil && !id.Joined():
		return nil, refuse("give it a token: --join; for another kind of node, remove "+dir,
			"%s belongs to a follower that has not joined a cluster yet", id.DataDir)
	}
	return id, nil
}

// mayFollow returns an error if the node's key or data are a member's. With a data directory of its
// own, a follower may share the members' configuration directory.
func mayFollow(cfg *Config, dir string) error {
	isFollower := store.IsFollower(dir)
	key := clusterKey(cfg)
	hasKey := cmp.Or(cfg.SecretKey, cfg.SecretKeyFile) != "" || key != "" && cfg.DataDir == ""

	switch {
	case hasKey && isFollower:
		return refuse("a member needs an empty directory: --data-dir; a follower runs without that key",
			"%s belongs to a follower, and %s is the key of a member", dir, key)
	case hasKey:
		return refuse("leave out --join to run the member; a follower needs no key, and a directory of its own",
			"%s is the key of a member, which cannot join as a follower", key)
	case isFollower:
		return nil
	}

	const remedy = "leave out --join to run that node, or give the follower an empty directory: --data-dir"
	o, err := ownerOf(dir, nil)
	switch {
	case err != nil:
		return err
	case o.alone:
		return refuse(remedy, "%s belongs to a node that runs alone, which cannot join as a follower", dir)
	case readNote(dir) != nil:
		return refuse(remedy, "%s belongs to a member, which cannot join as a follower", dir)
	case !o.empty:
		return refuse(remedy, "%s has a node's data, but no follower's key", dir)
	}
	return nil
}

// readFollower reads the files that MakeKey and Admit have written.
func (id *Identity) readFollower() (err error) {
	if !store.IsFollower(id.DataDir) {
		return nil
	}
	id.Key, err = addressbook.LoadKey(filepath.Join(id.KeyDir, store.FollowerKey))
	if err != nil {
		return err
	}

	path := filepath.Join(id.KeyDir, store.IdentityFile)
	if !files.Exists(path) {
		return nil
	}
	noted := readNote(id.KeyDir)
	if noted == nil || !follower.Is(noted.node) {
		return fmt.Errorf("%s is damaged or unreadable", path)
	}
	book, err := addressbook.Load(id.file.Path())
	if err != nil {
		return err
	}

	id.Self = noted.node
	id.setCluster(noted.founding, book)
	return nil
}

// setCluster sets a follower's books. Its cluster never changes, and calls to an instance that has
// ended may still read the founding book.
func (id *Identity) setCluster(founding, present *addressbook.Book) {
	if !id.Joined() {
		id.Founding = founding
	}
	id.present.Store(present)

	id.mu.Lock()
	defer id.mu.Unlock()
	id.chain = chainOf(id.DataDir, founding)
}

// Joined reports whether a follower has been admitted. Until then it has no number and no books.
func (id *Identity) Joined() bool { return id.Founding != nil }

// MakeKey gives a follower a key, unless it has one. The key is stored before any member sees it,
// so an interrupted attempt to join does not use up a place in the cluster.
func (id *Identity) MakeKey() (err error) {
	if id.Key != nil {
		return nil
	}
	key, err := addressbook.NewKey()
	if err != nil {
		return err
	}

	if err := os.MkdirAll(id.DataDir, 0o700); err != nil {
		return err
	}
	made, err := os.MkdirTemp(id.DataDir, store.FollowerDir+"-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(made)) }()
	if err := addressbook.SaveKey(filepath.Join(made, store.FollowerKey), key); err != nil {
		return err
	}

	// Of two processes that start together, both go on with the key that stays on the disk.
	if err := os.Rename(made, id.KeyDir); err != nil && !store.IsFollower(id.DataDir) {
		return err
	}
	files.SyncDir(id.DataDir)
	return id.readFollower()
}

// Admit stores what a follower has learned by joining. The list has the members' present addresses.
func (id *Identity) Admit(number int, founding *addressbook.Book, l *membership.List) error {
	book := BookOf(founding, l)
	if l.Number == 1 {
		book.Later = nil
	}
	if err := book.Validate(); err != nil {
		return fmt.Errorf("the members' addresses: %w", err)
	}

	// The identity file comes last, since it shows that the follower has joined.
	if err := addressbook.Write(id.KeyDir, book, nil, true); err != nil {
		return err
	}
	_, _ = id.file.Poll() // there is nothing to reload
	id.setCluster(founding, book)
	return id.Renumber(number)
}

// Renumber stores a follower's number.
func (id *Identity) Renumber(number int) error {
	id.Self = number
	return id.Save()
}

// Relocate gives a member another address in a follower's address book. If only the writing fails,
// the address holds until the process ends.
func (id *Identity) Relocate(member *ecdsa.PublicKey, addr string) error {
	id.writing.Lock()
	defer id.writing.Unlock()

	book := *id.Book()
	index, ok := book.Find(member)
	if !ok {
		return nil // it has just left
	}

	// Addresses must differ, so a member that had this one takes the other's until it is found.
	book.Members = slices.Clone(book.Members)
	if other := slices.IndexFunc(book.Members, func(m addressbook.Member) bool { return m.Addr == addr }); other >= 0 {
		book.Members[other].Addr = book.Members[index].Addr
	}
	book.Members[index].Addr = addr
	if err := book.Validate(); err != nil {
		return err
	}

	id.present.Store(&book)
	return addressbook.Write(id.KeyDir, &book, nil, true)
}
