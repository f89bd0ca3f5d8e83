package faultfs

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
)

// file is an open file.
type file struct {
	fs       *FS
	name     string
	node     *inode
	life     int // number of restarts (FS.life) when the file was opened
	writable bool
	closed   bool // guarded by fs.mu
}

// do runs an operation on the file, if the file allows it; see FS.do.
func (f *file) do(kind Kind, op func()) error {
	return f.fs.do(kind, f.name, func() error {
		switch {
		case f.closed || f.life != f.fs.life:
			return fs.ErrClosed
		case kind != Read && !f.writable:
			return syscall.EBADF
		}
		op()
		return nil
	})
}

func (f *file) ReadAt(p []byte, at int64) (n int, err error) {
	refused := f.do(Read, func() { n, err = bytes.NewReader(f.node.data).ReadAt(p, at) })
	return n, cmp.Or(refused, err)
}

func (f *file) WriteAt(p []byte, at int64) (n int, err error) {
	err = f.do(Write, func() {
		n = int(min(int64(len(p)), f.room(at)))
		if f.fs.off {
			n = f.fs.rng.IntN(len(p) + 1)
		}
		if n > 0 {
			f.node.write(at, p[:n])
		}
	})
	if err == nil && n < len(p) {
		err = &fs.PathError{Op: "write", Path: f.name, Err: syscall.ENOSPC}
	}
	return n, err
}

// room returns how many bytes can be written at the offset before the file system is full.
func (f *file) room(at int64) int64 {
	if f.fs.capacity < 0 {
		return 1 << 62
	}
	return max(0, int64(len(f.node.data))-at+max(0, f.fs.capacity-f.fs.used()))
}

func (f *file) Truncate(size int64) error {
	return f.do(Truncate, func() {
		if f.fs.takesEffect() {
			f.node.truncate(size)
		}
	})
}

func (f *file) Sync() error {
	err := f.do(Sync, func() {
		if !f.fs.off { // otherwise the data survives or not, like any unsynced data
			f.node.sync()
		}
	})
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err != nil && f.life == f.fs.life && !f.fs.off && !errors.Is(err, ErrPower) {
		f.node.lose(f.fs.rng)
	}
	return err
}

func (f *file) Size() (size int64, err error) {
	err = f.do(Read, func() { size = int64(len(f.node.data)) })
	return size, err
}

// Close implements io.Closer. It fails only if the file is closed already.
func (f *file) Close() error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if f.closed {
		return &fs.PathError{Op: "close", Path: f.name, Err: fs.ErrClosed}
	}
	f.closed = true
	return nil
}

// Flip syncs an existing file, and then XORs the byte at the offset with mask, both in memory and
// on disk.
func (f *FS) Flip(name string, at int64, mask byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := f.names[filepath.Clean(name)]
	i.sync()
	i.data, i.disk = slices.Clone(i.data), slices.Clone(i.disk)
	i.data[at] ^= mask
	i.disk[at] ^= mask
}
