package identity

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// note is the content of a data directory's identity file: its cluster and node.
type note struct {
	founding *addressbook.Book
	node     int
}

// noteFile is the format of the identity file. The founding address book is stored in base64, so
// that an operator who replaces an address in all files on the host does not change it. Comments in
// the file show the book in readable form.
type noteFile struct {
	Node     int    `toml:"node"`
	Founding string `toml:"founding-book"`
}

func (n *note) encode() []byte {
	var b bytes.Buffer
	b.WriteString(
		"# The cluster to which this directory belongs, and its node. FoxMQ reads this file; leave it as it is.\n" +
			"# The cluster was founded with these nodes. Where they are now, address-book.toml says.\n#\n")
	for i, m := range n.founding.Members {
		fmt.Fprintf(&b, "#   node %-3d  key %s  %s\n", i, addressbook.Fingerprint(m.Key), m.Addr)
	}
	fmt.Fprintf(&b, "\nnode = %d\nfounding-book = %q\n", n.node, base64.StdEncoding.EncodeToString(n.founding.Encode()))
	return b.Bytes()
}

// readNote returns the content of a data directory's identity file, or nil if it is missing or
// invalid. The caller can then identify the cluster by the directory's events.
func readNote(dir string) *note {
	path := filepath.Join(dir, store.IdentityFile)
	var f noteFile
	if data, err := os.ReadFile(path); err != nil || tomlfile.Decode(path, data, &f) != nil {
		return nil
	}
	encoded, err := base64.StdEncoding.DecodeString(f.Founding)
	if err != nil {
		return nil
	}
	founding, err := addressbook.Decode(encoded)
	if err != nil || f.Node < 0 || f.Node >= event.MaxMembers && !follower.Is(f.Node) {
		return nil
	}
	return &note{founding, f.Node}
}

// FoundingOf returns the address book with which a data directory's cluster was founded, or nil if
// the directory does not say.
func FoundingOf(dataDir string) *addressbook.Book {
	for _, dir := range []string{dataDir, filepath.Join(dataDir, store.FollowerDir)} {
		if noted := readNote(dir); noted != nil {
			return noted.founding
		}
	}

	book, err := addressbook.Load(aloneFile(dataDir, config.AddressBookFile))
	if err != nil {
		return nil
	}
	return book
}

// Save writes the identity file into the open data directory. It must be called before anything
// else is written there.
func (id *Identity) Save() error {
	if id.Follower {
		return id.SaveIn(id.KeyDir)
	}
	return id.SaveIn(id.DataDir)
}

// SaveIn writes the identity into a directory that is to become the data directory.
func (id *Identity) SaveIn(dir string) error {
	if id.Book() == nil {
		return nil // a node that runs alone already has its address book and key in the data directory
	}
	path := filepath.Join(dir, store.IdentityFile)
	data := (&note{id.Founding, id.Self}).encode()
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, data) {
		return nil
	}
	if err := files.Write(files.File{Path: path, Data: data, Mode: 0o600}); err != nil {
		return fmt.Errorf("save the node's identity: %w", err)
	}
	return nil
}

// usageFile is the format of the key's history file, which is stored next to the key and is
// unrelated to the message history. It records that the key has signed events, so a node without
// data can tell whether it is new or has lost its data. A node that runs alone has none.
type usageFile struct {
	Node    int    `toml:"node"`
	Cluster string `toml:"cluster"`  // hash of the cluster's first address book
	DataDir string `toml:"data-dir"` // the data directory that the node used
	Since   string `toml:"since"`
}

func (u *usageFile) encode() []byte {
	var b bytes.Buffer
	b.WriteString(
		"# This node has been part of a cluster. If its data are lost, it waits for an operator before it starts a new one.\n" +
			"# To start a new cluster without that, remove this file and the data on all nodes.\n\n")
	fmt.Fprintf(&b, "node = %d\ncluster = %q\ndata-dir = %q\nsince = %q\n", u.Node, u.Cluster, u.DataDir, u.Since)
	return b.Bytes()
}

// HistoryFile returns the path of the file that records that the node's key has signed events.
func (id *Identity) HistoryFile() string { return historyFile(id.KeyDir, &id.Key.PublicKey) }

func historyFile(dir string, key *ecdsa.PublicKey) string {
	return filepath.Join(dir, "history_"+addressbook.Fingerprint(key)+".toml")
}

// Remember creates the key's history file (see usageFile) unless it exists. Call it before the node
// sends an event.
func (id *Identity) Remember() error {
	path := id.HistoryFile()
	if id.Book() == nil || files.Exists(path) {
		return nil
	}
	dir, err := filepath.Abs(id.DataDir)
	if err != nil {
		dir = id.DataDir
	}
	h := usageFile{id.Self, fmt.Sprintf("%x", id.Founding.Hash()), dir, time.Now().UTC().Format(time.RFC3339)}
	return files.Write(files.File{Path: path, Data: h.encode(), Mode: 0o600})
}

// Past returns the data directory that this node has used before, or "" if it never had data. If
// the history file is unreadable, Past assumes that the node had data.
func (id *Identity) Past() string {
	path := id.HistoryFile()
	if id.Book() == nil || !files.Exists(path) {
		return ""
	}
	return cmp.Or(recordedDir(path), "another directory")
}

// recordedDir returns the data directory that a history file names, or "" if the file is unreadable.
func recordedDir(path string) string {
	var h usageFile
	data, err := files.SettingsLimit.ReadBytes(path)
	if err != nil || tomlfile.Decode(path, data, &h) != nil {
		return ""
	}
	return h.DataDir
}

// RevokedFiles returns where a member lists the revoked invitations. The copy beside its key outlasts
// the loss of its data.
func (id *Identity) RevokedFiles() []string {
	if id.Follower {
		return nil
	}

	paths := []string{filepath.Join(id.DataDir, "revoked.txt")}
	if id.Book() != nil {
		paths = append(paths, filepath.Join(id.KeyDir, "revoked_"+addressbook.Fingerprint(&id.Key.PublicKey)+".txt"))
	}
	return paths
}
