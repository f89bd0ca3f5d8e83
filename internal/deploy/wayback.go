package deploy

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Layout names the files of an upgrade on a host.
//
// The way back consists of hard links beside the program and the unit, so it needs no room, and is as
// safe from the service's user as they are. A note beside the program says that an upgrade is under way.
// It has the digests of the programs that this upgrade may leave installed, and so expires when somebody
// installs another one by hand.
type Layout struct {
	Version   string // of the new program
	New       string // the new program, which is not installed yet
	Program   string // the one that the service runs
	Unit      string // the one that a package replaces
	IsPackage bool
}

// beside returns the name of a hidden file, which neither systemd nor a shell's completion minds.
func beside(path, suffix string) string {
	return filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+suffix)
}

func oldOf(path string) string  { return beside(path, ".old") }
func tempOf(path string) string { return beside(path, ".new") }
func (l *Layout) note() string  { return beside(l.Program, ".upgrading") }

// digestOf returns "none" for a program that is missing or cannot be read.
func digestOf(path string) string {
	data, err := os.ReadFile(path)
	if err != nil {
		return "none"
	}
	return setup.Digest(data)
}

func (l *Layout) hasNewProgram() bool { return digestOf(l.Program) == digestOf(l.New) }

// isUnderWay reports whether the installed program stems from an upgrade that has not ended.
func (l *Layout) isUnderWay() bool {
	text, err := os.ReadFile(l.note())
	digests := strings.Fields(string(text))
	return err == nil && (!files.Exists(l.Program) || slices.Contains(digests, digestOf(l.Program)))
}

// tryWriting finds out whether the new program fits beside the old one.
func (l *Layout) tryWriting() error {
	err := l.copyNew()
	return errors.Join(err, remove(tempOf(l.Program)))
}

func (l *Layout) copyNew() error {
	data, err := os.ReadFile(l.New)
	if err != nil {
		return err
	}

	temp := tempOf(l.Program)
	_ = os.Remove(temp) // a killed run may have left it
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o700)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Chmod(0o755), f.Sync(), f.Close())
}

// replaceProgram installs the new program atomically.
func (l *Layout) replaceProgram() error {
	if err := l.copyNew(); err != nil {
		return err
	}
	defer files.SyncDir(filepath.Dir(l.Program))
	return os.Rename(tempOf(l.Program), l.Program)
}

// begin notes that an upgrade is under way. The installed files become the way back, unless the way
// back of an earlier run is to stay.
func (l *Layout) begin(keepsEarlier bool) error {
	if !keepsEarlier {
		if err := remove(oldOf(l.Program), oldOf(l.Unit)); err != nil {
			return err
		}
		if err := link(l.Program, oldOf(l.Program)); err != nil {
			return err
		}
	}
	if l.IsPackage && !files.Exists(oldOf(l.Unit)) {
		if err := link(l.Unit, oldOf(l.Unit)); err != nil {
			return err
		}
	}

	digests := []string{digestOf(oldOf(l.Program)), digestOf(l.Program), digestOf(l.New)}
	return files.Write(files.File{Path: l.note(), Data: []byte(strings.Join(digests, "\n") + "\n"), Mode: 0o644})
}

// goBack puts the old files in place. They remain the way back.
func (l *Layout) goBack() error {
	return errors.Join(link(oldOf(l.Program), l.Program), link(oldOf(l.Unit), l.Unit))
}

// end removes the note and the way back.
func (l *Layout) end() error {
	return remove(l.note(), oldOf(l.Program), oldOf(l.Unit), tempOf(l.Program))
}

func remove(paths ...string) error {
	for _, path := range paths {
		if !files.Exists(path) {
			continue // removing it would fail on a read-only disk
		}
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return nil
}

// link atomically gives a file a second name. It does nothing if there is no such file.
func link(path, name string) error {
	if !files.Exists(path) {
		return nil
	}

	temp := tempOf(name)
	_ = os.Remove(temp) // a killed run may have left it
	if err := os.Link(path, temp); err != nil {
		return err
	}
	err := os.Rename(temp, name)
	_ = os.Remove(temp) // a rename leaves it if both are the same file
	files.SyncDir(filepath.Dir(name))
	return err
}
