package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Replacement replaces all of a store's files in a data directory. The new contents are built in a
// subdirectory, which is on the same file system even if the data directory is a mount point.
// Meanwhile no store can open the directory.
type Replacement struct {
	dir     string
	lock    *os.File
	stepped func(string) // called between the steps of Finish, for tests
}

// Replace starts to replace the contents of a data directory, which need not exist. If a crash
// interrupted an earlier Finish, it is completed first. The caller must close the Replacement.
func Replace(dir string) (*Replacement, error) {
	lock, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	r := &Replacement{dir: dir, lock: lock, stepped: func(string) {}}
	if exists(filepath.Join(dir, nameRestored)) {
		_, err = r.exchange()
	}
	if err == nil {
		err = os.RemoveAll(r.Dir())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("replace what is in %s: %w", dir, err), r.Close())
	}
	return r, nil
}

// Dir returns the directory for the new contents, which does not exist yet. The store that writes
// the contents must be closed before Finish.
func (r *Replacement) Dir() string { return filepath.Join(r.dir, nameRestoring) }

// Finish puts the new contents in place, and moves the old ones to a subdirectory. It returns that
// subdirectory's path, or "" if there were no old contents. After a crash, either the directory is
// unchanged, or Open refuses it until Replace is called again.
func (r *Replacement) Finish() (aside string, err error) {
	restored := filepath.Join(r.dir, nameRestored)
	if err = syncDirs(r.Dir()); err == nil {
		err = os.Rename(r.Dir(), restored)
	}
	if err == nil {
		aside, err = r.exchange()
	}
	if err != nil {
		return "", fmt.Errorf("replace what is in %s: %w", r.dir, err)
	}
	return aside, nil
}

// exchange moves the old contents out and the new ones in. It may be repeated after a crash at any
// step. VERSION is the first new file to move in, so a repeated call knows that all files in the
// data directory are old as long as the new VERSION has not moved.
func (r *Replacement) exchange() (aside string, err error) {
	restored, replaced := filepath.Join(r.dir, nameRestored), filepath.Join(r.dir, nameReplaced)
	if err := r.move(nil, r.dir, restored, "whole"); err != nil {
		return "", err
	}
	if exists(filepath.Join(restored, nameVersion)) {
		if err := os.Mkdir(replaced, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
			return "", err
		}
		if err := r.move(contents, r.dir, replaced, "old contents out"); err != nil {
			return "", err
		}
	}
	in := slices.Clone(contents)
	slices.Reverse(in)
	if err := r.move(in[:1], restored, r.dir, "version in"); err != nil {
		return "", err
	}
	if err := r.move(in[1:], restored, r.dir, "new contents in"); err != nil {
		return "", err
	}
	aside, err = r.keep(replaced)
	if err != nil {
		return "", err
	}
	r.stepped("old contents aside")
	return aside, errors.Join(os.RemoveAll(restored), syncDirs(r.dir))
}

// move moves names from one directory to another, and syncs both.
func (r *Replacement) move(names []string, from, to, step string) error {
	err := errors.Join(moveAll(names, from, to), syncDirs(to, from))
	if err == nil {
		r.stepped(step)
	}
	return err
}

// keep renames the directory with the old contents to "aside-" and the current time, or removes it
// if it is empty.
func (r *Replacement) keep(replaced string) (aside string, err error) {
	if !exists(replaced) || os.Remove(replaced) == nil { // Remove succeeds only if the directory is empty
		return "", nil
	}
	aside = filepath.Join(r.dir, AsideName(time.Now()))
	if err := os.Rename(replaced, aside); err != nil {
		return "", err
	}
	return aside, pruneAside(filepath.Join(r.dir, asideMark))
}

// Close ends the Replacement, and removes unfinished contents.
func (r *Replacement) Close() error { return errors.Join(os.RemoveAll(r.Dir()), r.lock.Close()) }

// checkReplaced refuses a directory whose contents are being replaced.
func checkReplaced(dir string) error {
	if exists(filepath.Join(dir, nameRestored)) {
		return fmt.Errorf("the restore of %s was interrupted; run foxmq restore again", dir)
	}
	return nil
}
