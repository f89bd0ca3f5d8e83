// Package identity determines which node of which cluster this is.
//
// A cluster is identified by the hash of its founding book, the address book with which it was
// first started. Its founding members are identified by their keys and their order in that book.
// The book is stored in the data directory, so that editing the address book file later can only
// change addresses. Changes of members are stored there too (package membership), and the address
// book file is rewritten to match them. If a file names one cluster and the stored events were
// signed for another, the events' signatures decide.
//
// A follower gets its number and its books by joining with a token. It keeps them and its key in
// its data directory, since many followers may share one read-only configuration directory.
//
// # Concurrency
//
// Learn, MakeKey, Rekey, Admit and Renumber must not run concurrently with any other use of an
// Identity. Everything else may be called from any goroutine.
package identity

import (
	"cmp"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/booklist"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Identity says which node of which cluster this is.
type Identity struct {
	Founding *addressbook.Book // identifies the cluster, and gives its first members their numbers
	Key      *ecdsa.PrivateKey
	Self     int    // this node's number as a member or follower
	Follower bool   // the node serves clients, but is not a member
	Alone    bool   // there was no address book at the start
	DataDir  string // data directory, which need not exist
	KeyDir   string // directory of the key file, or else the configuration directory; it also holds HistoryFile

	Saves *files.Retrier // repeats the writing of the address book; may be nil

	mu    sync.Mutex
	chain chain // guarded by mu

	dir              string // Config.Dir
	hasDefaultData   bool   // Config.DataDir is not set
	token, tokenFile string // Config.Join and Config.JoinFile

	writing sync.Mutex                       // held while the node changes its address book
	keyFile string                           // "" if the key does not come from a file
	present atomic.Pointer[addressbook.Book] // the current content of the address book file; nil if there is no file
	file    *files.Watched
	watcher *files.Watcher
	outcome files.Outcome
}

// Load determines the identity from the address book, the key and the data directory, and changes
// no existing file. An error with a hint means that these do not belong together.
func Load(cfg *Config) (*Identity, error) {
	if cfg.follows() {
		return loadFollower(cfg)
	}

	path := cfg.file(config.AddressBookFile)
	id := &Identity{
		KeyDir:         cfg.Dir,
		dir:            cfg.Dir,
		hasDefaultData: cfg.DataDir == "",
		file:           files.Watch(path),
		watcher:        files.NewWatcher(),
	}
	_, _ = id.file.Poll() // detect changes from now on
	if !files.Exists(path) {
		return id, id.loadAlone(cfg)
	}
	if err := mustBeFile(path); err != nil {
		return nil, err
	}
	book, err := addressbook.Load(path)
	if err != nil {
		return nil, err
	}
	key, source, err := loadKey(cfg, book)
	if err != nil {
		return nil, err
	}
	if _, ok := book.Find(&key.PublicKey); !ok && book.Later != nil {
		return nil, refuse("if this node was removed, "+HowToReturn, "%s: the key from %s is not in list %d",
			path, source, book.Later.List)
	} else if !ok {
		return nil, refuse("each key_N.pem belongs to the address book that was written with it",
			"%s: this address book does not list the key from %s", path, source)
	}
	id.Key = key
	if cfg.SecretKey == "" {
		id.KeyDir, id.keyFile = filepath.Dir(source), source
	}
	return id, id.locate(cfg, book)
}

// Peers reports whether other nodes have this node's data, too.
func (id *Identity) Peers() bool {
	l := id.lists().last()
	return l.Size() > 1 || l.Find(&id.Key.PublicKey) < 0
}

// Dispensable reports whether the cluster can continue without this node. The other members can
// then send it a state that a supermajority has signed, should it lose its own. That needs at least
// four members, unless this node is a follower.
func (id *Identity) Dispensable() bool { return id.Follower || id.lists().last().Size() > 3 }

// Moved reports whether the address book differs from the founding book in addresses or order.
// Release 0.1.0 would mistake such a book for the book of another cluster.
func (id *Identity) Moved() bool {
	b := id.present.Load()
	return !id.Follower && b != nil && b.Hash() != id.Founding.Hash()
}

// Book returns the address book as it is in the file, or nil.
func (id *Identity) Book() *addressbook.Book { return id.present.Load() }

// join sets the identity's founding book, its lists of members, its member number and its current
// address book (the argument present). It fails if that address book does not match the lists.
func (id *Identity) join(founding, present *addressbook.Book, lists chain) error {
	if err := lists.fits(founding, present); err != nil {
		return err
	}
	id.Founding, id.chain, id.Self = founding, lists, lists.number(&id.Key.PublicKey, present)
	id.present.Store(present)
	return nil
}

// Learn sets the founding book of a node without data to the book that the other members
// have reported.
func (id *Identity) Learn(founding *addressbook.Book) error {
	return id.join(founding, id.Book(), chain{booklist.Of(founding)})
}

// loadKey returns the node's key and its source.
func loadKey(cfg *Config, book *addressbook.Book) (key *ecdsa.PrivateKey, source string, err error) {
	if cfg.SecretKey != "" {
		key, err = addressbook.ParseKeyHex(cfg.SecretKey)
		if err != nil {
			return nil, "", fmt.Errorf("secret-key: %w", err)
		}
		return key, "secret-key", nil
	}
	source = cfg.SecretKeyFile
	if source == "" {
		source, err = onlyKey(cfg.Dir, book)
		if err != nil {
			return nil, "", err
		}
	}
	if err := mustBeFile(source); err != nil {
		return nil, "", err
	}
	key, err = readKey(source)
	return key, source, err
}

func mustBeFile(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return refuse("put the file there; Docker creates a directory if the file to mount is missing",
			"%s is a directory", path)
	}
	return nil
}

// onlyKey returns the path of the only key_N.pem in dir or, if there are several, of the only one
// whose key is in the book. So a node's future key can be stored next to its current key, and
// neither has to be overwritten.
func onlyKey(dir string, book *addressbook.Book) (string, error) {
	keys, err := keyFiles(dir)
	if err != nil {
		return "", err
	}
	const remedy = "say which node this is: --secret-key-file "
	switch len(keys) {
	case 1:
		return keys[0], nil
	case 0:
		return "", refuse(remedy+"FILE", "%s has an address book but no key_N.pem", dir)
	}
	listed := slices.DeleteFunc(slices.Clone(keys), func(path string) bool {
		key, err := readKey(path)
		if err != nil {
			// Skip an erased key; any other unreadable file may be the right key.
			return errors.Is(err, membership.ErrRemoved)
		}
		_, found := book.Find(&key.PublicKey)
		return !found
	})
	switch len(listed) {
	case 1:
		return listed[0], nil
	case 0:
		return "", refuse("put the address book there that foxmq members wrote for this node's new key",
			"none of the %d keys in %s is in the address book", len(keys), dir)
	default:
		return "", refuse(remedy+listed[0], "%s has %d keys", dir, len(keys))
	}
}

func keyFiles(dir string) (keys []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("find key: %w", err)
	}
	for _, e := range entries {
		if isKey, _ := filepath.Match("key_*.pem", e.Name()); isKey {
			keys = append(keys, filepath.Join(dir, e.Name()))
		}
	}
	return keys, nil
}

// Config says where a node's files are. The fields are named and explained as in foxmq.Options.
type Config struct {
	Dir           string
	DataDir       string
	SecretKeyFile string
	SecretKey     string
	Join          string
	JoinFile      string
	LookOnly      bool // create no files; a new node that runs alone then has no address book and no key
}

func (c *Config) file(name string) string { return filepath.Join(c.Dir, name) }

func (c *Config) nodeDataDir(node int) string {
	return cmp.Or(c.DataDir, filepath.Join(c.Dir, "data", strconv.Itoa(node)))
}
