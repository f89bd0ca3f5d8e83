package identity

import (
	"bytes"
	"fmt"
	"path/filepath"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// usageFile is a file next to a node's key. It records that the key has signed events, so that a node without data can tell whether it is
// new or has lost them. A node that runs alone has none, since its key is part of its data.
type usageFile struct {
	Node    int    `toml:"node"`
	Cluster string `toml:"cluster"`  // hash of the founding book
	DataDir string `toml:"data-dir"` // where the data were
	Since   string `toml:"since"`
}

func (h *usageFile) encode() []byte {
	var b bytes.Buffer
	b.WriteString("# This node has been part of a cluster. If its data are lost, it waits for an operator before it starts a new one.\n" +
		"# To start a new cluster without that, remove this file and the data on all nodes.\n\n")
	fmt.Fprintf(&b, "node = %d\ncluster = %q\ndata-dir = %q\nsince = %q\n", h.Node, h.Cluster, h.DataDir, h.Since)
	return b.Bytes()
}

// HistoryFile returns the path of the file that records that the node's key has signed events.
func (id *Identity) HistoryFile() string {
	return filepath.Join(id.KeyDir, "history_"+addressbook.Fingerprint(&id.Key.PublicKey)+".toml")
}

// Remember creates the history file, if necessary, before the node signs an event.
func (id *Identity) Remember() error {
	path := id.HistoryFile()
	if id.Book() == nil || exists(path) {
		return nil
	}
	dir, err := filepath.Abs(id.DataDir)
	if err != nil {
		dir = id.DataDir
	}
	h := usageFile{id.Self, fmt.Sprintf("%x", id.Founding.Hash()), dir, time.Now().UTC().Format(time.RFC3339)}
	return files.Write(files.File{Path: path, Data: h.encode(), Mode: 0o600})
}

// Past returns the data directory that this node has used before, or "" if it never had data. An unreadable history file counts as proof
// that it had.
func (id *Identity) Past() string {
	path := id.HistoryFile()
	if id.Book() == nil || !exists(path) {
		return ""
	}
	var h usageFile
	if data, err := files.Settings.ReadBytes(path); err != nil || tomlfile.Decode(path, data, &h) != nil || h.DataDir == "" {
		return "another directory"
	}
	return h.DataDir
}
