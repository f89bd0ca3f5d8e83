package identity

import (
	"bytes"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/booklist"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/util/files"
)

// BookOf returns the address book for the list of members l, in the cluster with the given founding
// book (its first address book).
func BookOf(founding *addressbook.Book, l *membership.List) *addressbook.Book {
	b := &addressbook.Book{Later: &addressbook.Later{Founding: founding, List: l.Number}}
	for _, m := range l.Members {
		b.Members = append(b.Members, addressbook.Member{Key: m.Key, Addr: m.Addr})
		b.Later.Numbers = append(b.Later.Numbers, m.Number)
	}
	return b
}

// chain holds the lists of members that a node knows, oldest first. It begins with the
// founding list.
type chain []*membership.List

// chainOf returns the lists of members that are stored in a data directory.
func chainOf(dir string, founding *addressbook.Book) chain {
	notes := epochsOf(dir)
	return notes.Lists(founding.Keys())
}

func (c chain) last() *membership.List { return c[len(c)-1] }

// errOtherCluster means that an address book names another founding book.
var errOtherCluster = errors.New("the address book belongs to another cluster")

// fits returns nil if the address book has the same keys as a list in the chain, or holds a
// proposed or newer list of the same cluster.
func (c chain) fits(founding, book *addressbook.Book) error {
	if l := book.Later; l != nil && l.Founding.Hash() != founding.Hash() {
		return errOtherCluster
	} else if l != nil && (l.Proposed || l.List > c.last().Number) {
		return nil
	}
	var err error
	for _, l := range c {
		if err = BookOf(founding, l).CompareKeys(book); err == nil {
			break
		}
	}
	return err
}

// number returns the number of the member with the key. It looks in the lists first, and then in
// the address book.
func (c chain) number(key *ecdsa.PublicKey, book *addressbook.Book) int {
	for _, l := range c {
		if slot := l.Find(key); slot >= 0 {
			return l.Members[slot].Number
		}
	}
	index, _ := book.Find(key)
	return book.Number(index)
}

// lists returns the lists of members that the cluster has decided on, as far as this node knows.
func (id *Identity) lists() chain {
	id.mu.Lock()
	defer id.mu.Unlock()
	return id.chain
}

// Expected returns the latest list that this node knows from its data or its address book, and
// whether that list is only proposed.
func (id *Identity) Expected() (l *membership.List, proposed bool) {
	l, b := id.lists().last(), id.present.Load()
	if b != nil && b.Later != nil && b.Later.List > l.Number {
		return booklist.Of(b), b.Later.Proposed
	}
	return l, false
}

// Locate returns the members with their present addresses. The address book overrides the address
// in the list.
func (id *Identity) Locate(members []membership.Member) []membership.Member {
	members = slices.Clone(members)
	b := id.present.Load()
	for i := 0; b != nil && i < len(members); i++ {
		if index, ok := b.Find(members[i].Key); ok {
			members[i].Addr = b.Members[index].Addr
		} else if index, ok := id.Founding.Find(members[i].Key); ok && members[i].Addr == "" {
			members[i].Addr = id.Founding.Members[index].Addr
		}
	}
	return members
}

// Follow records the lists of members that the cluster has had, and updates the address book. If
// the book cannot be written, Follow only logs a warning, since the list in the data directory
// takes precedence.
func (id *Identity) Follow(lists []*membership.List, log *zap.Logger) error {
	l := chain(lists).last()
	id.mu.Lock()
	if l.Number >= id.chain.last().Number { // an older list means that the node has lost its data
		id.chain = lists
	}
	id.mu.Unlock()
	slot := l.Find(&id.Key.PublicKey)
	if l.Number == 1 || slot < 0 && !id.Follower {
		return nil
	}
	if err := id.Saves.Save(id.file.Path(), func() error { return id.writeBook(l) }); err != nil {
		log.Warn("the address book has an earlier list of members and cannot be rewritten",
			zap.Uint64("list", l.Number),
			zap.String("hint", "foxmq members book prints the present one"), zap.Error(err))
	}
	if id.Follower {
		return nil
	}
	if number := l.Members[slot].Number; number != id.Self {
		return refuse("start it with the present address book and an empty data directory",
			"this node was started as member %d, and the cluster has made it member %d", id.Self, number)
	}
	return nil
}

// writeBook writes the list l to the address book, unless the book already has that list or a later
// one. For a node that ran alone, it also writes the key next to the book.
func (id *Identity) writeBook(l *membership.List) error {
	id.writing.Lock()
	defer id.writing.Unlock()

	path := id.file.Path()
	b, err := addressbook.Load(path)
	if err == nil && b.Later != nil && (b.Later.List > l.Number || b.Later.List == l.Number && !b.Later.Proposed) {
		return nil
	}
	var keys []*ecdsa.PrivateKey
	if id.present.Load() == nil {
		keys = append(keys, id.Key)
	}
	book := BookOf(id.Founding, &membership.List{Number: l.Number, Members: id.Locate(l.Members)})

	// An operator may have edited a member's address to one that a joining member also uses.
	if err := book.Validate(); err != nil {
		return err
	}
	if err := addressbook.Write(filepath.Dir(path), book, keys, true); err != nil {
		return err
	}
	if len(keys) > 0 {
		_ = id.IgnoreMade(id.keyFile) // the node does not depend on git
	}
	id.present.Store(book)
	return nil
}

// erased is the content of a key file after its node was removed.
const erased = "# This node was removed from its cluster, and has erased its key.\n"

// EraseKey erases the key of a node that was removed. A thief could use the keys of former members
// to mislead a node that has not learned of their removal. A key file that now contains a different
// key is not changed.
func (id *Identity) EraseKey() (err error) {
	if id.keyFile == "" {
		return errors.New("the key was not read from a file")
	}
	for _, path := range []string{id.keyFile, aloneFile(id.DataDir, aloneKey)} {
		if key, loadErr := addressbook.LoadKey(path); loadErr == nil && key.Equal(id.Key) {
			err = errors.Join(err, files.Write(files.File{Path: path, Data: []byte(erased), Mode: 0o600}))
		}
	}
	return err
}

// WarnOfKeyFile logs the unused PEM blocks in the address book and in the key's file. It skips the
// latter if that is also one of the files with certificates, whose readers warn.
func (id *Identity) WarnOfKeyFile(log *zap.Logger, certFiles ...string) {
	addressbook.WarnOfBook(id.file.Path(), files.WarnIn(log))
	if id.keyFile != "" && !slices.Contains(certFiles, id.keyFile) {
		addressbook.WarnOfKeyFile(id.keyFile, files.WarnIn(log))
	}
}

// HowToReturn tells the operator how a removed node can join again.
const HowToReturn = "it can join again with a new key: foxmq members add"

func readKey(path string) (*ecdsa.PrivateKey, error) {
	key, err := addressbook.LoadKey(path)
	if err != nil {
		if data, _ := files.SettingsLimit.ReadBytes(path); bytes.Equal(data, []byte(erased)) {
			return nil, fmt.Errorf("%w: %w", membership.ErrRemoved, refuse(HowToReturn, "%s is erased", path))
		}
	}
	return key, err
}
