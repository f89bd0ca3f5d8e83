package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
)

// asideMark begins the suffix of a directory that was set aside.
const asideMark = "aside-"

// AsideTime is the layout of the time that follows.
const AsideTime = "20060102T150405.000"

// AsideName returns the name of a subdirectory with the data that was set aside at a time.
func AsideName(at time.Time) string { return asideMark + at.UTC().Format(AsideTime) }

// maxAside is how many set-aside directories are kept. The first and the last one that the node used
// as a cluster member are kept in addition.
const maxAside = 2

// SetAside moves a data directory out of the way, so that an operator can inspect it, and returns
// the new path: dir + ".aside-" + suffix. If dir cannot be renamed (it is a mount point or a
// symbolic link, or its parent is read-only), its contents move to the subdirectory "aside-" +
// suffix. Later suffixes must sort after earlier ones. Older set-aside directories are deleted;
// see maxAside. The directory must not be open. A follower's directory is never renamed.
func SetAside(dir, suffix string) (string, error) {
	beside := dir + "." + asideMark
	if exists(beside + suffix) {
		return "", fmt.Errorf("set %s aside: %s: %w", dir, beside+suffix, os.ErrExist)
	}
	if err := rename(dir, beside+suffix); err != nil {
		within := filepath.Join(dir, asideMark)
		if err2 := moveContents(dir, within+suffix); err2 != nil {
			return "", fmt.Errorf("set %s aside: %w", dir, errors.Join(err, err2))
		}
		return within + suffix, errors.Join(syncDirs(within+suffix, dir), pruneAside(within))
	}
	return beside + suffix, errors.Join(syncDirs(filepath.Dir(dir)), pruneAside(beside))
}

// rename renames a directory, but refuses a symbolic link, since the new directory that replaces
// the link could be on another disk. It also refuses a follower's directory, which has its key.
func rename(dir, to string) error {
	if IsFollower(dir) {
		return fmt.Errorf("%s has a follower's key", dir)
	}
	if info, err := os.Lstat(dir); err == nil && info.Mode()&os.ModeSymlink != 0 {
		return fmt.Errorf("%s is a symbolic link", dir)
	}
	return os.Rename(dir, to)
}

// contents lists the store's files in the order in which they are moved. Other files, such as
// lost+found, stay. If a crash interrupts the move, Open must treat the remaining files as a
// damaged or a new directory, never as intact data. So the state file moves first, then the files
// that a new directory must not have, and the file VERSION last.
var contents = []string{
	nameState, nameNotes, nameProofs, nameLog, nameUnsynced, nameUnused, nameFetch,
	nameInstall, nameBounded, nameBackupIndex, HistoryDir, IdentityFile, nameVersion,
}

// Contents returns the names of a store's files, in the order in which they may be moved away.
func Contents() []string { return slices.Clone(contents) }

// moveContents moves a store's files to a new directory within the data directory.
func moveContents(dir, aside string) error {
	if err := os.Mkdir(aside, 0o700); err != nil {
		return err
	}
	return moveAll(contents, dir, aside)
}

// moveAll moves the named files from one directory to another. It skips files that do not exist.
func moveAll(names []string, from, to string) error {
	for _, name := range names {
		err := os.Rename(filepath.Join(from, name), filepath.Join(to, name))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

// keepReplaced moves the data that a fetched checkpoint replaces to the subdirectory that the file
// INSTALL names, if it names one. It can be interrupted at any point and repeated.
func keepReplaced(dir string, stepped func(string)) error {
	marker := filepath.Join(dir, nameInstall)
	name, err := os.ReadFile(marker)
	if err != nil || !strings.HasPrefix(string(name), asideMark) {
		return err
	}
	if !exists(filepath.Join(dir, nameFetch, nameState)) { // the new files have moved in
		return nil
	}

	// These stay in force. The copies make the subdirectory a whole data directory.
	aside := filepath.Join(dir, filepath.Base(string(name)))
	if err := copyAll([]string{nameVersion, IdentityFile, nameNotes, nameProofs, nameInode}, dir, aside); err != nil {
		return err
	}

	for _, name := range []string{nameState, nameLog, HistoryDir} {
		if exists(filepath.Join(aside, name)) {
			continue
		}
		if err := moveAll([]string{name}, dir, aside); err != nil {
			return err
		}
		stepped(name + " set aside")
	}

	if err := copyAll([]string{filepath.Join(HistoryDir, HistorySettings)}, aside, dir); err != nil {
		return err
	}
	stepped("settings kept")
	return errors.Join(syncDirs(aside, dir), pruneAside(filepath.Join(dir, asideMark)))
}

// copyAll copies small files from one directory to another. It skips files that do not exist.
func copyAll(names []string, from, to string) error {
	for _, name := range names {
		data, err := os.ReadFile(filepath.Join(from, name))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}

		path := filepath.Join(to, name)
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
			return err
		}
		if err := files.Write(files.File{Path: path, Data: data, Mode: 0o600}); err != nil {
			return err
		}
	}
	return nil
}

// pruneAside removes all but the newest maxAside directories whose paths begin with path. Of those
// that the node used as a cluster member, it keeps the last, which may be the only copy of the
// cluster's data, and the first: if a bug strikes again and again, the others derive from its results.
func pruneAside(path string) error {
	all, err := withPrefix(path)
	if err != nil {
		return err
	}

	first, last := container.Find(all, wasUsed), lastUsed(all)
	for _, aside := range all[:max(0, len(all)-maxAside)] {
		if aside != first && aside != last {
			err = errors.Join(err, os.RemoveAll(aside))
		}
	}
	return err
}

// lastUsed returns the last of the set-aside directories that was used, or "".
func lastUsed(all []string) string {
	for _, aside := range slices.Backward(all) {
		if wasUsed(aside) {
			return aside
		}
	}
	return ""
}

// wasUsed reports whether a set-aside directory has data, and the node created events in it.
func wasUsed(aside string) bool {
	hasData := exists(filepath.Join(aside, nameState)) || exists(filepath.Join(aside, nameLog))
	return hasData && !exists(filepath.Join(aside, nameUnused))
}

// ShowsUse reports whether a node has created events in a data directory, or in one that it has set
// aside. The events themselves may be gone.
func ShowsUse(dir string) bool {
	isUsed := exists(filepath.Join(dir, nameVersion)) && !exists(filepath.Join(dir, nameUnused))
	return isUsed || lastUsed(ListAside(dir)) != ""
}

// IsRestored reports whether a data directory has a backup's state, from which its cluster has yet to continue.
func IsRestored(dir string) bool { return exists(filepath.Join(dir, nameBackupIndex)) }

// ListAside returns the directories that were set aside beside a data directory, and then those
// within it.
func ListAside(dir string) []string {
	beside, _ := withPrefix(dir + "." + asideMark) // none if the parent is unreadable
	within, _ := withPrefix(filepath.Join(dir, asideMark))
	return append(beside, within...)
}

// withPrefix returns the sorted paths of the entries in path's parent directory whose names begin
// with the last element of path.
func withPrefix(path string) (all []string, err error) {
	parent, prefix := filepath.Dir(path), filepath.Base(path)
	entries, err := os.ReadDir(parent)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			all = append(all, filepath.Join(parent, e.Name()))
		}
	}
	return all, err
}
