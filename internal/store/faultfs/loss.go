package faultfs

import (
	"math/rand/v2"
	"slices"
)

// sector is the unit in which a disk writes.
const sector = 512

// move is a change of names: a file is created, renamed or removed.
type move struct {
	remove, add string // "": none
	node        *inode
}

func (m move) apply(names map[string]*inode) {
	if m.remove != "" && names[m.remove] == m.node {
		delete(names, m.remove)
	}
	if m.add != "" {
		names[m.add] = m.node
	}
}

// loss is a way of losing unsynced data.
type loss int

const (
	loseAll loss = iota
	loseNothing
	loseEnd
	loseRandom
	lossKinds
)

// kept decides which of n changes survive.
func (l loss) kept(rng *rand.Rand, n int) func(i int) bool {
	end := 0
	if l == loseEnd {
		end = rng.IntN(n + 1)
	}
	return func(i int) bool {
		return l == loseNothing || l == loseEnd && i < end || l == loseRandom && rng.IntN(2) == 0
	}
}

// loseNames decides which changes of names survive.
func (f *FS) loseNames() {
	kept := loss(f.rng.IntN(int(lossKinds))).kept(f.rng, len(f.moves))
	for i, m := range f.moves {
		if kept(i) {
			m.apply(f.disk)
		}
	}
	f.moves = nil
}

// inode is a file. Its slices may share arrays, so data is copied before it is changed, except
// for appending.
type inode struct {
	data     []byte   // the content as a process sees it
	disk     []byte   // the content without the unsynced changes
	dirty    []change // changes since the last sync
	diverged bool     // data and disk differ, because a failed sync lost something
}

// change is a write, or a truncation if data is nil.
type change struct {
	at   int64
	data []byte
}

func (c change) apply(file []byte) []byte {
	size := int64(len(file))
	switch {
	case c.data == nil || c.at > size:
		file = resized(file, c.at)
	case c.at < size:
		file = slices.Clone(file)
	}
	n := copy(file[c.at:], c.data)
	return append(file, c.data[n:]...)
}

// resized returns the file cut or zero-padded to a size.
func resized(file []byte, size int64) []byte {
	if size <= int64(len(file)) {
		return file[:size:size]
	}
	return append(file, make([]byte, size-int64(len(file)))...)
}

func (i *inode) truncate(size int64) {
	c := change{at: size}
	i.data = c.apply(i.data)
	i.dirty = append(i.dirty, c)
}

func (i *inode) write(at int64, data []byte) {
	i.data = change{at, data}.apply(i.data)
	i.dirty = append(i.dirty, change{at, slices.Clip(i.data[at : at+int64(len(data))])})
}

// sync puts all changes on disk.
func (i *inode) sync() {
	if !i.diverged {
		i.disk, i.dirty = slices.Clip(i.data), nil
		return
	}
	for _, c := range i.dirty {
		i.disk = c.apply(i.disk)
	}
	i.dirty = nil
}

// restart resets the content that the process sees to the content on disk.
func (i *inode) restart() { i.data, i.diverged = slices.Clip(i.disk), false }

// lose writes a random part of the unsynced changes to disk and discards the rest. The process
// still sees all of the changes.
func (i *inode) lose(rng *rand.Rand) {
	if len(i.dirty) == 0 {
		return
	}
	i.diverged = true
	how := loss(rng.IntN(int(lossKinds)))
	kept := how.kept(rng, len(i.dirty))
	for n, c := range i.dirty {
		switch {
		case kept(n):
			if c.data != nil && how == loseRandom {
				i.scatter(c, rng)
			} else {
				i.disk = c.apply(i.disk)
			}
		case how == loseEnd:
			i.tear(c, rng)
			i.dirty = nil
			return
		}
	}
	i.dirty = nil
}

// tear puts the beginning of a write on disk.
func (i *inode) tear(c change, rng *rand.Rand) {
	if c.data != nil {
		i.disk = change{c.at, c.data[:rng.IntN(len(c.data)+1)]}.apply(i.disk)
	}
}

// scatter puts random sectors of a write on disk; missing parts of a grown file are zeros.
func (i *inode) scatter(c change, rng *rand.Rand) {
	if end := c.at + int64(len(c.data)); end > int64(len(i.disk)) && rng.IntN(2) == 0 {
		i.disk = resized(i.disk, end)
	}
	for data := c.data; len(data) > 0; {
		n := min(sector-c.at%sector, int64(len(data)))
		if rng.IntN(2) == 0 {
			i.disk = change{c.at, data[:n]}.apply(i.disk)
		}
		c.at += n
		data = data[n:]
	}
}
