// Package faultfs is an in-memory file system that loses power, fills up and fails on demand, for
// tests and the simulator.
//
// It keeps the data that a process sees apart from the data on disk. Syncing a file puts its
// content on disk, and syncing a directory puts its file names on disk. After a power loss each
// file keeps none of its unsynced data, all of it, a prefix, or random sectors, and each directory
// keeps any subset of its unsynced name changes. A failed sync loses data in the same way, and a
// later successful sync does not restore it, as on Linux. Directories themselves are never lost. A
// seed determines all random choices.
//
// # Concurrency
//
// All methods may be called from any goroutine. The function given to SetHook is called without a
// lock held and may sleep. A run is reproducible if the calls come in the same order.
package faultfs

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/foxmq/foxmq/internal/store/vfs"
)

// ErrPower is wrapped by every error between a power loss and Restart.
var ErrPower = errors.New("simulated power failure")

// Kind is the kind of an operation.
type Kind string

// The kinds of operations.
const (
	Open     Kind = "open" // opens a file without creating it
	Create   Kind = "create"
	Read     Kind = "read"
	Write    Kind = "write"
	Truncate Kind = "truncate"
	Sync     Kind = "sync"
	Rename   Kind = "rename"
	Remove   Kind = "remove"
	SyncDir  Kind = "syncdir"
)

// Op is one operation.
type Op struct {
	Kind Kind
	Name string // file or directory; the old name of a Rename
}

// FS is an in-memory file system with faults. It implements vfs.FS.
type FS struct {
	mu       sync.Mutex
	rng      *rand.Rand        // guarded by mu, like all fields below
	hook     func(Op) error    // nil: nothing fails
	dirs     map[string]bool   // existing directories
	names    map[string]*inode // the files by name, as a process sees them
	disk     map[string]*inode // the files by name, without the unsynced changes in moves
	moves    []move            // changes of names since the last sync of their directory
	points   int               // number of operations so far at which power can fail
	cutAt    int               // power fails when points reaches this value; 0: never
	off      bool              // power is lost
	life     int               // number of restarts; files opened before the last one are closed
	capacity int64             // limit for the total size of all files in bytes; <0: unlimited
}

var _ vfs.FS = (*FS)(nil)

// New returns an empty file system.
func New(seed uint64) *FS {
	return &FS{
		rng: rand.New(rand.NewPCG(seed, 0)), capacity: -1,
		dirs: map[string]bool{".": true, "/": true}, names: map[string]*inode{}, disk: map[string]*inode{},
	}
}

// SetHook sets a function that is called before each operation and can make it fail. If the hook
// returns ErrPower, that is a power loss. Unlike other failed syncs, a sync that fails with
// ErrPower drops no data at once; Restart decides what survives.
func (f *FS) SetHook(hook func(Op) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hook = hook
}

// SetCapacity limits the total size of all files. A write beyond it is cut short and fails with
// ENOSPC. A negative number means no limit.
func (f *FS) SetCapacity(bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.capacity = bytes
}

// Used returns the total size of all files.
func (f *FS) Used() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.used()
}

func (f *FS) used() int64 {
	n := int64(0)
	for _, i := range f.names {
		n += int64(len(i.data))
	}
	return n
}

// Points returns the number of operations so far that have changed or synced anything.
func (f *FS) Points() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.points
}

// CutAt makes power fail in the middle of the operation that raises the result of Points to the
// given value.
func (f *FS) CutAt(point int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cutAt = point
}

// Lost reports whether power is lost.
func (f *FS) Lost() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.off
}

// Restart simulates the end of the process: it closes all files and removes all faults. If power is
// true, unsynced data may be lost too.
func (f *FS) Restart(power bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reset()
	if !power {
		return
	}
	for _, i := range f.inodes() {
		i.lose(f.rng)
		i.restart()
	}
	f.loseNames()
	f.names = maps.Clone(f.disk)
}

// RestartSynced simulates a restart after a power loss that destroyed all unsynced data. It closes
// all files and removes all faults.
func (f *FS) RestartSynced() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reset()
	for _, i := range f.inodes() {
		i.dirty = nil
		i.restart()
	}
	f.moves = nil
	f.names = maps.Clone(f.disk)
}

// reset invalidates all open files, as the end of a process does, and removes all faults.
func (f *FS) reset() {
	f.life++
	f.off = false
	f.cutAt = 0
	f.hook = nil
	f.capacity = -1
}

// Clone returns a copy of all files as a process sees them, like a backup. The copy has no faults.
func (f *FS) Clone(seed uint64) *FS {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := New(seed)
	c.dirs = maps.Clone(f.dirs)
	for name, i := range f.names {
		c.names[name] = &inode{data: slices.Clone(i.data), disk: slices.Clone(i.data)}
	}
	c.disk = maps.Clone(c.names)
	return c
}

// ReadFile returns a file's content; ok is false if there is none.
func (f *FS) ReadFile(name string) ([]byte, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := f.names[filepath.Clean(name)]
	if i == nil {
		return nil, false
	}
	return slices.Clone(i.data), true
}

// WriteFile writes and syncs a file, ignoring all faults.
func (f *FS) WriteFile(name string, data []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	name = filepath.Clean(name)
	f.mkdir(filepath.Dir(name))
	i := &inode{data: slices.Clone(data), disk: slices.Clone(data)}
	f.names[name], f.disk[name] = i, i
	f.moves = slices.DeleteFunc(f.moves, func(m move) bool { return m.add == name || m.remove == name })
}

// do runs an operation with the lock held, unless the hook refuses it or power is lost. If power
// fails during the operation, op finds f.off set and may still do a part of its work.
func (f *FS) do(kind Kind, name string, op func() error) (err error) {
	f.mu.Lock()
	hook := f.hook
	f.mu.Unlock()
	if hook != nil {
		err = hook(Op{kind, name})
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil && !f.off {
		if kind != Open && kind != Read {
			f.points++
			f.off = f.points == f.cutAt
		}
		err = op()
	}
	if err != nil || f.off {
		return &fs.PathError{Op: string(kind), Path: name, Err: cmp.Or(err, ErrPower)}
	}
	return nil
}

// takesEffect reports whether the running operation takes effect. If power fails during it,
// chance decides.
func (f *FS) takesEffect() bool { return !f.off || f.rng.IntN(2) == 0 }

// Open implements vfs.FS.
func (f *FS) Open(name string, flag int) (vfs.File, error) {
	name = filepath.Clean(name)
	kind := Open
	if flag&(os.O_CREATE|os.O_TRUNC) != 0 {
		kind = Create
	}
	opened := &file{fs: f, name: name, writable: flag&(os.O_RDWR|os.O_WRONLY) != 0}
	if err := f.do(kind, name, func() error {
		switch i := f.names[name]; {
		case f.off && f.rng.IntN(2) == 0: // power fails before anything has changed
		case i == nil && (flag&os.O_CREATE == 0 || !f.dirs[filepath.Dir(name)]):
			return fs.ErrNotExist
		case i == nil && f.capacity >= 0 && f.used() >= f.capacity:
			return syscall.ENOSPC
		case i == nil:
			f.names[name] = &inode{}
			f.moves = append(f.moves, move{add: name, node: f.names[name]})
		case flag&os.O_TRUNC != 0 && len(i.data) > 0:
			i.truncate(0)
		}
		opened.node, opened.life = f.names[name], f.life
		return nil
	}); err != nil {
		return nil, err
	}
	return opened, nil
}

// List implements vfs.FS.
func (f *FS) List(dir string) (all []string, err error) {
	dir = filepath.Clean(dir)
	err = f.do(Open, dir, func() error {
		if !f.dirs[dir] {
			return fs.ErrNotExist
		}
		for name := range f.names {
			if filepath.Dir(name) == dir {
				all = append(all, filepath.Base(name))
			}
		}
		return nil
	})
	slices.Sort(all)
	return all, err
}

// MkdirAll implements vfs.FS.
func (f *FS) MkdirAll(dir string) error {
	dir = filepath.Clean(dir)
	return f.do(Open, dir, func() error { f.mkdir(dir); return nil })
}

func (f *FS) mkdir(dir string) {
	for ; !f.dirs[dir]; dir = filepath.Dir(dir) {
		f.dirs[dir] = true
	}
}

// Rename implements vfs.FS.
func (f *FS) Rename(from, to string) error {
	return f.move(Rename, filepath.Clean(from), filepath.Clean(to))
}

// Remove implements vfs.FS.
func (f *FS) Remove(name string) error { return f.move(Remove, filepath.Clean(name), "") }

func (f *FS) move(kind Kind, from, to string) error {
	return f.do(kind, from, func() error {
		m := move{remove: from, add: to, node: f.names[from]}
		switch {
		case m.node == nil:
			return fs.ErrNotExist
		case f.takesEffect():
			m.apply(f.names)
			f.moves = append(f.moves, m)
		}
		return nil
	})
}

// SyncDir implements vfs.FS.
func (f *FS) SyncDir(dir string) error {
	dir = filepath.Clean(dir)
	return f.do(SyncDir, dir, func() error {
		var rest []move
		for _, m := range f.moves {
			if !f.off && filepath.Dir(cmp.Or(m.add, m.remove)) == dir {
				m.apply(f.disk)
			} else {
				rest = append(rest, m)
			}
		}
		f.moves = rest
		return nil
	})
}

// inodes returns all files, in memory or on disk, in a deterministic order. A file may occur more
// than once.
func (f *FS) inodes() []*inode {
	var all []*inode
	for _, names := range []map[string]*inode{f.names, f.disk} {
		for _, name := range slices.Sorted(maps.Keys(names)) {
			all = append(all, names[name])
		}
	}
	for _, m := range f.moves {
		all = append(all, m.node)
	}
	return all
}
