package identity

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/shell"
)

// ForgetCommand returns the command after which the members start empty, once they have all lost their
// data. It deletes only their history files. It is "" unless these are all beside this node's key, and
// nothing else tells of the data.
func (id *Identity) ForgetCommand() string {
	book := id.Book()
	if book == nil || book.Later != nil { // only the first members can begin a cluster
		return ""
	}

	histories := historyFiles(id.KeyDir, book)
	if len(histories) < len(book.Members) {
		return ""
	}

	if slices.ContainsFunc(append(recordedDirs(histories), id.DataDir), store.ShowsUse) {
		return ""
	}
	return removeCommand(histories)
}

// offerFreshStart adds to a refusal the command that deletes the data of another cluster, if that ran on
// this machine alone. In any other cluster a wrong file is the likelier cause, and one command is not enough.
func (id *Identity) offerFreshStart(refusal error, found []finding, present *addressbook.Book) error {
	var dirs, paths []string
	var books []*addressbook.Book
	for _, f := range found {
		if f.err == nil {
			continue
		}
		if !f.mayBeOfEarlierDemo(present) {
			return refusal
		}
		dirs = append(dirs, f.dir)
		books = append(books, f.founding)
		for _, l := range f.chain[min(1, len(f.chain)):] {
			books = append(books, BookOf(f.founding, l))
		}
	}

	for _, book := range books {
		// Containers on one machine have their own addresses, but may share the directory.
		if !isOnOneHost(book) && len(dirs) < len(book.Members) {
			return refusal
		}
		paths = append(paths, historyFiles(id.KeyDir, book)...)
	}
	for _, dir := range dirs {
		paths = append(paths, dataPaths(dir)...)
		paths = append(paths, asideBeside(dir)...)
	}

	slices.Sort(paths)
	return hint.With(refusal,
		"%s; to start afresh, and lose all stored messages, sessions and cluster users, stop the nodes and run: %s",
		hint.Of(refusal), removeCommand(slices.Compact(paths)))
}

// mayBeOfEarlierDemo reports whether the refusal of a directory is what a demo gets when its book
// is made anew. Unknown data, or a book with some of the old keys, calls for a repair.
func (f *finding) mayBeOfEarlierDemo(present *addressbook.Book) bool {
	if f.alone { // a broker that is to join other machines has the only copy of its data
		return present.Later == nil && isOnOneHost(present)
	}
	return errors.Is(f.err, errForeignData)
}

// isOnOneHost reports whether all addresses of a book have the same host.
func isOnOneHost(book *addressbook.Book) bool {
	hosts := map[string]bool{}
	for _, m := range book.Members {
		host, _, _ := net.SplitHostPort(m.Addr)
		if net.ParseIP(host).IsLoopback() {
			host = "localhost"
		}
		hosts[host] = true
	}

	delete(hosts, "") // a later list need not repeat a founder's address
	return len(hosts) <= 1
}

// historyFiles returns the history files of a book's members that are in a directory.
func historyFiles(dir string, book *addressbook.Book) (paths []string) {
	for _, m := range book.Members {
		if path := historyFile(dir, m.Key); files.Exists(path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// recordedDirs returns the data directories that history files name.
func recordedDirs(histories []string) []string {
	return slices.DeleteFunc(container.Map(histories, recordedDir), func(dir string) bool { return dir == "" })
}

// dataPaths returns what must be deleted to empty a data directory. That is the directory itself only if
// it has nothing of the operator's, and is neither a link nor a mount point.
func dataPaths(dir string) []string {
	entries, _ := os.ReadDir(dir) // its data has been read
	var own []string
	for _, e := range entries {
		if isDataName(e.Name()) {
			own = append(own, filepath.Join(dir, e.Name()))
		}
	}

	info, err := os.Lstat(filepath.Clean(dir))
	if err == nil && info.IsDir() && len(own) == len(entries) && files.SameDevice(dir, filepath.Join(dir, "..")) {
		return []string{dir}
	}
	return own
}

// asideBeside returns the data that was set aside beside a data directory. It would make a node wait.
func asideBeside(dir string) []string {
	return slices.DeleteFunc(store.ListAside(dir), func(aside string) bool {
		return filepath.Dir(aside) == filepath.Clean(dir)
	})
}

// removeCommand returns the command line that deletes files and directories. Its paths are absolute, so
// that it cannot hit another node's files if it is run in another directory.
func removeCommand(paths []string) string {
	words := container.Map(paths, func(path string) string {
		if absolute, err := filepath.Abs(path); err == nil {
			path = absolute
		}
		if runtime.GOOS == "windows" {
			return "'" + strings.ReplaceAll(path, "'", "''") + "'"
		}
		return shell.QuotePath(path)
	})

	if runtime.GOOS == "windows" {
		return "Remove-Item -Recurse -LiteralPath " + strings.Join(words, ", ")
	}
	return "rm -r " + strings.Join(words, " ")
}
