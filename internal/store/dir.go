package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/foxmq/foxmq/internal/store/vfs"
	"github.com/foxmq/foxmq/internal/util/files"
)

// The contents of a data directory.
const (
	nameLock    = "LOCK"         // locked by the process that uses the directory
	nameState   = "state.db"     // the records of the last checkpoint
	nameLog     = "log"          // the log's segments, and the consensus snapshots (bases) of recent checkpoints
	nameFetch   = "fetch"        // a checkpoint being fetched: its state.db and, once that is complete, its log
	nameInstall = "INSTALL"      // marks that the directory fetch is complete and must replace state.db and log
	nameUnused  = "UNUSED"       // exists until the node first appends an event that it created
	nameNotes   = "EPOCH"        // the data given to SetNotes; it stays when a checkpoint is committed or installed
	nameProofs  = "CERTIFICATES" // data with which peers verify the last checkpoints

	nameRestoring = "restoring" // new contents that are being built to replace the present ones (see Replace)
	nameRestored  = "restored"  // new contents that are complete, and are being moved into place
	nameReplaced  = "replaced"  // old contents, being moved out
)

// LockFile is the file in a data directory that the first node to use the directory has created.
const LockFile = nameLock

// IdentityFile is the file in a data directory that names its node and cluster. Package identity
// writes it.
const IdentityFile = "identity.toml"

// HistoryDir is the subdirectory in which package history keeps its files. It is set aside or
// replaced together with the state.
const HistoryDir = "history"

// HistorySettings is the file in HistoryDir that says what is kept.
const HistorySettings = "settings.json"

// FollowerDir is the subdirectory in which package identity keeps a follower's key and books. It
// stays when the data is set aside.
const FollowerDir = "follower"

// FollowerKey is the name of the key's file in FollowerDir.
const FollowerKey = "key.pem"

// IsFollower reports whether a data directory belongs to a follower. The subdirectory alone does not
// show that: an operator may have given its name to the data directory of another node.
func IsFollower(dir string) bool {
	return slices.ContainsFunc([]string{FollowerKey, IdentityFile}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, FollowerDir, name))
		return err == nil
	})
}

// path returns the path of a file within the data directory.
func (s *Store) path(names ...string) string {
	return filepath.Join(s.cfg.Dir, filepath.Join(names...))
}

// FreeSpace returns how many bytes may be written to a directory's disk, or -1 if that is not known.
func FreeSpace(dir string) int64 {
	free, _ := diskSpace(dir)
	return free
}

// Free returns the free bytes of the data directory's file system, or -1 if that is unknown.
func (s *Store) Free() int64 {
	free, _ := s.space()
	return free
}

// space returns the free bytes and the size of that file system. Each is -1 if it is unknown.
func (s *Store) space() (free, size int64) {
	if disk, ok := s.cfg.FS.(vfs.Sized); ok {
		return disk.Free(), -1
	}
	return diskSpace(s.cfg.Dir)
}

// ErrInUse means that another process has the data directory open.
var ErrInUse = errors.New("the data directory is in use by another process")

// lockDir creates and locks the directory. The lock is held until the file is closed.
func lockDir(dir string) (lock *os.File, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	lock, err = files.Lock(filepath.Join(dir, nameLock))
	if errors.Is(err, files.ErrLocked) {
		err = ErrInUse
	}
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return lock, nil
}

const whatIsDirectory = "it is a directory"

// checkKinds returns a *CorruptError if there is a directory instead of a file, or the reverse.
// That error makes the node move its data away (SetAside) and start empty. So checkKinds skips
// files that SetAside does not move, and files without which a node must not start, such as the
// notes (see SetNotes). Those files are checked when they are read.
func checkKinds(dir string) error {
	for _, name := range []string{nameLog, nameFetch} {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && !info.IsDir() {
			return &CorruptError{Path: filepath.Join(dir, name), What: "it is not a directory"}
		}
	}
	names := []string{nameState, nameProofs, nameUnsynced, nameUnused, nameInstall}
	entries, _ := os.ReadDir(filepath.Join(dir, nameLog)) // none if it does not exist
	for _, e := range entries {
		if e.Name() != asideDir {
			names = append(names, filepath.Join(nameLog, e.Name()))
		}
	}
	for _, name := range names {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.IsDir() {
			return &CorruptError{Path: filepath.Join(dir, name), What: whatIsDirectory}
		}
	}
	return nil
}

func exists(path string) bool { return files.Exists(path) }

// syncDirs makes created, renamed and removed names durable.
func syncDirs(dirs ...string) error {
	for _, dir := range dirs {
		if err := OS().SyncDir(dir); err != nil {
			return fmt.Errorf("sync %s: %w", dir, err)
		}
	}
	return nil
}

// ReadNotes returns the bytes that SetNotes last wrote into a data directory, or nil. It works even
// while a store has the directory open.
func ReadNotes(dir string) ([]byte, error) {
	path := filepath.Join(dir, nameNotes)
	notes, err := readSummed(OS(), path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		// This is not a *CorruptError, because the node would then set the directory aside and
		// start without its notes.
		return nil, fmt.Errorf("%s; move %s away, and this node fetches its state from the others", err.Error(), dir)
	}
	return notes, nil
}

// SetNotes replaces and syncs the notes: the caller's opaque bytes, which stay when a checkpoint is
// committed or installed. If Open found the directory to be a copy (Recovered.Copied), later calls
// of Open no longer report this, so the caller must record it in the notes. SetNotes must not be
// called concurrently.
func (s *Store) SetNotes(notes []byte) (err error) {
	defer annotate(&err, "set notes")

	// The notes may name a state, which a power loss must not take from the log afterwards.
	if err := s.log.flush(); err != nil {
		return err
	}

	err = writeSummed(OS(), s.path(nameNotes), notes)
	if err == nil && s.recovered.Copied {
		err = s.writeInode()
	}
	return err
}
